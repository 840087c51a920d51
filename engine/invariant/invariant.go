// Package invariant stops the process when code finds that one of seqd's own invariants is broken.
//
// A node that has lost track of a sequence could return a duplicate, and no SQL error would fix its memory. The Raft
// log is still correct, so the node exits, another node takes over, and the restarted node rebuilds its state from the
// log. A check has this form:
//
//	if block.Last > reserved {
//		invariant.Broken(invariant.WithinReservation, "sequence %v: value %d, reserved up to %d", id, block.Last, reserved)
//	}
//
// Check before the result leaves the node, that is, before answering a client or proposing a log entry. Never check
// while applying an entry: every replica would stop there, and again at every restart. Never check input, such as a
// client's argument or another node's message, but return an error for it.
//
// Package invarianttest lets a test see a check fail.
package invariant

import (
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"seqd/protocol/logsink"
)

// A Rule states an invariant, in the words that the operator sees.
type Rule string

// The invariants on which the uniqueness of values depends.
const (
	// WithinReservation holds for every source of values: the leader's reservation in the Raft log, and the part of it
	// that a node or a session has cached.
	WithinReservation Rule = "no value beyond the reservation is returned"
	// NeverBack has two exceptions: a CYCLE sequence wraps around, and a new epoch starts wherever the user says.
	NeverBack Rule = "a position never moves back over a value that a client may have received"
	// WithinMargin holds while the cluster is attached to an archive.
	WithinMargin Rule = "no value is returned that a restore from the archive would return again"
)

// ExitStatus is the exit status after a broken invariant. It must not be 2, the status of a panic, because that also
// means an invalid configuration, after which the systemd unit does not restart seqd.
const ExitStatus = 1

// reportTimeout limits how long a blocked standard error can keep the process alive.
const reportTimeout = time.Second

// Broken reports that rule does not hold, and exits. The formatted details must name the sequence and the positions
// that contradict the rule.
//
// Broken does not panic, so no deferred function runs: nothing can recover and keep the process alive, release the
// caller's locks, or write the untrusted state back to the Raft log, as a clean shutdown would.
func Broken(rule Rule, format string, args ...any) {
	time.AfterFunc(reportTimeout, func() { os.Exit(ExitStatus) })

	// The report bypasses the queue of the server log, which a slow output might not empty in time.
	logsink.Stderr.Flush(reportTimeout / 2)
	fmt.Fprintf(os.Stderr, "seqd: broken invariant: %s: %s\n"+
		"The node stops so that it cannot return a duplicate. Restart it, and report this message as a bug.\n\n%s",
		rule, fmt.Sprintf(format, args...), debug.Stack())

	os.Exit(ExitStatus)
}
