package forward

import (
	"math"
	"reflect"
	"testing"
	"time"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/offline"
)

// TestOfflineMessages checks that each message survives a round trip, and that a truncated message is rejected.
func TestOfflineMessages(t *testing.T) {
	q := offline.Request{
		Node:    "n1",
		Ticket:  math.MaxUint64,
		Release: true,
		Window:  400 * time.Millisecond,
		Uses:    []offline.Use{{ID: someID, Count: 9, Direct: 2, Owner: math.MaxUint32}},
	}
	a := offline.Reply{Ticket: 5, Granted: true, Index: 7, Rates: []offline.Rate{{ID: someID, PerSecond: 1 << 40}}}
	lag := offline.Lag{Nodes: []string{"n1", "n2"}, Left: 75 * time.Minute}

	asked := []topUp{{id: someID, Target: 1 << 40, Have: 3, Waiting: true}}
	results := []topUp{
		{limit: 4, fetch: allocator.Fetch{Block: block(9, 3, -2), Epoch: 8}},
		{limit: 1},
		{fetch: allocator.Fetch{Err: allocator.ErrBlocked}},
	}
	for _, x := range []struct {
		want    any
		encoded []byte
		decode  func(*reader) any
	}{
		{q, appendLeaseRequest(nil, &q), func(r *reader) any { return r.leaseRequest() }},
		{a, appendLeaseReply(nil, &a), func(r *reader) any { return r.leaseReply() }},
		{lag, appendLag(nil, lag), func(r *reader) any { return r.lag() }},
		{asked, appendTopUps(nil, asked), func(r *reader) any { return r.topUps() }},
		{results, appendTopUpResults(nil, 6, results), func(r *reader) any {
			list := make([]topUp, len(results))
			r.topUpResults(list)
			return list
		}},
	} {
		r := reader{b: x.encoded}
		if got := x.decode(&r); r.end() != nil || !reflect.DeepEqual(got, x.want) {
			t.Errorf("%+v, want %+v", got, x.want)
		}

		for n := range x.encoded {
			r := reader{b: x.encoded[:n]}
			x.decode(&r)
			if r.end() == nil {
				t.Errorf("accepted %d of %d bytes of %+v", n, len(x.encoded), x.want)
			}
		}
	}
}
