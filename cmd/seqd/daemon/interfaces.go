package daemon

import (
	"seqd/raftfsm/forward"
	"seqd/server/session/interrupt"
	"seqd/server/session/values"
)

// Sessions and replication find each other's optional methods by type assertions, and neither may import the other.
// Without these declarations, renaming such a method would silently slow nextval down.
var (
	_ forward.LoopSession = (*interrupt.Context)(nil)
	_ values.Expecter     = (*forward.Sequence)(nil)
)
