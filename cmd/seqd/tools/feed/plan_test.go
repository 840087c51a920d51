package feed

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// serial returns an integer sequence that has returned the values up to last.
func serial(oid uint32, name string, last int64) *pginspect.Sequence {
	return &pginspect.Sequence{
		OID:       oid,
		Schema:    "public",
		Name:      name,
		Type:      pginspect.Integer,
		Start:     1,
		Increment: 1,
		Min:       1,
		Max:       math.MaxInt32,
		Last:      last,
		Called:    true,
		Read:      true,
	}
}

// fed limits s to a block that was assigned to the given server.
func fed(s *pginspect.Sequence, server string, first, last int64) *pginspect.Sequence {
	s.Note = &pginspect.Note{
		Block:  pginspect.Block{First: first, Last: last},
		Start:  1,
		Min:    1,
		Max:    math.MaxInt32,
		Ends:   math.MaxInt32,
		Server: server,
		Key:    s.String(),
		Type:   "integer",
	}
	s.Start = first
	s.Min = first
	s.Max = last
	return s
}

// planned runs the pure part of a poll on databases named a, b and so on, and returns all members in order.
func planned(src *sourceState, change func(*database), databases ...[]*pginspect.Sequence) (members []*member) {
	for i, sequences := range databases {
		name := string(rune('a' + i))
		db := &database{
			name:        name,
			server:      name,
			sequences:   sequences,
			connections: 100,
			layout:      layout{identity: map[uint32]bool{}, columns: map[uint32][]string{}},
		}
		histories := map[uint32]*history{}
		for _, s := range sequences {
			histories[s.OID] = &history{}
			db.fed = db.fed || s.Note != nil
		}

		if change != nil {
			change(db)
		}

		members = append(members, recognize(db, src, histories)...)
	}

	(&Options{Ahead: time.Hour}).decideAll(members, src)
	return members
}

func one(s *pginspect.Sequence) []*pginspect.Sequence { return []*pginspect.Sequence{s} }

func TestDecide(t *testing.T) {
	other := func() *pginspect.Sequence { return fed(serial(1, "s", 20_001), "b", 20_001, 40_000) }
	widened := fed(serial(1, "s", 5), "a", 1, 20_000)
	widened.Max = math.MaxInt32
	joined := other()
	joined.Note.Floor = new(int64(500))

	dumping := func(db *database) { db.dumping = true }
	for _, c := range []struct {
		name   string
		a, b   *pginspect.Sequence
		change func(*database)
		want   need
	}{
		{"not fed", serial(1, "s", 5), other(), nil, needFirst},
		{"enough values", fed(serial(1, "s", 15_000), "a", 1, 20_000), other(), nil, needNothing},
		{"running out", fed(serial(1, "s", 17_000), "a", 1, 20_000), other(), nil, needMore},
		{"extended early", fed(serial(1, "s", 51_000), "a", 40_001, 60_000), other(), nil, needMore},
		{"running out during a dump", fed(serial(1, "s", 17_000), "a", 1, 20_000), other(), dumping, needNothing},
		{"nearly empty during a dump", fed(serial(1, "s", 19_900), "a", 1, 20_000), other(), dumping, needMore},
		{"clone", fed(serial(1, "s", 20_001), "b", 20_001, 40_000), other(), nil, needOwn},
		{"bounds altered", widened, other(), nil, needBounds},
		{"overlap", fed(serial(1, "s", 30_000), "a", 30_000, 50_000), other(), nil, needExclusive},
		{"below the floor", fed(serial(1, "s", 499), "a", 1, 20_000), joined, nil, needAboveFloor},
		{"at the floor", fed(serial(1, "s", 500), "a", 1, 20_000), joined, nil, needNothing},
	} {
		if got := planned(newSourceState(), c.change, one(c.a), one(c.b))[0].need; got != c.want {
			t.Errorf("%s: need is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestRenamedSequenceKeepsItsGroup(t *testing.T) {
	renamed := fed(serial(1, "t", 5), "a", 1, 20_000)
	renamed.Name = "u"
	m := planned(newSourceState(), nil, one(renamed), one(fed(serial(1, "t", 20_001), "b", 20_001, 40_000)),
		one(serial(1, "u", 5)))
	if m[0].group != m[1].group || m[0].group != m[2].group {
		t.Errorf("the counters are %s, %s and %s", m[0].group.counter, m[1].group.counter, m[2].group.counter)
	}
}

// TestRenameDoesNotExhaustANarrowSequence gives an integer sequence the name of a counter that has passed 2^31.
func TestRenameDoesNotExhaustANarrowSequence(t *testing.T) {
	src := newSourceState()
	src.counters["public.big"] = serial(9, "big", 5e9)
	renamed := fed(serial(1, "small", 5), "a", 1, 20_000)
	renamed.Name = "big"

	m := planned(src, nil, one(renamed), one(fed(serial(1, "big", 5e9), "b", 4e9, 5e9)))
	if m[0].group == m[1].group || m[0].problem == nil {
		t.Errorf("the counters are %s and %s, and the problem is %v",
			m[0].group.counter, m[1].group.counter, m[0].problem)
	}
}

func TestBoundsOfABlockWithoutANote(t *testing.T) {
	withBounds := func() *pginspect.Sequence {
		s := serial(2, "copy", 1)
		s.Max = 20_000
		return s
	}

	original := func(oid uint32, name string) *pginspect.Sequence { return fed(serial(oid, name, 5), "a", 1, 20_000) }
	identity := func(db *database) { db.identity[2] = true }
	recorded := newSourceState()
	recorded.add(record{counter: "public.before", holder: "a/2", block: pginspect.Block{First: 1, Last: 20_000}})

	for _, c := range []struct {
		name      string
		src       *sourceState
		change    func(*database)
		sequences []*pginspect.Sequence
		key       string
		max       int64
	}{
		{"a limit that the user chose", newSourceState(), nil, []*pginspect.Sequence{withBounds(), original(1, "s")},
			"public.copy", 20_000},
		{"a copied table", newSourceState(), identity, []*pginspect.Sequence{withBounds(), original(1, "s")},
			"public.s", math.MaxInt32},
		{"a copy of one of two tables", newSourceState(), identity,
			[]*pginspect.Sequence{withBounds(), original(1, "s"), original(3, "t")}, "public.copy", math.MaxInt32},
		{"a replaced comment", recorded, nil, one(withBounds()), "public.before", math.MaxInt32},
	} {
		if m := planned(c.src, c.change, c.sequences)[0]; m.key != c.key || m.s.Unfed().Max != c.max {
			t.Errorf("%s: the key is %s and the limit is %d, want %s and %d",
				c.name, m.key, m.s.Unfed().Max, c.key, c.max)
		}
	}
}

func TestDuplicatesOfANewTable(t *testing.T) {
	old := func(server string) *pginspect.Sequence { return fed(serial(1, "old", 5), server, 1, 20_000) }
	m := planned(newSourceState(), nil, []*pginspect.Sequence{serial(2, "s", 500), old("a")},
		[]*pginspect.Sequence{serial(2, "s", 300), old("b")})
	if got := strings.Join(m[0].group.duplicates(m[0]), "\n"); !strings.HasSuffix(got, "the values 1 to 300") {
		t.Errorf("fed databases: %q", got)
	}

	m = planned(newSourceState(), nil, one(serial(2, "s", 500)), one(serial(2, "s", 300)))
	if got := m[0].group.duplicates(m[0]); got != nil {
		t.Errorf("databases that were never fed: %q", got)
	}
}

func TestBlockSize(t *testing.T) {
	for _, c := range []struct {
		limit     int64
		block     uint64
		perSecond float64
		want      uint64
	}{
		{math.MaxInt64, 0, 0, 1_000_000},
		{math.MaxInt32, 0, 0, 20_000},
		{math.MaxInt16, 0, 0, 1638},
		{math.MaxInt64, 0, 1000, 3_600_000},
		{math.MaxInt32, 0, 1000, 2_147_483},
		{math.MaxInt32, 10_000_000, 0, 10_000_000},
		{math.MaxInt32, 300, 1, 3600},
	} {
		m := &member{s: serial(1, "s", 1), limit: c.limit, rate: usageRate{perSecond: c.perSecond}}
		if got := (&Options{Block: c.block, Ahead: time.Hour}).blockSize(m); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// TestFirstValue checks, for random sequences in both directions, that a block of the computed width gives the
// sequence enough values, on its own grid, and that the pooled range of the first value lies within the block.
func TestFirstValue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 10_000 {
		step := 1 + random.Int64N(60)
		values := 10 + random.Uint64N(100)
		s := &pginspect.Sequence{
			Increment: step * (1 - 2*random.Int64N(2)),
			Last:      random.Int64N(2000) - 1000,
			Called:    random.IntN(2) == 0,
		}
		first := position(s) + 1 + random.Int64N(200)
		block := span{first, first + int64(widthOf(s, values)) - 1}
		next, fits := firstValue(s, block)

		value := directionOf(s).convert(next)
		if !fits || next-step+1 < block.first || (value-s.Last)%step != 0 || uint64((block.last-next)/step+1) < values {
			t.Fatalf("%+v in %v: first value %d, %v", s, block, value, fits)
		}
	}

	nearEnd := &pginspect.Sequence{Increment: 50, Last: math.MaxInt64 - 30, Called: true}
	if next, fits := firstValue(nearEnd, span{math.MaxInt64 - 29, math.MaxInt64}); fits {
		t.Errorf("a block narrower than the increment has the value %d", next)
	}
}

func TestMoveToABlockIsNotUsage(t *testing.T) {
	s := serial(1, "s", 1)
	now := time.Now()
	var rate usageRate
	rate.measure(now, s)
	s.Start = 51
	s.Last = 51
	rate.measure(now.Add(time.Second), s)

	if rate.perSecond != 0 {
		t.Errorf("the rate is %v after a move", rate.perSecond)
	}

	s.Last = 61
	rate.measure(now.Add(2*time.Second), s)
	if rate.perSecond != 10 {
		t.Errorf("the rate is %v after 10 values in a second", rate.perSecond)
	}
}

func TestBlockAllowsForCache(t *testing.T) {
	s := serial(1, "s", 1)
	s.Cache = 1000
	if m := planned(newSourceState(), nil, one(s))[0]; m.size != 500_000 || m.damageFromJump(s) != "" {
		t.Errorf("CACHE 1000 and 100 connections: the size is %d, and the objection is %q", m.size, m.damageFromJump(s))
	}

	s.Cache = 1_000_000
	if m := planned(newSourceState(), nil, one(s))[0]; !strings.Contains(m.damageFromJump(s), "lower its CACHE") {
		t.Errorf("an integer sequence with CACHE %d would get blocks of %d values", s.Cache, m.size)
	}
}

// TestOppositeDirections gives one column an ascending and a descending sequence, which cannot share a counter.
func TestOppositeDirections(t *testing.T) {
	sameColumn := func(db *database) { db.columns[1] = []string{"public.t.id"} }
	for start, refused := range map[int64]bool{-1: false, 1_000_000: true} {
		down := serial(1, "down", start)
		down.Increment = -1
		down.Start = start
		down.Min = math.MinInt32
		down.Max = start
		m := planned(newSourceState(), sameColumn, one(fed(serial(1, "up", 5), "a", 1, 20_000)), one(down))
		if m[0].problem != nil || (m[1].problem != nil) != refused {
			t.Errorf("descending from %d: the problems are %v and %v", start, m[0].problem, m[1].problem)
		}
	}
}

// TestReservedBlock checks which part of seqd's record of a sequence may be applied by a later attempt.
func TestReservedBlock(t *testing.T) {
	for _, c := range []struct {
		recorded pginspect.Block
		want     bool
	}{
		{pginspect.Block{First: 1, Last: 20_000}, false},
		{pginspect.Block{First: 1, Last: 40_000}, true},
		{pginspect.Block{First: 60_001, Last: 75_000}, true},
		{pginspect.Block{First: 60_001, Last: 61_000}, false},
	} {
		src := newSourceState()
		src.add(record{counter: "public.s", holder: "a/1", block: c.recorded})
		m := planned(src, nil, one(fed(serial(1, "s", 1), "a", 1, 20_000)))[0]
		if got := m.suffices(m.reserved, 1); got != c.want || (got && m.reserved.first <= 20_000) {
			t.Errorf("%v: the reserved block is %v, and suffices returns %t", c.recorded, m.reserved, got)
		}
	}
}
