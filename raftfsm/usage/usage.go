// Package usage collects usage statistics for sequences: how many values were allocated and skipped, at what rate,
// and by which session.
//
// The leader collects the statistics, because it allocates the values. Every second it polls the sequences that
// were used since the last poll (allocator.Allocator.Uses), so an idle sequence costs nothing. The other nodes copy the
// changes (see raftfsm/forward), and a new leader continues from its copy. Each node saves its statistics to a
// file, so that they survive a restart. The statistics are not part of the replicated state.
//
// A leader that stops or transfers leadership sends its final statistics to the nodes that are waiting for an
// update. A new leader may find that a sequence's replicated position differs from the position in its statistics.
// It cannot know what happened to the values in between, so it marks the counts of that sequence as estimated.
//
// In this package, a gateway is the ID of one node's process. It changes when the node restarts.
package usage

import (
	"container/list"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/fairshare"
	"seqd/engine/sequence"
	"seqd/protocol/oneproc"
	"seqd/raftfsm/allocator"
)

// maxRows is the maximum number of sequences in the table. See Table.evict.
const maxRows = engine.MaxSequenceUses

// Table holds the statistics of all recently used sequences, one row per sequence.
type Table struct {
	date func() time.Time
	life uint64 // random ID that distinguishes this table from those of other processes

	counting sync.Mutex // serializes calls to Table.Count; acquired before mu

	mu      sync.Mutex
	leads   bool
	cluster string
	rows    map[engine.SequenceID]*list.Element // index into the linked list below; each element holds a *row
	order   list.List                           // all rows, most recently changed first
	serial  uint64                              // change counter, incremented on every change
	// rows that still lack the role and address of the session that last used the sequence, keyed by that session's
	// ID
	unnamed map[uint64][]*row
	// Report.Number of the last report from each node, keyed by the ID of the node's process
	reports map[uint64]uint64
	merged  map[uint64]uint64 // Copy.Reports of the last rows that came from another leader
	synced  int64             // time at which this node last had all changes of another leader, in Unix microseconds
	file    file
	outbox  outbox
	// allocation records that the previous leader could not commit and passed on in its final Copy
	handedOver []Taken
	// counts of skipped values that were not reported before a shutdown; see Table.Defer
	deferred []Skip
	// For each node process, the sequences that have values in its node cache.
	cached map[uint64][]engine.SequenceID
	// For each node process, its last list of cached values, if the rows still match that list.
	lastLists map[uint64][]Skip
	state     Source                             // the replicated state; set by Table.Begin
	ownerOf   func(engine.SequenceID) engine.OID // see Table.SetOwners

	polls longPolls
	keys  keyCounts
}

// row holds the statistics of one sequence. The exported fields are part of a JSON format.
type row struct {
	engine.SequenceUse
	At   int64               // time at which decay was last applied to the field Sums, in Unix microseconds
	Sums [len(spans)]float64 // exponentially decaying counts of allocated values, for a minute, an hour and a day
	// The part of Sums that no session has received; see allocator.Use.Cached.
	Cached     [len(spans)]float64 `json:",omitzero"`
	Serial     uint64              // value of the table's change counter at the row's last change
	NodeCaches []nodeCache         `json:"Stocks,omitempty"` // most recently changed first
	Keyed      keyUse              `json:",omitzero"`
	owner      uint64              // ID of the session that allocated the last value
	window     window
	stored     bool // the row was loaded from the file and has not been updated since
}

// spans are the periods over which rates are averaged, in seconds: a minute, an hour and a day.
var spans = [...]float64{60, 3600, 24 * 3600}

// New returns an empty table.
func New() *Table {
	return &Table{
		date:      time.Now,
		life:      rand.Uint64(),
		rows:      map[engine.SequenceID]*list.Element{},
		unnamed:   map[uint64][]*row{},
		reports:   map[uint64]uint64{},
		cached:    map[uint64][]engine.SequenceID{},
		lastLists: map[uint64][]Skip{},
		ownerOf:   func(engine.SequenceID) engine.OID { return engine.BootstrapSuperuser },
	}
}

// SetOwners sets the function that returns the owner of a sequence, or InvalidOID if it has been dropped. The owners
// determine what the table drops when it is full. Until the call, all sequences count for one role.
func (t *Table) SetOwners(ownerOf func(engine.SequenceID) engine.OID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ownerOf = ownerOf
}

// Source provides read access to the replicated state.
type Source interface {
	Catalog() *engine.Catalog
	Sequence(engine.SequenceID) (*engine.Sequence, engine.Position, bool)
}

// Gap estimates the reserved values that a new leader skips. It counts the values that the previous leader allocated
// after its last update of the statistics as skipped, and omits sequences that have no statistics.
type Gap struct {
	Sequences int               // number of sequences that skip values
	Values    int64             // total number of skipped values
	Largest   engine.SequenceID // the sequence that skips the most values
	most      int64
}

func (g *Gap) add(id engine.SequenceID, n int64) {
	g.Sequences, g.Values = g.Sequences+1, engine.AddCounts(g.Values, n)
	if n > g.most {
		g.Largest = id
		g.most = n
	}
}

// Begin must be called when this node becomes the leader, before it allocates any values. Each sequence resumes
// from its position in the Raft log, which can be ahead of its position in the statistics. Begin counts the values
// in between as allocated or skipped (see Table.reconcile). The last argument is true if the previous leader gave
// back its unused reserved values before it stepped down. The result summarizes the skipped values.
func (t *Table) Begin(cluster string, state Source, released bool) *Gap {
	gap := &Gap{}
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.cluster != "" && t.cluster != cluster {
		t.reset() // the statistics belong to another cluster
	}

	t.leads = true
	t.cluster = cluster
	t.state = state
	t.queue(t.handedOver...)
	t.handedOver = nil
	t.polls.reset()
	clear(t.unnamed)
	clear(t.reports)
	clear(t.cached)
	clear(t.lastLists)

	for id, e := range t.rows {
		r := e.Value.(*row)
		seq, pos, ok := state.Sequence(id)
		if !ok {
			t.order.Remove(e)
			delete(t.rows, id)
			continue
		}

		if r.Keyed.Values > 0 && !r.Estimated {
			r.Estimated = true // Nothing shows whether the previous leader counted its last values from keys.
			t.changed(e)
		}
		if t.reconcile(r, seq, pos, released, gap) {
			t.changed(e)
		}

		r.Position = pos
		r.owner = 0
		r.stored = false
		t.inherit(r)
	}

	return gap
}

// reconcile compares a sequence's position in the statistics (r) with its position in the Raft log (pos), and
// reports whether they differ. The caller must hold t.mu.
//
// If the previous leader gave back its unused reserved values, the values between the two positions count as
// allocated. Otherwise they count as skipped. This is an estimate, because that leader may have allocated some of
// them in its last second. For a time-ordered sequence, nearly all of the values are jumps, which are not counted.
func (t *Table) reconcile(r *row, seq *engine.Sequence, pos engine.Position, released bool, gap *Gap) bool {
	known := r.Position
	if known.Epoch == pos.Epoch && known.State.LastValue == pos.State.LastValue &&
		known.State.IsCalled == pos.State.IsCalled {
		return false
	}

	r.Estimated = true

	switch n := sequence.Skipped(seq.Params, known.State, pos.State); {
	case n == 0 || known.Epoch != pos.Epoch || seq.Values() == engine.TimeValues:

	case released:
		r.Values = engine.AddCounts(r.Values, int64(min(n, math.MaxInt64)))
		r.By = engine.Holder{}

	default:
		reason := engine.SkippedByLeader
		if r.stored {
			reason = engine.SkippedByCrash
		}

		r.addSkipped(reason, n)
		gap.add(r.ID, int64(min(n, math.MaxInt64)))
		now := t.date().UnixMilli()
		t.queueSkipped(r.ID, engine.AllocationRecord{
			Block: sequence.SkippedBlock(seq.Params, known.State, n),
			Fate:  engine.Skipped(reason),
			From:  now,
			Until: now,
		})
	}

	return true
}

// reset discards all statistics and queued allocation records. It is called when they turn out to belong to another
// cluster.
func (t *Table) reset() {
	t.outbox = outbox{added: t.outbox.added}
	clear(t.rows)
	t.order.Init()
}

// Count adds recent sequence usage to the table. The given function must return the usage that the allocator has
// recorded since the previous call.
func (t *Table) Count(uses func() []allocator.Use) {
	t.counting.Lock() // without this lock, a concurrent call could overwrite a sequence's position with an older one
	defer t.counting.Unlock()

	var work oneproc.Background
	for list := uses(); ; list = list[countStep:] {
		work.Step()
		t.count(list[:min(len(list), countStep)])
		if len(list) <= countStep {
			return
		}
	}
}

// countStep is the number of sequences that Table.Count handles at a time.
const countStep = 64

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
			if u.Allocated <= 0 && len(u.Set) == 0 && !u.Expected {
				continue
			}
			e = t.add(&row{ID: u.ID, Since: now, At: now})
		}

		t.changed(e)
		r := e.Value.(*row)
		r.Position = u.Position
		r.Skipped[engine.SkippedByNode] += u.Returned

		for _, run := range u.Set {
			r.addSkipped(engine.SkippedBySetval, run.Block.Count())
			t.queueSkipped(u.ID, run)
		}

		if u.Allocated == 0 && u.Cached == 0 {
			continue
		}

		r.Values = engine.AddCounts(r.Values, u.Allocated)
		r.decay(now)
		before := r.reading()
		for i := range r.Sums {
			r.Sums[i] = max(0, r.Sums[i]+float64(u.Allocated))
			r.Cached[i] += float64(u.Cached)
		}

		if u.Allocated == u.Cached {
			continue // Values have only moved to or from node caches.
		}

		r.Last = now
		r.window.advance(before, r.reading(), now)
		if u.LastOwner != r.owner || u.LastOwner == 0 {
			r.owner = u.LastOwner
			r.By = engine.Holder{}
			if u.LastOwner != 0 {
				t.unnamed[u.LastOwner] = append(t.unnamed[u.LastOwner], r)
			}
		}
	}

	t.countKeys(now)
}

func (r *row) addSkipped(why engine.SkipReason, n uint64) {
	r.Skipped[why] = engine.AddCounts(r.Skipped[why], int64(min(n, math.MaxInt64)))
}

// Track adds a row for a sequence even though no values have been allocated from it, and reports whether it added
// one. It does nothing if the row exists or this node is not the leader.
func (t *Table) Track(id engine.SequenceID, at engine.Position) bool {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.leads || t.rows[id] != nil {
		return false
	}

	t.changed(t.add(&row{ID: id, Position: at, Since: now, At: now}))
	return true
}

// catchUp updates the statistics of sequences that `seqd cluster skip` has moved. That command moves all sequences,
// but the allocator reports only the ones that have been used under the current leader. The caller must hold t.mu.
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

// End must be called when this node stops being the leader, after the last call to Table.Count.
func (t *Table) End() {
	t.mu.Lock()
	t.leads = false
	t.mu.Unlock()
}

// evict makes room in a full table. It removes the rows of dropped sequences, and then the least recently changed rows
// of the roles that have the most.
func (t *Table) evict() {
	ids := make([]engine.SequenceID, 0, len(t.rows))
	entries := make([]fairshare.Entry, 0, len(t.rows))
	for e := t.order.Back(); e != nil; e = e.Prev() {
		id := e.Value.(*row).ID
		ids = append(ids, id)
		entries = append(entries, fairshare.Entry{Owner: t.ownerOf(id), Size: 1})
	}

	for _, i := range fairshare.Shed(entries, maxRows) {
		t.order.Remove(t.rows[ids[i]])
		delete(t.rows, ids[i])
	}

	clear(t.lastLists)
}

// add inserts a row.
func (t *Table) add(r *row) *list.Element {
	if len(t.rows) >= maxRows {
		t.evict()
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

// The method Unused adds to the counts of skipped values. Its arguments describe values that were allocated to a
// session or node and then discarded. If this node is not the leader, it counts nothing and returns false.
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
		if e := t.rows[s.ID]; e != nil && s.Unsure {
			e.Value.(*row).Estimated = true
		}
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

// Warned sets SequenceUse.Warned for a sequence, to record that an exhaustion warning was logged.
func (t *Table) Warned(id engine.SequenceID, left uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.rows[id]; e != nil {
		e.Value.(*row).Warned = left
		t.changed(e)
	}
}

// decay applies exponential decay to r.Sums for the time that has passed since r.At. The argument is the current
// time in Unix microseconds.
func (r *row) decay(now int64) {
	if passed := float64(now-r.At) / 1e6; passed > 0 {
		for i, span := range spans {
			factor := math.Exp(-passed / span)
			r.Sums[i] *= factor
			r.Cached[i] *= factor
		}

		for i := range r.Keyed.Sums {
			r.Keyed.Sums[i] *= math.Exp(-passed / spans[i])
		}

		r.At = now
	}
}

// rates computes the row's Minute, Hour and Day rates, in values per second.
func (r *row) rates(now int64) {
	r.decay(now)
	known := float64(now-r.Since) / 1e6
	used := func(i int) float64 { return max(0, r.Sums[i]-r.Cached[i]) }
	rate := func(i int) float64 { return used(i) / (spans[i] * -math.Expm1(-known/spans[i])) }

	all := float64(max(r.Values, 0))
	if day := len(spans) - 1; r.Cached[day] != 0 {
		all = min(all, used(day)) // r.Values includes each refill until the node has reported the size of its cache
	}

	// A sequence that has only just come into use may not keep its current rate, so do not extrapolate. Divide the
	// count by at least a full minute for the Minute rate, and by at least a full hour for the Hour rate.
	r.Minute = all / spans[0]
	if known >= spans[0] {
		r.Minute = rate(0)
	}

	r.Hour = all / spans[1]
	r.Day = 0
	if known >= spans[1] {
		r.Hour, r.Day = rate(1), rate(2)
	}
	if known < spans[2] {
		// with less than a day of data, cap the daily rate, because an earlier burst of use may not recur every day
		r.Day = min(r.Day, r.Hour)
	}
}

// List returns the statistics of the sequences in a database, or in all databases if database is 0. The most
// recently updated sequences come first.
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
			uses = append(uses, r.use(now))
		}
	}

	return uses
}

// Get returns the statistics of a sequence. The second result is false if it has none.
func (t *Table) Get(id engine.SequenceID) (engine.SequenceUse, bool) {
	now := t.date().UnixMicro()
	t.mu.Lock()
	defer t.mu.Unlock()

	e := t.rows[id]
	if e == nil {
		return engine.SequenceUse{}, false
	}
	return e.Value.(*row).use(now), true
}

// use returns the row's statistics at the given time, in Unix microseconds.
func (r *row) use(now int64) engine.SequenceUse {
	shown := *r
	shown.Values = max(0, r.Values-r.unused())
	shown.Estimated = r.Estimated || slices.ContainsFunc(r.NodeCaches, func(s nodeCache) bool { return s.Lost })
	shown.Current = r.window.rate(r.reading(), now)
	shown.rates(now)
	shown.includeKeys(now)
	return shown.SequenceUse
}
