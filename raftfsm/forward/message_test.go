package forward

import (
	"bytes"
	"encoding/hex"
	"math"
	"reflect"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/locktable"
	"seqd/raftfsm/logtest"
)

var someID = engine.SequenceID{Database: 5, Sequence: 16384}

func fullError() *sqlstate.Error {
	return &sqlstate.Error{
		Severity: sqlstate.SeverityFatal,
		Code:     "XX000",
		Message:  "m",
		Detail:   "d",
		Hint:     "h",
		Where:    "w",
		Position: -7,
	}
}

func someRequests() map[byte]request {
	q := request{gateway: math.MaxUint64, applied: 300, owner: math.MaxUint32, id: someID}
	next := q
	entry := q
	oids := q
	next.owners = []uint64{1, 0, math.MaxUint32}
	entry.entry = []byte("entry")
	oids.count = 32
	tagged := q
	tagged.try = true
	tagged.tags = []ownedTag{{
		owner:     7,
		exclusive: true,
		tag:       engine.LockTag{Class: engine.LockName, Database: 5, Number: math.MaxUint64, Schema: 2200, Name: "s"},
	}}
	workers := q
	workers.workers = engine.WorkerRequest{
		Do: engine.WorkerLease,
		ID: engine.WorkerID{
			Pool:   "p",
			Number: -1,
			Token:  math.MaxInt64,
			Millis: 7,
			Holder: engine.Holder{Role: "r", Application: "a", Address: "b"},
		},
	}
	rows := q
	rows.rows = locktable.RowRequest{
		Do:           locktable.RowsReclaim,
		Ticket:       9,
		Top:          8,
		Count:        7,
		ValidThrough: 6,
		Locks: []locktable.RowLock{{
			Tag:    tagged.tags[0].tag,
			Modes:  engine.ForUpdate | engine.Writing,
			Ticket: 8,
			Next:   math.MaxUint32,
		}},
	}
	m := map[byte]request{kindWorkers: workers, kindNext: next, kindSetVal: entry, kindCommit: entry,
		kindBranch: entry, kindDropDB: entry, kindReport: entry, kindOIDs: oids,
		kindLockTag: tagged, kindRenewTags: tagged, kindUnlockTag: tagged, kindLockRows: rows}
	execute := entry
	reclaimed := q
	execute.locks = allocator.Locks{
		Top:       9,
		Tags:      []locktable.LockedTag{{Tag: tagged.tags[0].tag, Exclusive: true}},
		Sequences: []allocator.LockedSequence{{ID: someID, At: engine.Position{Epoch: 3, Serial: 4}, Reclaimed: true}},
	}
	reclaimed.node = "n1"
	m[kindExecute] = execute
	m[kindReclaimed] = reclaimed
	m[kindAllocate] = entry
	m[kindExpect] = entry
	m[kindOfflineLease] = entry
	m[kindOfflineWait] = entry
	m[kindTopUp] = entry
	signal := q
	signal.signal = signalRequest{needsKey: true, key: "key", start: -1, terminate: true, serial: 2, deadline: 3}
	m[kindFindSession] = signal
	m[kindSignal] = signal

	swap := q
	swap.swap = engine.Swap{
		From:  sequence.State{LastValue: math.MinInt64, LogCount: 3, IsCalled: true},
		To:    sequence.State{LastValue: math.MaxInt64},
		Limit: math.MaxUint64,
		Spare: 9,
	}
	m[kindSwap] = swap

	positions := q
	positions.oids = []engine.OID{math.MaxUint32, 1}
	m[kindPositions] = positions

	turn := q
	turn.size = math.MaxUint64
	m[kindEndTurn] = turn
	turn.turn = engine.TurnContinue
	m[kindTurn] = turn

	for kind := range handlers {
		if _, ok := m[kind]; !ok {
			m[kind] = q
		}
	}

	return m
}

// TestRangeRequestBytes checks that a range request has the encoding that earlier releases use.
func TestRangeRequestBytes(t *testing.T) {
	for _, row := range []struct {
		size      uint64
		nearClock bool
		want      string
	}{
		{5, false, "010203040605"},
		{5, true, "010203040685808080808080808001"},
		{math.MaxInt64, false, "0102030406ffffffffffffffff7f"},
		{math.MaxInt64, true, "0102030406ffffffffffffffffff01"},
	} {
		id := engine.SequenceID{Database: 4, Sequence: 6}
		q := request{gateway: 1, applied: 2, owner: 3, id: id, size: row.size, nearClock: row.nearClock}
		encoded := q.encode(kindRange)
		if got := hex.EncodeToString(encoded); got != row.want {
			t.Errorf("%+v: encoded as %s", row, got)
		}

		var decoded request
		if err := decoded.decode(kindRange, encoded); err != nil || !reflect.DeepEqual(decoded, q) {
			t.Errorf("%+v: decoded as %+v, %v", row, decoded, err)
		}
	}
}

func TestRequestRoundTrip(t *testing.T) {
	for kind, q := range someRequests() {
		var got request
		if err := got.decode(kind, q.encode(kind)); err != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("kind %d: %+v, %v", kind, got, err)
		}
	}
}

func TestUnknownActionOrOutcomeIsRejected(t *testing.T) {
	q := request{turn: engine.TurnContinue + 1}
	if err := new(request).decode(kindTurn, q.encode(kindTurn)); err == nil {
		t.Error("an unknown action was decoded")
	}

	for outcome, valid := range map[engine.SwapOutcome]bool{engine.SwapConflict: true, engine.SwapConflict + 1: false} {
		r := reader{b: append(appendBlock(appendState([]byte{byte(outcome)}, calledAt(1)), block(2, 3, 1)), 7)}
		r.swapResult()
		if (r.end() == nil) != valid {
			t.Errorf("outcome %d: %v", outcome, r.end())
		}
	}
}

func someReplies() []reply {
	return []reply{
		{status: statusDone, applied: 7},
		{status: statusNotServing, applied: 1, leader: "10.0.0.1:7000"},
		{status: statusBlocked},
		{status: statusRejected, applied: math.MaxUint64, err: fullError()},
		{status: statusUnknown},
	}
}

func TestReplyRoundTrip(t *testing.T) {
	for _, p := range someReplies() {
		var got reply
		if err := got.decode(p.encode()); err != nil {
			t.Fatal(err)
		}
		got.body = reader{}
		if !reflect.DeepEqual(got, p) {
			t.Errorf("%+v, want %+v", got, p)
		}
	}
}

func block(first, last, increment int64) sequence.Block {
	return sequence.Block{First: first, Last: last, Increment: increment}
}

func someFetches() [][]allocator.Fetch {
	return [][]allocator.Fetch{
		{{Block: block(1, 1, 1), Epoch: 3}, {Block: block(2, 2, 1), Epoch: 3}, {Block: block(3, 3, 1), Epoch: 3}},
		{{Block: block(1, 1, 1), Epoch: 3}, {Block: block(2, 2, 1), Epoch: 4}, {Block: block(1, 1, 1), Epoch: 4}},
		{
			{Block: block(10, -10, -5), Epoch: 1},
			{Block: block(-15, -35, -5), Epoch: 1},
			{Block: block(-40, -45, -5), Epoch: 1},
		},
		{{Block: block(math.MaxInt64-1, math.MaxInt64, 1)}, {Block: block(math.MinInt64, math.MinInt64+1, 1)}},
		{{Block: block(math.MinInt64, math.MaxInt64-1, math.MaxInt64)}},
		{
			{Err: allocator.ErrBlocked},
			{Err: allocator.ErrNotServing},
			{Err: fullError()},
			{Block: block(4, 4, 9), Epoch: 1},
		},
	}
}

func TestFetchesRoundTrip(t *testing.T) {
	for i, list := range someFetches() {
		got := make([]allocator.Fetch, len(list))
		r := reader{b: appendFetches(nil, list)}
		if err := r.fetches(got); err != nil || !reflect.DeepEqual(got, list) {
			t.Errorf("%d: %+v, %v", i, got, err)
		}
	}
}

// TestRunsAreShort checks that any number of consecutive values is encoded as one run.
func TestRunsAreShort(t *testing.T) {
	var list []allocator.Fetch
	for i := range int64(maxBatch) {
		list = append(list, allocator.Fetch{Block: block(1+10*i, 10+10*i, 1), Epoch: 1})
	}

	if b := appendFetches(nil, list); len(b) > 16 {
		t.Errorf("%d bytes", len(b))
	}
}

// TestResultRoundTrip encodes and decodes the results of random commands.
func TestResultRoundTrip(t *testing.T) {
	store := engine.NewStore()
	g := logtest.New(1)
	for index := range uint64(3000) {
		want := store.Apply(index+1, g.Next())
		r := reader{b: appendResult(nil, want)}
		got := r.result()
		if r.end() != nil || len(got.Effects) != len(want.Effects) ||
			(len(want.Effects) > 0 && !reflect.DeepEqual(got.Effects, want.Effects)) {
			t.Fatalf("%+v, want %+v", got, want)
		}
		if (got.Err == nil) != (want.Err == nil) || (want.Err != nil && got.Err.Error() != want.Err.Error()) {
			t.Fatalf("%v, want %v", got.Err, want.Err)
		}
	}
}

// The fuzz targets check that any message that can be decoded survives another round trip unchanged. They compare
// decoded values, because a varint can have several encodings.

func FuzzRequest(f *testing.F) {
	for kind, q := range someRequests() {
		f.Add(kind, q.encode(kind))
	}

	f.Fuzz(func(t *testing.T, kind byte, b []byte) {
		var q, again request
		if q.decode(kind, b) != nil {
			return
		}
		if err := again.decode(kind, q.encode(kind)); err != nil || !reflect.DeepEqual(q, again) {
			t.Errorf("%+v, again %+v, %v", q, again, err)
		}
	})
}

func FuzzReply(f *testing.F) {
	for _, p := range someReplies() {
		f.Add(p.encode())
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		var p, again reply
		if p.decode(b) != nil {
			return
		}
		written := append(p.encode(), p.body.b...)
		err := again.decode(written)
		if err != nil || !reflect.DeepEqual(p.err, again.err) || !bytes.Equal(again.body.b, p.body.b) {
			t.Errorf("%+v, again %+v, %v", p, again, err)
		}
	})
}

func FuzzFetches(f *testing.F) {
	for _, list := range someFetches() {
		f.Add(uint16(len(list)), appendFetches(nil, list))
	}

	f.Fuzz(func(t *testing.T, n uint16, b []byte) {
		list := make([]allocator.Fetch, n)
		again := make([]allocator.Fetch, n)
		r := reader{b: b}
		if r.fetches(list) != nil {
			return
		}

		for _, x := range list {
			if x.Err == nil && (x.Block.Increment == 0 ||
				(x.Block.First > x.Block.Last != (x.Block.Increment < 0) && x.Block.First != x.Block.Last)) {
				t.Fatalf("impossible block %+v", x.Block)
			}
		}

		r = reader{b: appendFetches(nil, list)}
		if err := r.fetches(again); err != nil || !reflect.DeepEqual(list, again) {
			t.Errorf("%+v, again %+v, %v", list, again, err)
		}
	})
}

func FuzzResult(f *testing.F) {
	store := engine.NewStore()
	g := logtest.New(2)
	for index := range uint64(30) {
		f.Add(appendResult(nil, store.Apply(index+1, g.Next())))
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		r := reader{b: b}
		v := r.result()
		if r.end() != nil {
			return
		}

		r = reader{b: appendResult(nil, v)}
		if again := r.result(); r.end() != nil || !reflect.DeepEqual(v, again) {
			t.Errorf("%+v, again %+v", v, again)
		}
	})
}

// FuzzServer checks that no request from another node can crash the leader.
func FuzzServer(f *testing.F) {
	for kind, q := range someRequests() {
		f.Add(kind, q.encode(kind))
	}

	f.Fuzz(func(t *testing.T, kind byte, b []byte) {
		c := newCluster(t, 1, nil)
		c.lead(0)
		ctx, cancel := contextEnded()
		defer cancel()

		answer, err := c.nodes[0].server.Handle(ctx, kind, b)
		if err == nil {
			var p reply
			if err := p.decode(answer); err != nil {
				t.Errorf("answer %x: %v", answer, err)
			}
		}
	})
}
