package simcluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// kind is the type of a session's request.
type kind string

const (
	next    kind = "nextval"
	set     kind = "setval"
	read    kind = "read"
	restart kind = "restart"
	create  kind = "create"
	drop    kind = "drop"
	compare kind = "compare" // A setval with an engine.Comparison.
	relabel kind = "relabel" // A change of the option "offline".
)

// outcome is the result of a request, as the session knows it.
type outcome string

const (
	done    outcome = "done"
	refused outcome = "refused" // The request failed and had no effect.
	unknown outcome = "unknown" // SQLSTATE 40003, or the session ended before the reply.
)

// operation is one request of a session. call and ret are logical timestamps that order all requests and replies.
// Virtual time cannot do that, because many events share the same instant.
type operation struct {
	session   string
	process   *process
	kind      kind
	seq       *seq
	call, ret int64
	began     time.Duration
	ended     time.Duration

	state sequence.State // The state that set, compare or restart requested, or that read returned.

	comparison engine.Comparison
	swapped    bool // The nextval or read is a successful swap.
	givenBack  bool // A peek may have given back the values of the nextval.

	offline uint32 // The period that relabel requested, in seconds.

	outcome outcome
	err     error
	value   int64          // The value that nextval returned.
	within  bool           // The nextval is part of a pipeline, but not its first request.
	cached  bool           // The value came from the session cache.
	private bool           // The value was allocated in a transaction that had altered the sequence.
	unaided bool           // The node held neither the leader lease nor a cache lease during the request.
	epoch   uint64         // Epoch of the value or position.
	block   sequence.Block // The values that nextval fetched, or that compare claims.
}

func (o *operation) String() string {
	text := fmt.Sprintf("%6d-%6d %9.3f-%9.3f %-6s %-8s %-8s %s",
		o.call, o.ret, o.began.Seconds(), o.ended.Seconds(), o.session, o.kind, o.seq.name, o.outcome)
	switch o.kind {
	case next:
		if o.outcome == done {
			text += fmt.Sprintf(" %d epoch %d cached %v block %d..%d",
				o.value, o.epoch, o.cached, o.block.First, o.block.Last)
		}
		if o.unaided {
			text += " offline"
		}
	case compare:
		text += fmt.Sprintf(" %d,%v to %d,%v forward %v epoch %d", o.comparison.From.LastValue,
			o.comparison.From.IsCalled, o.state.LastValue, o.state.IsCalled, o.comparison.Forward, o.epoch)
	case relabel:
		text += fmt.Sprintf(" offline=%ds", o.offline)
	case set, read, restart:
		text += fmt.Sprintf(" %d,%v epoch %d", o.state.LastValue, o.state.IsCalled, o.epoch)
	}

	if o.swapped {
		text += " swapped"
	}
	if o.err != nil {
		text += fmt.Sprintf(" (%s %v)", sqlstate.CodeOf(o.err), o.err)
	}

	return text
}

// forever is the return timestamp of a request that never got a reply.
const forever = int64(1) << 62

// seq is a sequence of the workload.
type seq struct {
	name     string
	id       engine.SequenceID
	params   sequence.Params
	sets     bool // Sessions occasionally set its position.
	compares bool // Sessions take blocks from it, peek at it and raise it. Only a peek lets a value repeat.
	timed    bool // It is time-ordered, with simLayout.
	perNode  bool // It has order=node, even without the option "offline".
	shuffled bool // It has values=shuffled. The backend returns its positions.
	ranges   bool // Sessions allocate ranges from it.
	churn    bool // It may be dropped during the run.
	// offline is the initial period of a sequence with order=node, in seconds; 0 for a strictly ordered sequence.
	offline uint32
}

func (q *seq) strict() bool {
	return q.params.Cache == 1 && !q.params.Cycle && q.offline == 0 && !q.perNode
}

// history records all requests and events of a run.
type history struct {
	mu    sync.Mutex
	clock *atomic.Int64 // The clusters of one run share it.
	list  []*operation
	notes []string
	// changes lists the transactions that wrote or read rows.
	changes []*change
	leases  []*workerLease
}

func (h *history) tick() int64 { return h.clock.Add(1) }

// begin records the start of a request.
func (c *cluster) begin(s *session, k kind, q *seq) *operation {
	o := &operation{
		session: s.name,
		process: s.process,
		kind:    k,
		seq:     q,
		began:   time.Since(c.begun),
		ret:     forever,
		outcome: unknown,
	}
	c.history.mu.Lock()
	defer c.history.mu.Unlock()
	o.call = c.history.tick()
	c.history.list = append(c.history.list, o)
	return o
}

// end records the reply to a request, unless the session's process has ended.
func (c *cluster) end(s *session, o *operation, err error) {
	s.process.sessions.wait()
	at := time.Since(c.begun)

	c.history.mu.Lock()
	defer c.history.mu.Unlock()

	o.ended = at
	o.err = err
	if s.process.over.Load() {
		return
	}

	o.ret = c.history.tick()
	switch code := sqlstate.CodeOf(err); {
	case err == nil:
		o.outcome = done
	case code == sqlstate.StatementCompletionUnknown:
		o.ret = forever
	default:
		o.outcome = refused
	}
}

// note adds a line to the run's event log.
func (c *cluster) note(text string, args ...any) {
	c.history.mu.Lock()
	defer c.history.mu.Unlock()
	c.history.notes = append(c.history.notes, fmt.Sprintf("%6d %9.3f %s",
		c.history.clock.Load(), time.Since(c.begun).Seconds(), fmt.Sprintf(text, args...)))
}

// fail records a violation.
func (c *cluster) fail(text string, args ...any) {
	c.mu.Lock()
	c.failures = append(c.failures, fmt.Sprintf(text, args...))
	c.mu.Unlock()
	c.note("FAILURE: "+text, args...)
}
