package skip

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/raftfsm/logtest"
)

// replicas names the stores n0, n1 and so on.
func replicas(stores ...*engine.Store) (list []Replica) {
	for i, s := range stores {
		list = append(list, Replica{Name: fmt.Sprint("n", i), Store: s})
	}
	return list
}

func TestMergeContinuesAfterEveryReplica(t *testing.T) {
	params := func(increment, low, high int64) sequence.Params {
		return sequence.Params{Type: sequence.BigInt, Start: low, Increment: increment, Min: low, Max: high, Cache: 1}
	}

	up := params(1, 1, 1000)
	tens := params(10, 1, 1000)
	down := params(-2, -1000, -1)
	for _, x := range []struct {
		name         string
		ours, theirs sequence.Params
		last, want   int64
		others       []int64
		listed       bool
	}{
		{"ahead", up, up, 50, 50, []int64{7, 50}, false},
		{"behind both", up, up, 5, 90, []int64{90, 40}, false},
		{"descending", down, down, -5, -91, []int64{-41, -91, -3}, false},
		{"keeps its remainder", tens, up, 3, 93, []int64{99}, false},
		{"beyond the limit", params(1, 1, 60), up, 5, 5, []int64{90}, true},
		{"below the range", params(1, 100, 200), up, 150, 150, []int64{7}, true},
		{"other direction", up, down, 5, 5, []int64{-41, -91, -3}, true},
	} {
		s := newStore(t, x.ours, x.last, []string{"s"})
		var others []*engine.Store
		for _, last := range x.others {
			others = append(others, newStore(t, x.theirs, last, []string{"s"}))
		}

		m := Merge(s, 9, replicas(others...))
		var list strings.Builder
		must.OK(t, m.WriteChecklist(&list))

		if at, _ := s.Position(first); at.State.LastValue != x.want || !at.State.IsCalled || m.complete() == x.listed {
			t.Errorf("%s: position %+v, want %d; %s", x.name, at.State, x.want, m)
		}

		furthest := slices.MaxFunc(x.others, func(a, b int64) int { return cmp.Compare(a*a, b*b) })
		want := fmt.Sprintf("not_merged\ta\tpublic.s\t\t\t%d\nnot_merged\tb\tpublic.s\t\t\t%[1]d\n", furthest)
		if x.listed && list.String() != want {
			t.Errorf("%s: the checklist is %q", x.name, &list)
		}
	}
}

// Replicas that differ can have given the same OIDs to other sequences. That looks like a rename, so it is listed too.
func TestMergeGoesByNames(t *testing.T) {
	s := newStore(t, ascending, 5, []string{"only_here", "both"})
	m := Merge(s, 9, replicas(newStore(t, ascending, 70, []string{"both", "only_there"})))
	here, _ := s.Position(first)

	both, _ := s.Position(engine.SequenceID{Database: first.Database, Sequence: first.Sequence + 1})
	if here.State.LastValue != 5 || both.State.LastValue != 70 || m.complete() ||
		!strings.Contains(m.String(), "a: public.both; a: public.only_there; b: public.both and 3 more\n") {
		t.Errorf("positions %+v and %+v; %s", here.State, both.State, m)
	}
}

// TestMergeListsWhatPositionsHide lets another replica reset or drop a sequence, after it may have returned
// more values.
func TestMergeListsWhatPositionsHide(t *testing.T) {
	setval := func(to int64) *engine.Store {
		s := newStore(t, ascending, 5, []string{"s"})
		s.Apply(5, &engine.SetVal{ID: first, State: sequence.State{LastValue: to, IsCalled: true}})
		return s
	}

	empty, err := engine.NewRestore(first.Sequence).Store()
	must.OK(t, err)

	for name, x := range map[string]struct {
		ours, theirs *engine.Store
		listed       bool
	}{
		"set back there":      {newStore(t, ascending, 5, []string{"s"}), setval(1), true},
		"set forward there":   {newStore(t, ascending, 5, []string{"s"}), setval(9), false},
		"set back here":       {setval(1), newStore(t, ascending, 5, []string{"s"}), false},
		"dropped there":       {newStore(t, ascending, 5, []string{"s"}), newStore(t, ascending, 5, nil), true},
		"not yet known there": {newStore(t, ascending, 5, []string{"s"}), empty, false},
	} {
		if m := Merge(x.ours, 9, replicas(x.theirs)); m.complete() == x.listed {
			t.Errorf("%s: %s", name, m)
		}
	}
}

func TestMergeOfKeys(t *testing.T) {
	withKeys := func(offset uint64, keys ...engine.KeyValue) *engine.Store {
		s := newStore(t, ascending, 5, []string{"s"}, logtest.KeysExtension())
		c := &engine.Commit{
			Database: first.Database,
			KeyRoom:  engine.UnlimitedRoom,
			Keys:     []engine.ChangeKeys{{Sequence: first.Sequence, Load: keys, MinOffset: offset}},
		}
		if err := s.Apply(2, c).Err; err != nil {
			t.Fatal(err)
		}
		return s
	}

	key := func(key string, last int64) engine.KeyValue { return engine.KeyValue{Key: key, Value: last} }
	s := withKeys(0, key("ahead", 9), key("behind", 1))
	other := withKeys(100, key("ahead", 3), key("behind", 4), key("new", 2))
	request := engine.ChangeKeys{
		Sequence: first.Sequence,
		Requests: []counters.Request{{Key: "new", ID: "order 7", Value: 2}},
	}
	other.Apply(3, &engine.Commit{
		Database: first.Database,
		KeyRoom:  engine.UnlimitedRoom,
		Keys:     []engine.ChangeKeys{request},
	})
	m := Merge(s, 9, replicas(other))

	if v, _ := s.Counters(first).Request("new", "order 7"); v != 2 {
		t.Errorf("a retry of the other replica's request gets %d", v)
	}

	for name, want := range map[string]int64{"ahead": 9, "behind": 4, "new": 2} {
		if got, _ := s.Counters(first).Get(name); got != want {
			t.Errorf("key %s is at %d, want %d", name, got, want)
		}
	}

	if offset := s.Counters(first).Offset(); offset != 100 || !m.complete() {
		t.Errorf("the key offset is %d; %s", offset, m)
	}
	if m := Merge(newStore(t, ascending, 5, []string{"s"}), 9, replicas(other)); m.complete() {
		t.Error("keys were merged into a database that lacks their extension")
	}
}

func TestMergeChecksRequestsAsSQLDoes(t *testing.T) {
	// A request is written as its ID and its value, such as "a1".
	withRequests := func(p sequence.Params, requests string) *engine.Store {
		change := engine.ChangeKeys{Sequence: first.Sequence}
		for q := range strings.FieldsSeq(requests) {
			change.Requests = append(change.Requests, counters.Request{Key: "k", ID: q[:1], Value: int64(q[1] - '0')})
		}

		s := newStore(t, p, 5, []string{"s"}, logtest.KeysExtension())
		err := s.Apply(2, &engine.Commit{
			Database: first.Database,
			KeyRoom:  engine.UnlimitedRoom,
			Keys:     []engine.ChangeKeys{change},
		}).Err
		if err != nil {
			t.Fatal(err)
		}

		return s
	}

	for _, x := range []struct {
		name, ours, theirs string
		later, cycle       bool
		want               string
		conflicts          int
	}{
		{"a node that lags", "a1", "a1 b2", false, false, "a1 b2", 0},
		{"one value", "a1 y2", "a1 x2 z3", false, false, "a1 y2 z3", 1},
		{"one value, in a later log", "a1 x2 z3", "a1 y2", true, false, "a1 y2 z3", 1},
		{"one request", "a1 b2 x3", "a1 x2", false, false, "a1 b2 x3", 1},
		{"one request, in a later log", "a1 x2", "a1 b2 x3", true, false, "a1 b2 x3", 1},
		{"swapped", "a1 b2", "b1 a2", true, false, "a2 b1", 2},
		{"a cycle repeats its values", "a1", "b1", false, true, "a1 b1", 0},
	} {
		p := ascending
		p.Cycle = x.cycle
		s := withRequests(p, x.ours)
		other := Replica{Store: withRequests(p, x.theirs), Later: x.later}
		m := Merge(s, 9, []Replica{other, other})

		var got []string
		cursor := s.Counters(first).RequestCursor()
		for q, ok := cursor.Next(); ok; q, ok = cursor.Next() {
			got = append(got, fmt.Sprint(q.ID, q.Value))
		}

		slices.Sort(got)

		var list strings.Builder
		must.OK(t, m.WriteChecklist(&list))

		listed := strings.Count(m.String(), "is left out") == x.conflicts &&
			strings.Count(list.String(), "request_omitted") == x.conflicts
		if strings.Join(got, " ") != x.want || !m.complete() || !listed {
			t.Errorf("%s: got the requests %s, want %s and %d conflicts; %s%s",
				x.name, got, x.want, x.conflicts, m, &list)
		}
	}

	yields := Replica{Store: withRequests(ascending, "b1")}
	wins := Replica{Store: withRequests(ascending, "b1"), Later: true}
	m := Merge(withRequests(ascending, "a1"), 9, []Replica{yields, wins})
	if len(m.conflicts) != 1 || m.conflicts[0].request.ID != "a" {
		t.Errorf("only the request a is left out, but the merge says: %s", m)
	}

	// An earlier release may have stored two requests with one value.
	s := withRequests(ascending, "a1")
	m = Merge(s, 9, replicas(withRequests(ascending, "b2 c2")))
	if !m.complete() || s.Counters(first).Usage().Requests != 2 || len(m.conflicts) != 1 {
		t.Errorf("the merge has %d requests; %s", s.Counters(first).Usage().Requests, m)
	}
}

// complete reports whether the merged state continues after all sequences and keys of the other replicas.
func (m Merged) complete() bool { return len(m.unmerged) == 0 }
