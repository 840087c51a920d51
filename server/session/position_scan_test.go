package session_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session"
	"seqd/server/session/values"
)

// scanFollower is a backend that counts what a scan of positions would cost on a follower.
type scanFollower struct {
	session.Backend
	requests, positions, handles atomic.Int64

	numbered   atomic.Bool            // Each last_value is replaced by the number of its request.
	oldLeader  atomic.Bool            // Positions returns nothing.
	afterFetch atomic.Pointer[func()] // Runs once, after a request for several positions.
}

func (*scanFollower) Leads() bool { return false }

func (b *scanFollower) Sequence(id engine.SequenceID) values.Handle {
	b.handles.Add(1)
	if h := b.Backend.Sequence(id); h != nil {
		return grantingHandle{h}
	}
	return nil
}

// grantingHandle pretends to grant turns. A statement stops asking for them once it has a few.
type grantingHandle struct{ values.Handle }

func (h grantingHandle) Turn(ctx context.Context, owner uint64, do engine.TurnAction) (engine.TurnResult, error) {
	r, err := h.Handle.Turn(ctx, owner, do)
	r.Turn = 1
	return r, err
}

func (b *scanFollower) Positions(ctx context.Context, db engine.OID, oids []engine.OID) ([]engine.Position, error) {
	if b.oldLeader.Load() {
		return nil, nil
	}

	ctx.Done() // The session would wait for the reply.
	list, err := b.Backend.Positions(ctx, db, oids)
	request := b.requests.Add(1)
	b.positions.Add(int64(len(list)))

	for i := 0; i < len(list) && b.numbered.Load(); i++ {
		list[i].State = sequence.State{LastValue: request, IsCalled: true}
	}
	if len(list) > 1 {
		if f := b.afterFetch.Swap(nil); f != nil {
			(*f)()
		}
	}

	return list, err
}

// startScan creates the sequences s1 to sN, each of which starts at its number, and has not been used.
func startScan(t *testing.T, n int) (b *scanFollower, c, other *client) {
	b = new(scanFollower)
	server := startWrapped(t, func(inner session.Backend) session.Backend {
		b.Backend = inner
		return b
	})

	c, other = connect(t, server.Addr()), connect(t, server.Addr())
	other.exec(fmt.Sprintf(`DO $$BEGIN FOR i IN 1..%d LOOP
		EXECUTE format('CREATE SEQUENCE s%%s START %%s', i, i); END LOOP; END$$`, n))
	return b, c, other
}

const lastValueOfI = "pg_sequence_last_value(('s' || i)::regclass)"

func TestScanCost(t *testing.T) {
	const n = 2000
	b, c, other := startScan(t, n)
	other.exec("SELECT count(nextval(oid)) FROM pg_class WHERE relkind = 'S'")

	sum := func(from string) string { return "SELECT sum(" + lastValueOfI + " - i) FROM " + from }
	for _, x := range []struct {
		sql                 string
		requests, positions int64 // Upper limits.
	}{
		{"SELECT sum(last_value - start_value) FROM pg_sequences WHERE last_value > 0", 10, n + 10},
		{sum("generate_series(1000, 1019) i"), 4, 100},
		{sum("generate_series(2000, 1, -1) i"), 50, n + 10},
		{sum("(SELECT j * 997 % 2000 + 1 FROM generate_series(1, 2000) j) q(i)"), 50, n + 10},
		{sum("generate_series(1, 2000) i WHERE pg_sleep(0) IS NOT NULL"), n, n},
		{sum("generate_series(1, 2000) i WHERE i % 5 <> 0 OR pg_sleep(0) IS NOT NULL"), n, 64 * n},
	} {
		b.requests.Store(0)
		b.positions.Store(0)
		b.handles.Store(0)

		got := c.exec(x.sql)
		requests, positions, handles := b.requests.Load(), b.positions.Load(), b.handles.Load()
		if got[0] != "0" || requests > x.requests || positions > x.positions || handles > 0 {
			t.Errorf("%s: got %s with %d requests, %d positions, %d handles", x.sql, got, requests, positions, handles)
		}
	}

	b.positions.Store(0)
	c.exec("SELECT count(setval(sequencename::text, last_value)) FROM pg_sequences")
	if positions := b.positions.Load(); positions > 2*n {
		t.Errorf("a setval for each row has fetched %d positions", positions)
	}

	b.oldLeader.Store(true)
	if got := c.exec(sum("generate_series(1, 100) i")); got[0] != "0" {
		t.Errorf("with single reads: got %s", got)
	}
}

func TestScanDiscardsPositions(t *testing.T) {
	b, c, _ := startScan(t, 40)
	c.exec(`CREATE FUNCTION nested() RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM 1; RETURN 1; END';
		CREATE SEQUENCE cached CACHE 100; SELECT nextval('cached'); CREATE TEMP SEQUENCE private`)
	b.numbered.Store(true)

	// wantFresh checks whether the positions before and after row 20 come from different requests.
	wantFresh := func(event string, rows []string, want bool) {
		t.Helper()
		if fresh := rows[19] != rows[20]; fresh != want || rows[18] != rows[19] {
			t.Errorf("%s: the positions come from the requests %v", event, rows)
		}
	}

	const scan = "SELECT " + lastValueOfI + " FROM generate_series(1, 30) i"
	wantFresh("nothing", c.exec(scan), false)
	for _, event := range []string{
		"nextval('s40')", "nextval('cached')", "seqd.nextval_range('s40', 2)", "setval('s40', 500)",
		"setval('private', 5)", "seqd.advance('s40', 600)", "pg_sleep(0)", "pg_advisory_xact_lock(1)", "nested()",
		"(SELECT last_value FROM s21)",
	} {
		wantFresh(event, c.exec(scan+" WHERE CASE i WHEN 21 THEN ("+event+")::text > '' OR i > 0 ELSE true END"), true)
	}

	wantFresh("suspended portal", c.must(messages{
		&pgproto3.Parse{Query: scan}, &pgproto3.Bind{}, &pgproto3.Execute{MaxRows: 20}, &pgproto3.Execute{},
		&pgproto3.Sync{},
	}), true)
	wantFresh("cursor", c.exec("BEGIN; DECLARE c CURSOR FOR "+scan+"; FETCH 20 c; FETCH ALL c; COMMIT"), true)

	c.exec(`CREATE FUNCTION each_row() RETURNS SETOF bigint LANGUAGE plpgsql AS $$BEGIN
		FOR i IN 1..30 LOOP RETURN NEXT ` + lastValueOfI + `; END LOOP; END$$`)
	if rows := c.exec("SELECT each_row()"); len(slices.Compact(rows)) != 30 {
		t.Errorf("the statements of a function share the requests %v", rows)
	}
	if rows := c.exec("SELECT pg_sequence_last_value('s1') FROM generate_series(1, 30)"); rows[20] == rows[29] {
		t.Errorf("a statement that polls a position uses the requests %v", rows)
	}
}

// TestScanShowsOwnPositions checks the positions that only the session knows.
func TestScanShowsOwnPositions(t *testing.T) {
	_, c, _ := startScan(t, 30)
	c.exec(`BEGIN; ALTER SEQUENCE s20 RESTART 500; SELECT nextval('s20'); CREATE SEQUENCE s31; SELECT nextval('s31');
		CREATE TEMP SEQUENCE s32 START 7; SELECT nextval('s32')`)
	got := c.exec("SELECT string_agg(" + lastValueOfI + "::text, ' ') FROM generate_series(1, 32) i")
	if got[0] != "500 1 7" {
		t.Errorf("got %s", got)
	}
}

// TestSetvalComparesFetchedPosition lets another session allocate values between the fetch of a position and its use.
func TestSetvalComparesFetchedPosition(t *testing.T) {
	b, c, other := startScan(t, 30)
	other.exec("SELECT count(nextval(oid)) FROM pg_class WHERE relkind = 'S'")

	moved := make(chan struct{})
	b.afterFetch.Store(new(func() { <-moved }))

	c.start(query("SELECT setval(('s' || i)::regclass, v + 5) FROM (SELECT i, " + lastValueOfI +
		" FROM generate_series(1, 30) i OFFSET 0) q(i, v) WHERE i + 0 * v = 30"))
	eventually(t, "the positions are fetched", func() bool { return b.afterFetch.Load() == nil })
	other.exec("SELECT nextval('s30') FROM generate_series(1, 10)")
	close(moved)

	r := c.finish()
	if next := other.exec("SELECT nextval('s30')")[0]; r.code != "40001" || next != "41" {
		t.Errorf("got %+v, and then the value %s; want 40001 and 41", r, next)
	}
}
