package chaos

import (
	"fmt"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/seqdserver"
)

// outcome is what a client knows about its transaction.
type outcome int

const (
	failed    outcome = iota // A definite error, or COMMIT was never sent.
	committed                // The server acknowledged the commit.
	unknown                  // The commit ended with 40003 or a lost connection.
)

func (o outcome) String() string { return [...]string{"failed", "committed", "unknown"}[o] }

// connectionLost stands in for the SQLSTATE of a statement whose result did not arrive.
const connectionLost = "lost"

// step is one statement and its result. All times are measured from the start of the round.
type step struct {
	sql        string
	start, end time.Duration
	code       string // SQLSTATE or connectionLost; empty on success.
	result     string // Last row, command tag or error message.
}

// hold is an interval in which a client was entitled to rely on an exclusive lock or a worker ID.
type hold struct {
	lock     string
	from, to time.Duration
}

// value is a number that must be unique within its source.
type value struct {
	source string
	n      int64
}

// block is a range of values that one statement has taken.
type block struct {
	source      string
	first, last int64
}

// version identifies one definition of a register: the ID of the operation that wrote it, or 0 for the
// initial definition.
type version struct {
	register string
	id       int64
}

// allocation is one value that a call requests from a key.
type allocation struct {
	key     string
	request string // Empty if the call is not idempotent.
	n       int64  // The result, if the call succeeded.
}

// op is one transaction, with the facts that the checkers need.
type op struct {
	id         int64
	workload   string
	node       int
	start, end time.Duration
	outcome    outcome
	steps      []step

	creates []string // Markers that exist if the transaction committed.
	drops   []string // Markers that existed before, and are gone if the transaction committed.
	hold    *hold    // Counts only if the transaction committed.
	values  []value
	block   *block // Shares its source with values.
	wrote   *version
	read    *version

	floors      []value         // Lower bounds for the operations that start after this one has ended.
	above       []value         // Values that must be greater than those bounds.
	encoded     []time.Duration // Times that the time-ordered values encode.
	shuffled    []value
	allocations []allocation
	offline     []value  // Values of an offline sequence.
	newEpoch    *version // Epoch of an offline sequence that the transaction starts.

	mustFail  string // SQLSTATE that acknowledged DDL requires of the last statement.
	tolerated string // SQLSTATE that concurrent DDL or an expired lease may cause.
}

// String formats the operation with one line for each statement.
func (o *op) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "op %d (%s) on %s: %s\n", o.id, o.workload, seqdserver.NodeID(o.node), o.outcome)
	for _, s := range o.steps {
		fmt.Fprintf(&b, "  %8.4f %8.4f  %s  => %s\n",
			s.start.Seconds(), s.end.Seconds(), s.sql, strings.TrimSpace(s.code+" "+s.result))
	}
	return b.String()
}

// history is the record of one round.
type history struct {
	ops      []*op
	markers  map[string]bool // Rows and objects that exist at the end; nil if they could not be read.
	notified map[int64]bool  // IDs of the operations whose notification reached a listener.

	positions map[int64]int64 // Positions of the shuffled values; nil if they could not be read.
	// From wrongClockSince on, a time-ordered value may encode a time up to maxLag before its call.
	wrongClockSince, maxLag time.Duration
	isolation               isolation
}

// finding is a violation of a guarantee.
type finding struct {
	checker string
	kind    string // Constant phrase by which the summary groups findings.
	detail  string
	ops     []*op
}
