// Package usage keeps statistics of how sequences are used: how many values they gave and skipped, how
// fast, and to whom.
//
// The leader counts, since it hands out the values. Every second it looks at the sequences that somebody
// has used since (allocator.Uses), so a sequence that nobody uses costs nothing. The other nodes copy what
// has changed (raftfsm/forward/use.go), and one of them goes on from there when it becomes the leader.
// Each node writes its table to a file, so that the numbers outlive a restart.
//
// A leader that stops or transfers its leadership passes its final table to the nodes that are waiting for
// a copy. If a new leader finds that a replicated position differs from the one in its table, it cannot know
// what happened in between, and marks the counts of that sequence as estimated.
package usage

import (
	"container/list"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

// most is how many sequences the table has at most. Those that were quiet for the longest time go first.
const most = 50_000

// Table has the statistics of all sequences in use.
type Table struct {
	date func() time.Time
	life uint64 // tells this table from any other

	counting sync.Mutex // held by Count

	mu         sync.Mutex
	leads      bool
	cluster    string
	rows       map[engine.SequenceID]*list.Element // of *row
	order      list.List                           // the row that changed last is the first
	serial     uint64                              // of the last change
	unnamed    map[uint64][]*row                   // by owner, those who have drawn and are not known yet
	reports    map[uint64]uint64                   // the last report of each gateway
	file       file
	outbox     outbox
	handedOver []Taken                        // the outbox of the previous leader, from its final Copy
	deferred   []Skip                         // see Defer
	stocked    map[uint64][]engine.SequenceID // by gateway, the rows that have a stock of it
	state      Source                         // see Begin

	visits visits
}

// row is what is known of one sequence.
type row struct {
	engine.SequenceUse
	At     int64               // when Sums were right, in microseconds since 1970
	Sums   [len(spans)]float64 // values, of which older ones count less and less
	Serial uint64              // Table.serial when it changed last
	Stocks []stock             `json:",omitempty"` // the one that changed last is the first
	owner  uint64              // who drew last
	stored bool                // it comes from the file, and nobody has used the sequence since
}

// spans are the times over which rates are taken, in seconds.
var spans = [...]float64{60, 3600, 24 * 3600}

// New returns an empty table.
func New() *Table {
	return &Table{date: time.Now, life: rand.Uint64(), rows: map[engine.SequenceID]*list.Element{},
		unnamed: map[uint64][]*row{}, reports: map[uint64]uint64{}, stocked: map[uint64][]engine.SequenceID{}}
}

// Source is the replicated state.
type Source interface {
	Catalog() *engine.Catalog
	Sequence(engine.SequenceID) (*engine.Sequence, engine.Position, bool)
}

// Begin is called when this node begins to lead, before it hands out values. All sequences go on from
// their replicated positions then: see reconcile. released reports whether the previous leader
// committed its exact positions.
func (t *Table) Begin(cluster string, state Source, released bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cluster != "" && t.cluster != cluster {
		t.forget() // the file was of another cluster
	}
	t.leads, t.cluster, t.state = true, cluster, state
	t.queue(t.handedOver...)
	t.handedOver = nil
	t.visits.reset()
	clear(t.unnamed)
	clear(t.reports)
	clear(t.stocked)
	for id, e := range t.rows {
		r := e.Value.(*row)
		seq, pos, ok := state.Sequence(id)
		if !ok {
			t.order.Remove(e)
			delete(t.rows, id)
			continue
		}
		if t.reconcile(r, seq, pos, released) {
			t.changed(e)
		}
		r.Position, r.owner, r.stored = pos, 0, false
		t.inherit(r)
	}
}

// reconcile accounts for the values between the position in a row and the replicated one, and reports
// whether the two differ. If the previous leader committed its exact positions, it had allocated these
// values. Otherwise it had reserved them, and may have allocated some in its last second. mu is held.
func (t *Table) reconcile(r *row, seq *engine.Sequence, pos engine.Position, released bool) bool {
	known := r.Position
	if known.Epoch == pos.Epoch && known.State.LastValue == pos.State.LastValue && known.State.IsCalled == pos.State.IsCalled {
		return false
	}
	r.Estimated = true
	switch n := sequence.Skipped(seq.Params, known.State, pos.State); {
	case n == 0 || known.Epoch != pos.Epoch:
	case released:
		r.Values, r.By = engine.AddCounts(r.Values, int64(min(n, math.MaxInt64))), engine.Holder{}
	default:
		reason := engine.SkippedByLeader
		if r.stored {
			reason = engine.SkippedByCrash
		}
		r.addSkipped(reason, n)
		now := t.date().UnixMilli()
		t.queueSkipped(r.ID, engine.Run{Block: sequence.SkippedBlock(seq.Params, known.State, n), Fate: engine.Skipped(reason),
			From: now, Until: now})
	}
	return true
}

// forget discards what the file of another cluster contained.
func (t *Table) forget() {
	t.outbox = outbox{first: t.outbox.first + uint64(len(t.outbox.list))}
	clear(t.rows)
	t.order.Init()
}

// Count takes over what the leader's allocator has counted since the last time.
func (t *Table) Count(uses func() []allocator.Use) {
	t.counting.Lock() // or older positions could come after newer ones
	defer t.counting.Unlock()
	t.count(uses())
}

func (t *Table) count(uses []allocator.Use) {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leads {
		return
	}
	for _, u := range uses {
		e := t.rows[u.ID]
		if e == nil {
			if u.Drawn <= 0 && len(u.Set) == 0 {
				continue
			}
			e = t.add(&row{SequenceUse: engine.SequenceUse{ID: u.ID, Since: now}, At: now})
		}
		t.changed(e)
		r := e.Value.(*row)
		r.Position = u.Position
		r.Skipped[engine.SkippedByNode] += u.Returned
		for _, run := range u.Set {
			r.addSkipped(engine.SkippedBySetval, run.Block.Count())
			t.queueSkipped(u.ID, run)
		}
		if u.Drawn == 0 {
			continue
		}
		r.Values = engine.AddCounts(r.Values, u.Drawn)
		r.fade(now)
		for i := range r.Sums {
			r.Sums[i] = max(0, r.Sums[i]+float64(u.Drawn))
		}
		if r.Last = now; u.By != r.owner || u.By == 0 {
			r.owner, r.By = u.By, engine.Holder{}
			if u.By != 0 {
				t.unnamed[u.By] = append(t.unnamed[u.By], r)
			}
		}
	}
}

func (r *row) addSkipped(why engine.SkipReason, n uint64) {
	r.Skipped[why] = engine.AddCounts(r.Skipped[why], int64(min(n, math.MaxInt64)))
}

// Watch gives a row to a sequence that nobody has drawn from, and tells whether it is a new one.
func (t *Table) Watch(id engine.SequenceID, at engine.Position) bool {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.leads || t.rows[id] != nil {
		return false
	}
	t.changed(t.add(&row{SequenceUse: engine.SequenceUse{ID: id, Position: at, Since: now}, At: now}))
	return true
}

// catchUp takes over the positions that were set without a word from the allocator. It knows only the sequences
// that were used under this leader, and `seqd cluster skip` moves the others, too. mu is held.
func (t *Table) catchUp(database engine.OID) {
	for id, e := range t.rows {
		if database != 0 && id.Database != database {
			continue
		}
		r := e.Value.(*row)
		if _, pos, ok := t.state.Sequence(id); ok && pos.Epoch > r.Position.Epoch {
			r.Position = pos
			t.changed(e)
		}
	}
}

// End is called when this node does not lead any more, after the last Count.
func (t *Table) End() {
	t.mu.Lock()
	t.leads = false
	t.mu.Unlock()
}

// add makes room for a row, and adds it.
func (t *Table) add(r *row) *list.Element {
	if len(t.rows) >= most {
		oldest := t.order.Back()
		t.order.Remove(oldest)
		delete(t.rows, oldest.Value.(*row).ID)
	}
	e := t.order.PushFront(r)
	t.rows[r.ID] = e
	return e
}

func (t *Table) changed(e *list.Element) {
	t.serial++
	e.Value.(*row).Serial = t.serial
	t.order.MoveToFront(e)
}

// Unused counts values that were allocated to a session or node and then discarded. It counts nothing,
// and returns false, if this node is not the leader.
func (t *Table) Unused(skips ...Skip) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leads {
		t.countSkips(skips)
	}
	return t.leads
}

func (t *Table) countSkips(skips []Skip) {
	for _, s := range skips {
		t.unused(s.ID, int64(s.Count), s.Reason)
	}
}

func (t *Table) unused(id engine.SequenceID, n int64, why engine.SkipReason) {
	e := t.rows[id]
	if e == nil || why >= engine.SkipReasons {
		return
	}
	r := e.Value.(*row)
	r.Values -= n
	r.Skipped[why] = engine.AddCounts(r.Skipped[why], n)
	t.changed(e)
}

// Warned remembers how many values were left when it was warned that the sequence ends.
func (t *Table) Warned(id engine.SequenceID, left uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.rows[id]; e != nil {
		e.Value.(*row).Warned = left
		t.changed(e)
	}
}

// fade makes the sums right for a later time.
func (r *row) fade(now int64) {
	if passed := float64(now-r.At) / 1e6; passed > 0 {
		for i, span := range spans {
			r.Sums[i] *= math.Exp(-passed / span)
		}
		r.At = now
	}
}

// rates sets the values per second, over about each of the spans.
func (r *row) rates(now int64) {
	r.fade(now)
	known := float64(now-r.Since) / 1e6
	rate := func(i int) float64 { return r.Sums[i] / (spans[i] * -math.Expm1(-known/spans[i])) }
	all := float64(max(r.Values, 0))
	// Who has taken values since a moment may go on, or not: until a span is over, none are added to them.
	if r.Minute = all / spans[0]; known >= spans[0] {
		r.Minute = rate(0)
	}
	r.Hour, r.Day = all/spans[1], 0
	if known >= spans[1] {
		r.Hour, r.Day = rate(1), rate(2)
	}
	if known < spans[2] {
		r.Day = min(r.Day, r.Hour) // nobody knows yet whether a burst comes every day
	}
}

// List returns the sequences of a database, or all if it is 0. Those that were used last come first.
func (t *Table) List(database engine.OID) []engine.SequenceUse {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leads {
		t.catchUp(database)
	}
	uses := make([]engine.SequenceUse, 0, len(t.rows))
	for e := t.order.Front(); e != nil; e = e.Next() {
		if r := e.Value.(*row); database == 0 || r.ID.Database == database {
			shown := *r
			shown.Values = max(0, r.Values-r.held())
			shown.Estimated = r.Estimated || slices.ContainsFunc(r.Stocks, func(s stock) bool { return s.Lost })
			shown.rates(now)
			uses = append(uses, shown.SequenceUse)
		}
	}
	return uses
}
