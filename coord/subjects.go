package coord

// Subjects between members. The credentials of a user do not cover them; see
// the permissions in package natsbus. Package access has the subjects of users.
const (
	subjectHeartbeat  = "emu.member.heartbeat"  // to all coordinators
	subjectCheckpoint = "emu.member.checkpoint" // checkpoint reports, to all coordinators
	subjectBlob       = "emu.member.blob"       // request to all members: a piece of a blob
	subjectAnnounce   = "emu.member.announce"   // to all members: a run that is being submitted
	subjectName       = "emu.member.name."      // followed by a name: claims to that name
	subjectFeed       = "emu.ledger.feed"       // committed entries, from the leader
	subjectState      = "emu.ledger.state"      // request to any coordinator: a piece of the state
	subjectPropose    = "emu.leader.propose"    // request: commit an entry
	subjectSeq        = "emu.leader.sequence"   // request: the number of committed entries
	subjectUpload     = "emu.leader.upload"     // request: a piece of a large submission
)

// coordinatorQueue is the queue group for requests that any coordinator can serve.
const coordinatorQueue = "emu-coordinators"
