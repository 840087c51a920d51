package skip

import (
	"fmt"
	"math"
	"strings"
	"time"

	"seqd/engine"
	"seqd/raftfsm/lease"
)

// defaultPrelogMax is the default of --prelog-max (allocator.DefaultPrelogMax).
const defaultPrelogMax = 1 << 22

// offlineCache returns the largest size that a node cache of an offline sequence may have had, in values. A cache
// follows the rate within a second, so even a short burst that the recorded rate does not show can fill it to the
// limit. The limit is --prelog-max, which is not recorded. The rate covers a cluster that has raised it.
func offlineCache(seq *engine.Sequence, rate engine.SequenceRate) uint64 {
	lasts := lease.WithMargin(time.Duration(seq.Offline()) * time.Second)
	values := float64(rate.PerDay) / day.Seconds() * lasts.Seconds()
	return max(defaultPrelogMax, uint64(math.Ceil(values)))
}

// longestOffline is the sequence that a node of the old cluster can serve longest without a leader.
type longestOffline struct {
	name    string
	seconds uint32 // 0 if there is no such sequence.
}

func (r *Report) noteOffline(db *engine.Database, seq *engine.Sequence) {
	seconds := max(seq.Offline(), r.plan.OldOffline[engine.SequenceID{Database: db.OID, Sequence: seq.OID}])
	if seconds > r.offline.seconds {
		r.offline = longestOffline{Name(db, seq.Schema, seq.Name), seconds}
	}
}

func (o longestOffline) print(b *strings.Builder) {
	if o.seconds == 0 {
		return
	}
	fmt.Fprintf(b, `%sbefore you start this node, the old nodes must have exited or been down for at least %s.
  An unreachable node that is still running can serve offline sequences for that long, such as %s
`, check, engine.FormatOffline(o.seconds), o.name)
}
