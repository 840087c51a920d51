package keyed

import (
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// PostponeFor is how long a node waits before it sends a postponed call again.
const PostponeFor = 20 * time.Millisecond

// ErrPostponed is the leader's result for a call that would have to wait for a slow commit. If any call of a command
// has it, the leader has not proposed the command. No client sees this error.
var ErrPostponed = sqlstate.New(sqlstate.LockNotAvailable, "a large transaction is changing the sequence")

// IsPostponed reports whether a result has ErrPostponed, even if it comes from another node.
func IsPostponed(r engine.KeyResult) bool { return r.Err != nil && r.Err.Code == ErrPostponed.Code }
