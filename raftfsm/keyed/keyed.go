// Package keyed holds the leader's parts of keyed allocation that are not replicated: its memory limit for keys, and
// the clock that ages idempotent requests. The calls themselves are batched by forward.Backend.StartAllocate.
package keyed

import (
	"cmp"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/fairshare"
	"seqd/protocol/sqlstate"
)

// State is the replicated state that a Memory measures. The methods behave like those of engine.Store.
type State interface {
	Catalog() *engine.Catalog
	KeyUsage() counters.Usage
	DatabaseKeyUsage(database engine.OID) counters.Usage
	KeyBytes(id engine.SequenceID) (bytes int64, owner engine.OID)
	KeyBytesByOwner() map[engine.OID]int64
}

// Memory enforces --key-memory on the leader. The limit can differ between nodes, so Memory stores its decisions in
// the commands. The allocations in flight are not counted, and can exceed the limit by one command per node.
//
// The smaller users can exceed the limit (see package fairshare). A superuser who restores a dump can use the whole
// reserve, because the dumped node may have used it, and the dump lists the keys in a different order.
type Memory struct {
	state   State
	limit   int64 // In bytes.
	reserve fairshare.Limit
	loading atomic.Int64 // Maximum growth of the commits in flight, in bytes.

	ledger   fairshare.Ledger
	measured atomic.Pointer[time.Time] // When the last measurement for the ledger began.
}

// NewMemory returns a Memory with a limit in bytes. A limit of 0 means no limit.
func NewMemory(state State, limit int64) *Memory {
	if limit == 0 {
		limit = engine.UnlimitedRoom / 2 // Adding the reserve must not overflow.
	}
	return &Memory{state: state, limit: limit, reserve: fairshare.Limit(limit)}
}

func newSeed() (seed counters.Seed) {
	_, _ = rand.Read(seed[:]) // It never fails.
	return seed
}

// AdmitAllocate returns a copy of the command with the leader's choices filled in.
func (m *Memory) AdmitAllocate(c *engine.Allocate) *engine.Allocate {
	used := m.state.KeyUsage().Bytes
	admitted := &engine.Allocate{Calls: c.Calls, Seed: newSeed(), Room: m.limit - used}
	var growth int64
	for i := range c.Calls {
		growth += counters.SetBytes + c.Calls[i].MaxGrowth()
	}

	if growth <= admitted.Room {
		return admitted
	}

	admitted.Calls = slices.Clone(c.Calls)
	g := grant{m: m, used: used}
	for i := range admitted.Calls {
		call := &admitted.Calls[i]
		call.Exempt = g.add(call.ID, call.MaxGrowth())
	}

	return admitted
}

// AdmitCommit is like AdmitAllocate for a commit that changes keys. A load can be very large, so its size is withheld
// from other loads until the caller calls the returned function.
func (m *Memory) AdmitCommit(c *engine.Commit) (_ *engine.Commit, finished func()) {
	var growth int64
	for i := range c.Keys {
		growth += c.Keys[i].MaxGrowth()
	}

	others := m.loading.Add(growth) - growth
	g := grant{m: m, used: m.state.KeyUsage().Bytes + others}
	admitted := *c
	admitted.KeySeed = newSeed()
	admitted.KeyRoom = m.limit - g.used
	if c.KeyRoom == engine.RestoreRoom {
		admitted.KeyRoom += m.reserve.Size()
	}

	large := func(k engine.ChangeKeys) bool {
		bytes := k.MaxGrowth()
		return bytes > 0 && !g.add(engine.SequenceID{Database: c.Database, Sequence: k.Sequence}, bytes)
	}
	if growth+counters.SetBytes*int64(len(c.Keys)) > admitted.KeyRoom && !slices.ContainsFunc(c.Keys, large) {
		admitted.KeyRoom = max(admitted.KeyRoom, g.granted)
	}

	return &admitted, func() { m.loading.Add(-growth) }
}

// AdmitBranch returns an error if the keys of a new database do not fit. They count in full, because allocations
// from existing keys are never rejected and end the sharing with the template.
func (m *Memory) AdmitBranch(c *engine.CreateDatabase) error {
	bytes := m.state.DatabaseKeyUsage(c.Template).Bytes
	limit := m.limit
	if bytes <= m.reserve.Share() {
		limit += m.reserve.ForLargeOwner()
	}
	if bytes == 0 || m.state.KeyUsage().Bytes+m.loading.Load()+bytes <= limit {
		return nil
	}
	if _, repeated := m.state.Catalog().DatabaseByOID(c.Database.OID); repeated {
		return nil // The command is a retry, and must receive its stored result.
	}

	return sqlstate.Errorf(sqlstate.OutOfMemory, "out of memory for the keys and requests of database \"%s\"",
		c.Database.Name).
		WithHint("A new database copies the sequence keys and stored requests of its template, and each copy counts in full toward --key-memory. " +
			"Use a template with fewer keys, drop other copies, or raise --key-memory on every node.")
}

// grant is the part of the reserve that one command may use.
type grant struct {
	m       *Memory
	used    int64                // The memory in use before the command, in bytes.
	granted int64                // The growth that add has accepted, in bytes.
	byOwner map[engine.OID]int64 // The same growth, by the owner of the sequence.
}

// add reports whether a sequence may use the reserve to grow by the given number of bytes.
func (g *grant) add(id engine.SequenceID, growth int64) bool {
	m := g.m
	bytes, owner := m.state.KeyBytes(id)
	if bytes == 0 {
		growth += counters.SetBytes
	}

	excess := g.used + g.granted + growth - m.limit
	own := g.byOwner[owner] + growth
	if owner == engine.InvalidOID || excess > m.reserve.Size() {
		return false
	}

	use := m.useOf(owner)
	use.Owned = max(use.Owned, bytes) // The sequence may have changed its owner since the measurement.
	room := m.reserve.ForRole(use, own)
	if bytes+own <= m.reserve.Share() {
		room = max(room, m.reserve.ForSmallObject(use, own))
	}
	if room == 0 || excess > room {
		m.refresh()
		return false
	}
	if g.byOwner == nil {
		g.byOwner = map[engine.OID]int64{}
	}

	g.granted += growth
	g.byOwner[owner] = own
	return true
}

// useOf estimates the use of a role's sequences. It measures them only if the total has changed considerably.
func (m *Memory) useOf(role engine.OID) fairshare.Use {
	total := m.state.KeyUsage().Bytes
	if m.ledger.Outdated(m.reserve, total) {
		m.measured.Store(new(time.Now()))
		m.measure()
	}
	return m.ledger.Use(role, total)
}

// refresh starts a measurement in the background, at most once per second. It detects changes that do not affect the
// total, such as a new owner.
func (m *Memory) refresh() {
	last := m.measured.Load()
	if last != nil && time.Since(*last) > time.Second && m.measured.CompareAndSwap(last, new(time.Now())) {
		go m.measure()
	}
}

// measure updates the ledger. It visits every sequence that has keys.
func (m *Memory) measure() {
	var total int64
	owned := m.state.KeyBytesByOwner()
	for _, bytes := range owned {
		total += bytes
	}
	m.ledger.Record(m.reserve, total, owned)
}

// ExplainAllocate returns the results of a command, with the use of the sequence's owner added to each error about the
// limit. It does not modify the results, which the state machine keeps.
func (m *Memory) ExplainAllocate(c *engine.Allocate, results []engine.KeyResult) []engine.KeyResult {
	if !slices.ContainsFunc(results, func(r engine.KeyResult) bool { return isFull(r.Err) }) {
		return results
	}

	results = slices.Clone(results)
	for i := range results {
		results[i].Err = m.explain(c.Calls[i].ID, c.Calls[i].MaxGrowth(), results[i].Err)
	}

	return results
}

// ExplainCommit is like ExplainAllocate for the error of a commit that changes keys.
func (m *Memory) ExplainCommit(c *engine.Commit, err *sqlstate.Error) *sqlstate.Error {
	if !isFull(err) {
		return err
	}
	largest := slices.MaxFunc(c.Keys, func(x, y engine.ChangeKeys) int {
		return cmp.Compare(x.MaxGrowth(), y.MaxGrowth())
	})
	return m.explain(engine.SequenceID{Database: c.Database, Sequence: largest.Sequence}, largest.MaxGrowth(), err)
}

func isFull(err *sqlstate.Error) bool { return err != nil && err.Code == sqlstate.OutOfMemory }

func (m *Memory) explain(id engine.SequenceID, growth int64, err *sqlstate.Error) *sqlstate.Error {
	if !isFull(err) {
		return err
	}

	_, owner := m.state.KeyBytes(id)
	explained := *err
	explained.Detail = m.reserve.Describe(m.state.Catalog(), owner, m.useOf(owner), growth) + " " + err.Detail
	return &explained
}

// TickInterval is the period of leadership that one engine.Tick stands for.
const TickInterval = time.Minute

// RunTicks calls tick each time that the interval has passed on the monotonic clock, until stop is closed. A leader
// runs it while it serves. The function tick must return only when its log entry has been applied or can no longer
// be applied under this leadership.
//
// Invariant: two ticks are applied at least one interval apart, so a request never expires early. The interval
// therefore starts when the previous tick has finished, and ticks that were missed during a pause are not made up.
func RunTicks(interval time.Duration, stop <-chan struct{}, tick func()) {
	timer := time.NewTimer(interval)
	defer timer.Stop()

	for {
		select {
		case <-timer.C:
		case <-stop:
			return
		}
		tick()
		timer.Reset(interval)
	}
}
