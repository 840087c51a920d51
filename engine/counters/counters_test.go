package counters

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence"
)

var (
	ascending = sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}
	rules     = Rules{Params: ascending, Seed: Seed{1, 2, 3}, Room: math.MaxInt64}
)

// stored is the output of Encode.
type stored struct {
	nodes   []Node
	headers []Header
}

func encode(sets ...*Set) (s stored) {
	s.headers = Encode(sets, func(n Node) { s.nodes = append(s.nodes, Node{slices.Clone(n.Entries), n.Children}) })
	return s
}

func (s stored) decode() (sets []*Set, err error) {
	var d Decoder
	for _, n := range s.nodes {
		if err := d.Add(n); err != nil {
			return nil, err
		}
	}

	for _, h := range s.headers {
		set, err := d.Set(h)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}

	return sets, nil
}

func withKeys(n int) *Set {
	s := &Set{}
	for i := range n {
		s.Load(rules, fmt.Sprintf("%08d", i), 1)
	}
	return s
}

// model is the reference implementation of a Set with the parameters ascending.
type model struct {
	keys         map[string]int64
	newer, older map[[2]string]int64
	offset       int64
}

func (m *model) clone() *model {
	return &model{maps.Clone(m.keys), maps.Clone(m.newer), maps.Clone(m.older), m.offset}
}

func (m *model) next(key string) int64 {
	if _, ok := m.keys[key]; !ok {
		m.keys[key] = m.offset
	}
	m.keys[key]++
	return m.keys[key]
}

func (m *model) requests() map[[2]string]int64 {
	all := maps.Clone(m.older)
	maps.Copy(all, m.newer)
	return all
}

// entry is an element of Node.Entries.
type entry struct {
	name  string
	value int64
}

// entries returns what the encoding of the model must contain.
func (m *model) entries() map[entry]bool {
	all := map[entry]bool{}
	for key, v := range m.keys {
		all[entry{key, v}] = true
	}
	for q, v := range m.requests() {
		all[entry{string([]byte{byte(len(q[0]))}) + q[0] + q[1], v}] = true
	}

	return all
}

// entriesOf decodes the leaves of an encoding without any code of the package.
func entriesOf(s stored) map[entry]bool {
	all := map[entry]bool{}
	for _, n := range s.nodes {
		for rest := n.Entries; len(rest) > 0; {
			length, start := binary.Uvarint(rest)
			end := start + int(length)
			all[entry{string(rest[start:end]), int64(binary.LittleEndian.Uint64(rest[end:]))}] = true
			rest = rest[end+8:]
		}
	}

	return all
}

// bytes returns the memory that every release charges for the model.
func (m *model) bytes() (total int64) {
	if len(m.keys) == 0 {
		return 0
	}

	for e := range m.entries() {
		size := int64(len(e.name)) + 9
		total += size + size/8 + 4
	}

	return 384 + total
}

func newModel() *model {
	return &model{keys: map[string]int64{}, newer: map[[2]string]int64{}, older: map[[2]string]int64{}}
}

func (m *model) compare(t *testing.T, s *Set) {
	t.Helper()

	requests := map[[2]string]int64{}
	for q := range each(s.RequestCursor()) {
		requests[[2]string{q.Key, q.ID}] = q.Value
	}

	if u := s.Usage(); !maps.Equal(maps.Collect(s.All), m.keys) || !maps.Equal(requests, m.requests()) ||
		u.Keys != int64(len(m.keys)) || u.Requests != int64(len(requests)) {
		t.Fatalf("the set has %+v, and the model has %d keys and %d requests", u, len(m.keys), len(m.requests()))
	}

	for key, want := range m.keys {
		if got, ok := s.Get(key); !ok || got != want {
			t.Fatalf("key %q is at %d, want %d", key, got, want)
		}

		for q := range each(s.RequestCursorOf(key)) {
			if v, _ := s.Request(key, q.ID); v != q.Value || requests[[2]string{key, q.ID}] != v {
				t.Fatalf("unexpected request %+v", q)
			}
			delete(requests, [2]string{key, q.ID})
		}
	}

	if len(requests) > 0 {
		t.Fatalf("RequestCursorOf omits %d requests", len(requests))
	}

	if got, want := entriesOf(encode(s)), m.entries(); !maps.Equal(got, want) {
		t.Fatalf("the encoding has %d entries, which differ from the %d of the model", len(got), len(want))
	}
	if got, want := s.Bytes(), m.bytes(); got != want {
		t.Fatalf("the set is charged %d bytes, want %d", got, want)
	}

	// The decoder rejects any shape other than the canonical one, and computes the usage from scratch.
	back, err := encode(s).decode()
	if err != nil || back[0].Usage() != s.Usage() || !reflect.DeepEqual(encode(back[0]), encode(s)) {
		t.Fatalf("the set does not survive encoding: %v", err)
	}
}

// names chooses a key, and a request that can belong to another key.
type names func(rng *rand.Rand) (key string, request [2]string)

func namesOfAnyLength(rng *rand.Rand) (key string, request [2]string) {
	n := rng.IntN(1 + rng.IntN(1200))
	key = strings.Repeat("k", n%5*n%250) + fmt.Sprint(n)
	request = [2]string{key, strings.Repeat("r", rng.IntN(2)*200) + fmt.Sprint(rng.IntN(400))}
	if rng.IntN(2) == 0 {
		request[0] = "" // a key with many requests
	}

	return key, request
}

// step applies one random operation to a set and its model.
func step(t *testing.T, rng *rand.Rand, choose names, s *Set, m *model, deleting bool) {
	key, request := choose(rng)
	want, stored := m.newer[request]
	if !stored {
		want, stored = m.older[request]
	}

	switch x := rng.IntN(1000); {
	case x < 1:
		s.Tick(1)
		m.older = m.newer
		m.newer = map[[2]string]int64{}

	case x < 4:
		s.Resume(ascending, 3)
		m.offset += 3
		for key := range m.keys {
			m.keys[key] += 3
		}

	case x < 50 || (deleting && 500 <= x):
		if x == 4 {
			key = request[0]
		}

		s.Delete(key)
		if _, ok := m.keys[key]; ok {
			delete(m.keys, key)
			maps.DeleteFunc(m.newer, func(q [2]string, _ int64) bool { return q[0] == key })
			maps.DeleteFunc(m.older, func(q [2]string, _ int64) bool { return q[0] == key })
		}

	case x < 80 || (deleting && x < 400):
		s.DeleteRequest(request[0], request[1])
		delete(m.newer, request)
		delete(m.older, request)

	case x < 150:
		v := 1 + rng.Int64N(3)
		if ok := s.LoadRequest(rules, Request{request[0], request[1], v}); ok != (!stored || want == v) {
			t.Fatalf("LoadRequest returned %v", ok)
		} else if ok {
			delete(m.older, request)
			m.newer[request] = v
			m.keys[request[0]] = max(v, m.keys[request[0]])
		}

	case x < 500:
		if !stored {
			want = m.next(request[0])
			m.newer[request] = want
		}
		if got, err := s.AllocateOnce(rules, request[0], request[1]); err != nil || got != want {
			t.Fatalf("AllocateOnce returned %d, %v; want %d", got, err, want)
		}

	default:
		got, err := s.Allocate(rules, []string{key, key}, nil)
		if err != nil || !slices.Equal(got, []int64{m.next(key), m.next(key)}) {
			t.Fatalf("Allocate returned %v, %v", got, err)
		}
	}
}

// growAndShrink changes a set at random and compares it with a map. It also checks that earlier copies of the set never
// change, and returns them.
func growAndShrink(t *testing.T, seed uint64, choose names) (copies []*Set) {
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	s := &Set{}
	m := newModel()
	var models []*model
	for i := 1; i <= 16000; i++ {
		step(t, rng, choose, s, m, i/4000%2 == 1)
		if i%1000 != 0 {
			continue
		}

		copies = append(copies, s.Snapshot())
		models = append(models, m.clone())
		if rng.IntN(3) == 0 { // The node restarts.
			s = mustDecode(t, encode(s))[0]
		}
	}

	// Copies share nodes, in memory and in their common encoding.
	for i, decoded := range mustDecode(t, encode(copies...)) {
		models[i].compare(t, copies[i])
		if !reflect.DeepEqual(encode(decoded), encode(copies[i])) {
			t.Fatalf("copy %d has changed by being encoded with the others", i)
		}
	}

	return copies
}

func mustDecode(t *testing.T, s stored) []*Set {
	t.Helper()
	sets, err := s.decode()
	if err != nil {
		t.Fatal(err)
	}
	return sets
}

func TestAgainstMap(t *testing.T) {
	for seed := range testskip.Seeds(t, testskip.Count(t, 1, 3)) {
		growAndShrink(t, seed, namesOfAnyLength)
	}
}

func TestOrderOfChangesDoesNotMatter(t *testing.T) {
	build := func(seed uint64, extra int) *Set {
		s := &Set{}
		rng := rand.New(rand.NewPCG(seed, 2))
		for _, i := range rng.Perm(3000 + extra) {
			key := fmt.Sprint(i % 600)
			if i >= 3000 {
				key = fmt.Sprint("extra", i%700)
			}
			s.LoadRequest(rules, Request{key, fmt.Sprint(i), int64(i)})
		}

		for _, i := range rng.Perm(700) {
			s.Delete(fmt.Sprint("extra", i))
		}

		return s
	}

	want := build(0, 0)
	for seed := range uint64(4) {
		got := build(seed+1, int(seed)*2000)
		if !reflect.DeepEqual(encode(got), encode(want)) || got.Usage() != want.Usage() {
			t.Errorf("seed %d: the same entries have a different encoding or usage", seed)
		}
	}
}

func TestLimitsApplyToEachKey(t *testing.T) {
	small := sequence.Params{Type: sequence.BigInt, Start: 12, Increment: 4, Min: 10, Max: 20, Cache: 7}
	cycle := small
	down := small
	cycle.Cycle = true
	down.Increment = -1

	for _, test := range []struct {
		name   string
		params sequence.Params
		loaded []int64
		want   []int64 // the key is exhausted afterward, unless the sequence cycles
	}{
		{"new key", small, nil, []int64{12, 16, 20}},
		{"cycle", cycle, nil, []int64{12, 16, 20, 10, 14}},
		{"descending", down, nil, []int64{12, 11, 10}},
		{"loads move forward only", small, []int64{11, 15, 13}, []int64{19}},
		{"descending loads", down, []int64{15, 12, 13}, []int64{11, 10}},
		{"above the bounds", small, []int64{math.MaxInt64}, nil},
		{"below the bounds", small, []int64{math.MinInt64}, nil},
		{"one step below the bounds", small, []int64{8}, []int64{12, 16, 20}},
		{"one step above the bounds", down, []int64{21}, []int64{20, 19, 18, 17, 16, 15, 14, 13, 12, 11, 10}},
		{"next value overflows", sequence.Params{Start: 12, Increment: 4, Min: math.MinInt64, Max: 20},
			[]int64{math.MaxInt64}, nil},
		{"outside the bounds with cycle", cycle, []int64{99}, []int64{10}},
	} {
		s := &Set{}
		r := Rules{Params: test.params, Room: 1 << 20}
		for _, v := range test.loaded {
			s.Load(r, "k", v)
		}

		if got, err := s.Allocate(r, slices.Repeat([]string{"k"}, len(test.want)), nil); err != nil ||
			!slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, %v; want %v", test.name, got, err, test.want)
		}

		_, err := s.Allocate(r, []string{"k"}, nil)
		e, exhausted := errors.AsType[*ExhaustedError](err)
		if exhausted == r.Params.Cycle || (exhausted && (e.Key != "k" || s.CountExhausted(r.Params) != 1)) {
			t.Errorf("%s: the next call returned %v", test.name, err)
		}
		if got, _ := s.Allocate(r, []string{"other"}, nil); !slices.Equal(got, []int64{12}) {
			t.Errorf("%s: another key returned %v", test.name, got)
		}
	}
}

func TestKeyBelowTheBoundsIsSkipped(t *testing.T) {
	s := &Set{}
	r := Rules{Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 100}}
	s.Load(r, "k", 0)
	if s.CountExhausted(r.Params) != 0 {
		t.Error("the key counts as exhausted")
	}

	s.Resume(r.Params, 10)
	if got, err := s.Allocate(r, []string{"k"}, nil); !slices.Equal(got, []int64{11}) {
		t.Errorf("got %v, %v; want 11", got, err)
	}
}

func TestFailedCallsChangeNothing(t *testing.T) {
	for _, size := range []int{0, 100} {
		s := withKeys(size)
		before := encode(s)
		keys := []string{"00000001", "00000001"}
		for i := range 200 {
			keys = append(keys, fmt.Sprint("new", i%150))
		}

		tight := rules
		short := rules
		tight.Room = 2000
		short.Params.Max = 3
		if _, err := s.Allocate(tight, keys, nil); !errors.Is(err, ErrFull) {
			t.Errorf("with too little room: %v", err)
		}
		if _, err := s.Allocate(short, append(keys, "new1", "new1"), nil); err == nil {
			t.Error("a key exceeded its limit")
		}

		tight.Room = entryBytes(3)
		if _, err := s.AllocateOnce(tight, "k", "r"); !errors.Is(err, ErrFull) {
			t.Errorf("with room for the request but not the key: %v", err)
		}
		if !reflect.DeepEqual(encode(s), before) || s.Usage() != withKeys(size).Usage() {
			t.Errorf("the set of %d keys has changed", size)
		}
	}
}

// TestFailedBatchChangesNothing makes a batch fail after every kind of element: new and existing keys, and requests
// that are new, repeated within the batch, or stored in either generation.
func TestFailedBatchChangesNothing(t *testing.T) {
	s := withKeys(100)
	s.LoadRequest(rules, Request{"00000001", "0", 7})
	s.Tick(1)
	s.LoadRequest(rules, Request{"00000001", "1", 8})
	s.Load(rules, "full", math.MaxInt64)

	var keys, requests []string
	for i := range 900 {
		keys = append(keys, fmt.Sprintf("%08d", i%3*(i%150)))
		requests = append(requests, fmt.Sprint(i%450/151))
	}

	want := encode(s)
	usage := s.Usage()
	tight := rules
	tight.Room = 2000
	if _, err := s.Allocate(tight, keys, requests); !errors.Is(err, ErrFull) {
		t.Errorf("with too little room: %v", err)
	}
	if _, err := s.Allocate(rules, append(keys, "full"), append(requests, "r")); err == nil {
		t.Error("a key exceeded its limit")
	}
	if !reflect.DeepEqual(encode(s), want) || s.Usage() != usage {
		t.Fatal("the set has changed")
	}

	single := s.Snapshot().Fork()
	values, err := s.Allocate(rules, keys, requests)
	if err != nil {
		t.Fatal(err)
	}

	for i, got := range values {
		if v, err := single.AllocateOnce(rules, keys[i], requests[i]); err != nil || v != got {
			t.Fatalf("element %d is %d, but AllocateOnce returns %d, %v", i, got, v, err)
		}
	}

	tight.Room = 0
	if again, err := s.Allocate(tight, keys, requests); err != nil || !slices.Equal(again, values) {
		t.Errorf("a retry without room returned other values: %v", err)
	}
}

// TestRetention changes the retention period at random. A request must outlive the smallest period that has applied
// since it was stored, and must be gone after twice the largest.
func TestRetention(t *testing.T) {
	const longest = 12
	rng := rand.New(rand.NewPCG(3, 3))
	s := &Set{}
	type promise struct{ storedAt, retain uint32 }
	live := map[string]promise{}
	retain := uint32(5)
	for now := range uint32(5000) { // the number of ticks so far
		if rng.IntN(10) == 0 {
			retain = 1 + rng.Uint32N(longest)
		}
		if id := fmt.Sprint(now); rng.IntN(6) == 0 {
			_, _ = s.AllocateOnce(rules, "k", id)
			live[id] = promise{now, retain}
		}

		s.Tick(retain)
		for id, p := range live {
			// The request may have been stored just before the first of its ticks, which therefore does not count.
			age := now - p.storedAt
			p.retain = min(p.retain, retain)
			live[id] = p
			if _, ok := s.Request("k", id); (!ok && age < p.retain) || (ok && age >= 2*longest) {
				t.Fatalf("request %s at age %d with retain %d: stored is %v", id, age, p.retain, ok)
			} else if !ok {
				delete(live, id)
			}
		}
	}
}

// TestWorkIsBounded counts the entries and nodes that operations touch in a large set.
func TestWorkIsBounded(t *testing.T) {
	s := withKeys(20000)
	for i := range 20000 {
		_, _ = s.AllocateOnce(rules, fmt.Sprint(i%2*(i%500)), fmt.Sprint(i))
	}

	requests := s.trie(true)
	examined := 0
	requests.remove(s.newer.root, 0, keyDepth, requests.hash(requestName(nil, "7", "")), func([]byte) bool {
		examined++
		return false
	}, &tally{})

	if examined == 0 || examined > leafMax {
		t.Errorf("deleting a key examines %d requests", examined)
	}

	root := s.Snapshot().keys.root
	s.Resume(ascending, 10)
	if s.keys.root != root {
		t.Error("skipping copies the keys")
	}

	keys := []string{"00000007"}
	if n := testing.AllocsPerRun(100, func() { _, _ = s.Allocate(rules, keys, nil) }); n > 1 {
		t.Errorf("allocating from an existing key makes %v heap allocations", n)
	}
}

func TestBranchesShareStoredNodes(t *testing.T) {
	template := withKeys(20000)
	alone := len(encode(template).nodes)
	changed := template.Fork()
	same := template.Fork()
	_, _ = changed.Allocate(rules, []string{"00000001"}, nil)

	out := encode(template, changed, same)
	if extra := len(out.nodes) - alone; extra < 1 || extra > 8 {
		t.Errorf("one change in a branch adds %d nodes", extra)
	}
	if !reflect.DeepEqual(encode(withKeys(20000), changed, withKeys(20000)), out) {
		t.Error("the encoding depends on the sharing in memory")
	}

	back, err := out.decode()
	if err != nil || back[0].keys.root != back[2].keys.root {
		t.Fatalf("equal sets do not share memory after decoding: %v", err)
	}

	_, _ = back[0].Allocate(rules, []string{"00000002"}, nil)
	if v, _ := back[2].Get("00000002"); v != 1 {
		t.Errorf("an allocation in one decoded set moved the key of another to %d", v)
	}

	same.Resume(ascending, 5) // the nodes are still shared, but their values differ
	if back, err = encode(template, same).decode(); err != nil {
		t.Fatal(err)
	}
	if v, _ := back[1].Get("00000002"); v != 6 {
		t.Errorf("the key is at %d after a skip, want 6", v)
	}
}

func TestDecoderRejectsInvalidTries(t *testing.T) {
	for name, damage := range map[string]func(*stored){
		"another seed":          func(s *stored) { s.headers[0].Seed[0]++ },
		"missing node":          func(s *stored) { s.headers[0].Keys++ },
		"keys as requests":      func(s *stored) { s.headers[0].Newer = s.headers[0].Keys },
		"requests without keys": func(s *stored) { s.headers[0] = Header{Newer: 1} },
		"truncated entry":       func(s *stored) { s.nodes[0].Entries = s.nodes[0].Entries[:20] },
		"repeated entry":        func(s *stored) { copy(s.nodes[0].Entries[17:34], s.nodes[0].Entries) },
		"repeated child":        func(s *stored) { s.nodes[4].Children[1] = 1 },
		"small inner node":      func(s *stored) { s.nodes[4].Children = [fanout]uint32{1} },
	} {
		s := encode(withKeys(200))
		damage(&s)
		if _, err := s.decode(); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// TestFirstChangeCopies checks each way to modify a set as the first change of a decoded set, whose nodes
// have no owner.
func TestFirstChangeCopies(t *testing.T) {
	cycling := rules
	cycling.Params.Cycle = true

	for name, change := range map[string]func(*Set){
		"Allocate":               func(s *Set) { _, _ = s.Allocate(rules, []string{"k"}, nil) },
		"AllocateOnce":           func(s *Set) { _, _ = s.AllocateOnce(rules, "k", "new") },
		"Load":                   func(s *Set) { s.Load(rules, "k", 9) },
		"LoadRequest":            func(s *Set) { s.LoadRequest(rules, Request{"k", "new", 9}) },
		"LoadRequest with CYCLE": func(s *Set) { s.LoadRequest(cycling, Request{"k", "new", 9}) },
		"Delete":                 func(s *Set) { s.Delete("k") },
		"Resume":                 func(s *Set) { s.Resume(ascending, 3) },
	} {
		original := &Set{}
		original.LoadRequest(rules, Request{"k", "old", 1})

		decoded, err := encode(original).decode()
		if err != nil {
			t.Fatal(err)
		}

		s := decoded[0]
		before := s.Snapshot()
		change(s)

		if want := encode(original); !reflect.DeepEqual(encode(before), want) || reflect.DeepEqual(encode(s), want) {
			t.Errorf("%s has changed an earlier snapshot, or has not changed the set", name)
		}
	}
}
