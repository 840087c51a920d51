package usage

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

var id = engine.SequenceID{Database: 5, Sequence: 16384}

// state is a replicated state with one sequence.
type state engine.Position

func (s state) Sequence(q engine.SequenceID) (*engine.Sequence, engine.Position, bool) {
	return &engine.Sequence{Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 1 << 40, Cache: 1}},
		engine.Position(s), q == id
}

func (state) Catalog() *engine.Catalog { return engine.NewCatalog() }

func at(v int64) engine.Position {
	return engine.Position{State: sequence.State{LastValue: v, IsCalled: v > 0}, Epoch: 3}
}

func begin(v int64) *Table {
	t := New()
	t.Begin("c", state(at(v)), false)
	return t
}

func draw(t *Table, n, last int64, by uint64) {
	t.Count(func() []allocator.Use {
		return []allocator.Use{{ID: id, Position: at(last), Allocated: n, LastOwner: by}}
	})
}

// one returns the statistics of the only sequence in the table.
func one(t *testing.T, table *Table) engine.SequenceUse {
	t.Helper()
	list := table.List(id.Database)
	if len(list) != 1 {
		t.Fatalf("%d sequences", len(list))
	}
	return list[0]
}

// copied copies all changes to another table through JSON, as nodes do.
func copied(t *testing.T, from, to *Table) {
	t.Helper()

	b, err := json.Marshal(from.Since(0, 0))
	var c Copy
	if err == nil {
		err = json.Unmarshal(b, &c)
	}
	if err != nil {
		t.Fatal(err)
	}

	to.Merge(c)
}

// TestSuccessor verifies that a new leader continues from its copy and counts its predecessor's reserved values as
// skipped. The allocated and skipped counts must add up to the position.
func TestSuccessor(t *testing.T) {
	first, second := begin(0), New()
	draw(first, 3, 3, 7)
	first.Name(7, engine.Holder{Role: "shop"})
	first.Unused(Skip{ID: id, Count: 1, Reason: engine.SkippedBySession})
	copied(t, first, second)
	second.Begin("c", state(at(35)), false)
	draw(second, 1, 36, 9)

	u := one(t, second)
	if u.Values != 3 ||
		u.Skipped != [engine.SkipReasons]int64{engine.SkippedByLeader: 32, engine.SkippedBySession: 1} ||
		u.Position.State.LastValue != 36 || u.By != (engine.Holder{}) {
		t.Errorf("%+v", u)
	}

	copied(t, first, second)
	if one(t, second).Position.State.LastValue != 36 {
		t.Error("the leader replaced its statistics with an outdated copy")
	}
}

// TestFile verifies that a crash is detected from the statistics file, and that a corrupt file or a file from
// another cluster is ignored.
func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileName)
	table := New()
	table.Open(path)
	table.Begin("c", state(at(0)), false)
	draw(table, 1, 1, 7)

	if err := table.Save(false); err != nil {
		t.Fatal(err)
	}

	open := func(cluster string) []engine.SequenceUse {
		again := New()
		again.Open(path)
		again.Begin(cluster, state(at(33)), false)
		return again.List(0)
	}

	if list := open("c"); len(list) != 1 || list[0].Values != 1 || list[0].Skipped[engine.SkippedByCrash] != 32 {
		t.Errorf("%+v", list)
	}
	if list := open("d"); len(list) != 0 {
		t.Errorf("loaded %+v from another cluster's file, want nothing", list)
	}

	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for _, damaged := range [][]byte{b[:len(b)-1], append([]byte("x"), b...), nil} {
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if list := open("c"); len(list) != 0 {
			t.Errorf("loaded %+v from a damaged file, want nothing", list)
		}
	}
}

// TestRates verifies that a rate is averaged over its whole span from the start, and decays when allocation stops.
func TestRates(t *testing.T) {
	table := begin(0)
	now := time.Unix(1e9, 0)
	table.date = func() time.Time { return now }

	for i := range int64(600) {
		now = now.Add(time.Second)
		draw(table, 10, 10*(i+1), 7)
		if u := one(t, table); i == 9 && (u.Minute != 100.0/60 || u.Hour != 100.0/3600 || u.Day != 0) {
			t.Errorf("after ten seconds: %v %v", u.Minute, u.Day)
		}
	}

	if u := one(t, table); u.Minute < 9.5 || u.Minute > 10.5 || u.Hour != 6000.0/3600 {
		t.Errorf("after ten minutes: %v %v", u.Minute, u.Hour)
	}

	now = now.Add(10 * time.Minute)
	if u := one(t, table); u.Minute > 0.01 || u.Hour != 6000.0/3600 || u.Day != 0 {
		t.Errorf("ten minutes later: %v %v %v", u.Minute, u.Hour, u.Day)
	}

	for i := range int64(7200) {
		now = now.Add(time.Second)
		draw(table, 10, 6000+10*(i+1), 7)
	}

	if u := one(t, table); u.Hour < 8.5 || u.Hour > 10.5 || u.Day < 8 || u.Day > 10.5 {
		t.Errorf("after two hours: %v %v", u.Hour, u.Day)
	}
}

// TestReportsCountOnce verifies that a report that is retried after a lost reply is counted only once.
func TestReportsCountOnce(t *testing.T) {
	table := begin(0)
	draw(table, 10, 10, 1<<32|7)
	var r Report
	r.Number = 1
	r.Add(Skip{ID: id, Count: 2, Reason: engine.SkippedBySession})
	r.Add(Skip{ID: id, Count: 3, Reason: engine.SkippedBySession})
	table.AcceptReport(100, &r)
	table.AcceptReport(100, &r)

	if u := one(t, table); u.Values != 5 || u.Skipped[engine.SkippedBySession] != 5 {
		t.Errorf("%+v", u)
	}
}

// TestMaxRows verifies that the table's size is limited and that the least recently used sequences are evicted.
func TestMaxRows(t *testing.T) {
	table := begin(0)
	for i := range maxRows + 10 {
		table.Count(func() []allocator.Use {
			return []allocator.Use{{
				ID:        engine.SequenceID{Database: 5, Sequence: engine.OID(i)},
				Position:  at(1),
				Allocated: 1,
			}}
		})
	}

	list := table.List(0)
	const kept = maxRows - maxRows/16 + 10
	if len(list) != kept || list[0].ID.Sequence != maxRows+9 || list[kept-1].ID.Sequence != maxRows/16 {
		t.Errorf("%d, from %v to %v", len(list), list[0].ID, list[len(list)-1].ID)
	}

	copies := 0
	serial := uint64(0)
	rows := 0
	for more := true; more; copies++ {
		c := table.Since(table.life, serial)
		serial = c.Serial
		more = c.More
		rows += len(c.Rows)
	}

	if rows != kept || copies != kept/maxCopyRows+1 {
		t.Errorf("%d rows in %d copies", rows, copies)
	}
}

// TestNodeCache verifies that values in a node cache do not count as allocated. They count as skipped while the
// node is not reporting, and stop counting as skipped when it returns.
func TestNodeCache(t *testing.T) {
	table := begin(0)
	draw(table, 40, 40, 1<<32)

	check := func(what string, values, skipped int64) {
		t.Helper()
		if u := one(t, table); u.Values != values || u.Skipped[engine.SkippedByNode] != skipped {
			t.Errorf("%s: %+v", what, u)
		}
	}

	table.AcceptReport(100, &Report{Number: 1, Cached: []Skip{{ID: id, Count: 30}}})
	table.polls.last = map[uint64]longPoll{100: {at: time.Now()}}
	table.ExpireSilentNodes()
	check("it reports", 10, 0)
	table.polls.last[100] = longPoll{at: time.Now().Add(-2 * silentAfter)}
	table.ExpireSilentNodes()
	check("it is gone", 10, 30)
	table.AcceptReport(100, &Report{Number: 2, Cached: []Skip{{ID: id, Count: 20}}})
	check("it is back", 20, 0)
	table.AcceptReport(100, &Report{Number: 3})
	check("all is given", 40, 0)
}

// TestNodeCacheSurvivesFailover verifies that values in node caches do not start to count as allocated after a
// leader change.
func TestNodeCacheSurvivesFailover(t *testing.T) {
	table := begin(0)
	draw(table, 64, 64, 1<<32)
	table.AcceptReport(100, &Report{Number: 1, Cached: []Skip{{ID: id, Count: 30}}})
	table.AcceptReport(200, &Report{Number: 1, Cached: []Skip{{ID: id, Count: 27}}})

	// Gateway 200 died with the first leader. Gateway 100 uses one value under each new leader.
	for i := range uint64(3) {
		next := New()
		copied(t, table, next)
		table = next
		table.Begin("c", state(at(64)), false)
		table.AcceptReport(100, &Report{Number: 2 + i, Cached: []Skip{{ID: id, Count: 29 - i}}})
		if u := one(t, table); u.Values != int64(8+i) || u.Skipped[engine.SkippedByNode] != 27 {
			t.Errorf("successor %d: %+v", i+1, u)
		}
	}
}

// TestResetWithoutAllocator verifies that List shows the correct position if a Raft log entry reset it and the
// allocator did not report the change.
func TestResetWithoutAllocator(t *testing.T) {
	table := New()
	replicated := state(at(33))
	table.Begin("c", &replicated, false)
	draw(table, 1, 1, 7)

	if u := one(t, table); u.Position != at(1) {
		t.Errorf("a reservation moved the reported position to %+v", u.Position)
	}

	replicated.State.LastValue = 1000
	replicated.Epoch = 4
	if u := one(t, table); u.Position != engine.Position(replicated) {
		t.Errorf("the reported position is still %+v, want the replicated position", u.Position)
	}
}

// TestRepeatedReport covers a node that has missed the reply to its report, and sends it to the next leader.
func TestRepeatedReport(t *testing.T) {
	first, second := begin(0), New()
	draw(first, 10, 10, 7)
	report := &Report{Number: 4, Skips: []Skip{{ID: id, Count: 3, Reason: engine.SkippedBySession}}}
	first.AcceptReport(100, report)
	copied(t, first, second)
	second.Begin("c", state(at(10)), true)
	second.AcceptReport(100, report)

	if u := one(t, second); u.Values != 7 || u.Estimated {
		t.Errorf("after the same report: %+v, want exactly 7 values", u)
	}

	report.Number++
	second.AcceptReport(100, report)
	if u := one(t, second); u.Values != 4 || u.Estimated {
		t.Errorf("after the next report: %+v, want exactly 4 values", u)
	}

	report.Skips[0].Unsure = true
	second.AcceptReport(200, report)
	if u := one(t, second); !u.Estimated {
		t.Errorf("after a report that may be a repetition: %+v, want an estimate", u)
	}
}
