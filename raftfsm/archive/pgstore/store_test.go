package pgstore

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/raftfsm/archive"
)

func TestPostgres(t *testing.T)   { runCases(t, "") }
func TestPostgres18(t *testing.T) { runCases(t, pgserver.Require18(t)) }

// runCases runs the cases one after another on one server.
func runCases(t *testing.T, bin string) {
	t.Parallel()

	s := startServer(t, bin)
	for _, c := range []struct {
		name string
		run  func(*fixture)
	}{
		{"chain", testChain},
		{"contents", testContents},
		{"delayed", testDelayed},
		{"isolation", testIsolation},
		{"concurrent", testConcurrent},
		{"synchronousCommit", testSynchronousCommit},
		{"fsync", testFsync},
		{"unlogged", testUnlogged},
		{"absentStandby", testAbsentStandby},
		{"locked", testLocked},
		{"invisible", testInvisible},
		{"unrelated", testUnrelated},
		{"privileges", testPrivileges},
		{"searchPath", testSearchPath},
		{"plans", testPlans},
		{"longRead", testLongRead},
		{"hosts", testHosts},
		{"reconnect", testReconnect},
		{"passwords", testPasswords},
		{"pooler", testPooler},
		{"warnings", testWarnings},
		{"publications", testPublications},
		{"origin", testOrigin},
		{"failover", testFailover},
		{"rejected", testRejected},
		{"movedHost", testMovedHost},
		{"movedBehindPooler", testMovedBehindPooler},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(newFixture(t, s)) })
	}
}

func testChain(f *fixture) {
	s := f.store
	f.has(s)
	f.conflicts(f.add(s, 2))
	must.OK(f, s.Prune(f.ctx, 2, row(2).Link))

	if f.holds("to_regclass('s.seqd_archive') IS NOT NULL") {
		f.Fatal("the table exists before the first row")
	}

	f.fill(s, 1, 4)
	foreign := archive.Link{Number: 4, Checksum: [16]byte{99}}
	f.conflicts(s.Append(f.ctx, foreign, row(5)))

	if s.Append(f.ctx, row(4).Link, row(6)) == nil {
		f.Fatal("an append skipped a number")
	}

	must.OK(f, s.Prune(f.ctx, 3, foreign))
	must.OK(f, s.Prune(f.ctx, 3, row(5).Link))
	f.has(s, 1, 2, 3, 4)
	must.OK(f, s.Prune(f.ctx, 3, row(4).Link))

	for _, n := range []uint64{1, 2, 3, 4, 6} {
		f.conflicts(f.add(s, n))
	}

	f.has(s, 3, 4)

	f.exec("DELETE FROM s.seqd_archive WHERE number = 4") // As after an asynchronous failover.
	f.conflicts(f.add(s, 5))
	f.exec("VACUUM FULL s.seqd_archive")
	f.fill(s, 4, 5)

	for _, empty := range []string{"TRUNCATE", "DROP TABLE"} {
		f.exec(empty + " s.seqd_archive")
		f.conflicts(f.add(s, 2))
		f.fill(s, 1, 1)
		f.exec(empty + " s.seqd_archive")
		f.fill(s, 1, 1)
		f.has(s, 1)
	}
}

func testContents(f *fixture) {
	s := f.store
	f.fill(s, 1, 3)
	large := archive.Row{Link: row(4).Link, Data: bytes.Repeat([]byte{7}, 1<<20)}
	must.OK(f, s.Append(f.ctx, row(3).Link, large))
	must.OK(f, s.Append(f.ctx, large.Link, archive.Row{Link: row(5).Link}))
	f.fill(s, 6, 6)
	var got []archive.Row

	must.OK(f, s.Read(f.ctx, 2, 4, func(r archive.Row) error {
		got = append(got, r)
		return nil
	}))

	if !reflect.DeepEqual(got, []archive.Row{row(2), row(3), large}) {
		f.Error("Read returned other rows than were appended")
	}
	if n, err := s.Count(f.ctx, 2, 4); n != 3 || err != nil {
		f.Errorf("Count = %d, %v", n, err)
	}
	if f.holds("pg_column_size(data) < length(data) FROM s.seqd_archive WHERE number = 4") {
		f.Error("the data is compressed")
	}

	stop := errors.New("stop")
	if err := s.Read(f.ctx, 1, 6, func(archive.Row) error { return stop }); err != stop {
		f.Errorf("Read = %v, want the callback's error", err)
	}

	f.exec("UPDATE s.seqd_archive SET written = written - interval '48 hours'")
	tip, age, err := s.Tip(f.ctx)
	if err != nil || !reflect.DeepEqual(tip, row(6)) || age.Round(time.Hour) != 48*time.Hour {
		f.Errorf("Tip = %v, %v, %v", tip, age, err)
	}

	for _, damage := range []string{"number = number - 6", "number = number + 100, checksum = checksum || checksum"} {
		f.exec("UPDATE s.seqd_archive SET " + damage)
		if f.tip(s) == nil {
			f.Errorf("Tip succeeded after SET %s", damage)
		}
	}
}
