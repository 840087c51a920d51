package session_test

import (
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"seqd/engine"
)

// TestTransactionIDsAreStored checks that a commit stores the ID if the client has asked for it, and only then. It also
// checks that the next ID is above one that a node with a faster clock has stored.
func TestTransactionIDsAreStored(t *testing.T) {
	s := startServer(t)
	c := connect(t, s.Addr())
	stored := func() string { return strconv.FormatUint(s.Contents().LastTransaction, 10) }
	c.exec("CREATE TABLE t (id serial); INSERT INTO t DEFAULT VALUES; SELECT pg_current_snapshot()")
	c.exec("SELECT txid_current()")

	if stored() != "0" {
		t.Errorf("ID %s is stored, although no client that changed something has asked for one", stored())
	}

	for _, sql := range []string{
		"SELECT txid_current(); INSERT INTO t DEFAULT VALUES",
		"INSERT INTO t DEFAULT VALUES; SELECT txid_current_if_assigned()",
	} {
		if id := c.exec(sql)[0]; stored() != id {
			t.Errorf("%s returned %s, but %s is stored", sql, id, stored())
		}
	}

	c.exec("BEGIN; INSERT INTO t DEFAULT VALUES")
	db, _ := s.Catalog().Database("postgres")
	_, err := s.probe.Backend.Commit(t.Context(), 0, &engine.Commit{Database: db.OID, TransactionID: 1 << 60})
	if err != nil {
		t.Fatal(err)
	}

	want := strconv.Itoa(1<<60 + 1)
	if got := c.exec("SELECT txid_current(), txid_current(); COMMIT"); !slices.Equal(got, []string{want, want}) {
		t.Errorf("the IDs are %v, want %s", got, want)
	}
}

// TestSnapshotFailsInCluster checks that only the current snapshot is rejected, and only if there are other nodes.
func TestSnapshotFailsInCluster(t *testing.T) {
	for nodes, want := range map[int]string{1: "", 3: "0A000"} {
		s := startServer(t)
		s.Directory.Sessions.Rank = func() (int, int) { return 0, nodes }

		c := logIn(t, s.Pipe())
		c.exec("SELECT txid_status(txid_current()), pg_snapshot_xmin('1:2:'), pg_export_snapshot()")

		for _, function := range []string{"pg_current_snapshot", "txid_current_snapshot"} {
			if got := c.ask(query("SELECT " + function + "()")); string(got.code) != want {
				t.Errorf("%d nodes: %s gives SQLSTATE %q, want %q", nodes, function, got.code, want)
			}
		}
	}
}

func TestOutcomesSurviveAJoin(t *testing.T) {
	s := startServer(t)
	var others atomic.Int64
	s.Directory.Sessions.Rank = func() (int, int) { return 0, 1 + int(others.Load()) }
	c := logIn(t, s.Pipe())
	ids := slices.Concat(c.exec("SELECT txid_current()"), c.exec("SELECT txid_current()"))
	others.Store(2)

	for _, id := range ids {
		if got := c.exec("SELECT txid_status(" + id + ")"); got[0] != "committed" {
			t.Errorf("transaction %s has the status %q", id, got)
		}
	}
}
