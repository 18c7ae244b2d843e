package ledger

import (
	"fmt"
	"strings"
	"time"

	"github.com/rocemu/rocemu/clock"
)

// Author identifies the sender of a command. The coordinator that receives the
// command sets it; a client's own value is discarded.
type Author struct {
	User  string    `json:"user"`
	Admin bool      `json:"admin,omitempty"` // may change the runs of other users
	Time  time.Time `json:"time"`            // when the command arrived
}

// Action is an accepted command in the audit trail of a run.
type Action struct {
	Time    time.Time  `json:"time"`
	User    string     `json:"user"`
	Command string     `json:"command"`
	At      clock.Time `json:"at_ps"` // when it took effect
}

func (e *Entry) userName() string {
	if e.By == nil {
		return ""
	}
	return e.By.User
}

// mayChange reports whether e may change what owner owns. Entries without an
// author come from members.
func (e *Entry) mayChange(owner string) bool { return e.By == nil || e.By.Admin || e.By.User == owner }

// recordAction adds a user's command to the audit trail. A full trail still
// accepts faults and cancellations, whose number is limited anyway.
func (r *Run) recordAction(e *Entry, at clock.Time) {
	if e.By != nil && (len(r.Audit) < maxActions || e.Kind == KindFault || e.Kind == KindFail) {
		r.Audit = append(r.Audit, Action{e.By.Time, e.By.User, e.describeCommand(), at})
	}
}

// describeCommand returns an accepted entry in the words of emuctl.
func (e *Entry) describeCommand() string {
	switch e.Kind {
	case KindFault:
		var faults []string
		for _, f := range e.Faults() {
			switch {
			case f.Clear:
				faults = append(faults, "clear "+f.Name)
			case f.For > 0 && (f.Parsed == nil || f.Parsed.For == 0): // the text lacks the duration
				faults = append(faults, fmt.Sprintf("inject %s for %v", f.Text, f.For))
			default:
				faults = append(faults, "inject "+f.Text)
			}
		}
		return strings.Join(faults, "; ")
	case KindPace:
		return fmt.Sprintf("pace %d/%d", e.Pace.Num, e.Pace.Den)
	case KindRequestMove:
		return fmt.Sprintf("move %d %s", e.Slot, e.To)
	case KindScheduleCheckpoint:
		return "snapshot save " + e.Name
	case KindExec:
		return "exec " + e.Name
	case KindFail:
		return "stop --cancel"
	}
	return string(e.Kind)
}
