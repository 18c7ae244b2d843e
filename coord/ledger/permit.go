package ledger

import (
	"crypto/sha256"
	"fmt"
)

// Limits on [Run.Permits]. A program uses its permit within seconds.
const (
	maxPermits     = 1024
	maxProgramText = 512 // bytes
)

// PermitFor returns the permit that lets the holder of a secret attach one
// program. Every user can read the ledger, so the permit is a hash.
func PermitFor(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

func (r *Run) addPermit(e *Entry) Result {
	if len(e.Hash) != 2*sha256.Size || e.Name == "" || len(e.Name) > maxProgramText {
		return refuse("exec needs a permit, and a description of 1 to %d bytes", maxProgramText)
	}
	r.Permits = append(r.Permits[max(0, len(r.Permits)+1-maxPermits):], e.Hash)
	return Result{At: r.Grant}
}
