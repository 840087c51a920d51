package daemon

import (
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/daemon/console"
	"seqd/server/session/registry/waitgraph"
	"seqd/server/sql/query"
)

func startForLocks(t *testing.T) (*sqlServer, *runningServer) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)

	srv, directory, m := startMember(t)
	go func() { _ = srv.Serve(ln) }()
	s := &sqlServer{t: t, addr: ln.Addr().String(), member: m}
	x := &runningServer{directory: directory, access: &access{member: m}}
	return s, x
}

// TestConsoleBlamesOnlyLongHolders has a queue in which sessions wait for over a second to take their turns, and three
// sessions that keep a lock.
func TestConsoleBlamesOnlyLongHolders(t *testing.T) {
	s, x := startForLocks(t)

	var clients sync.WaitGroup
	repeat := func(first, sql string) int32 {
		conn := s.connect("postgres")
		conn.Exec(first)
		clients.Go(func() {
			for conn.TryExec(sql) == nil {
			}
		})
		return int32(conn.PgConn().PID())
	}

	admin := s.connect("postgres")
	defer clients.Wait()
	defer admin.Exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()")

	for range 40 {
		repeat("SELECT", "SELECT pg_advisory_xact_lock(1), pg_sleep(0.05)")
	}

	idle := s.connect("postgres")
	idle.Exec("BEGIN; SELECT pg_advisory_xact_lock(2)")
	want := map[string]int32{
		"advisory lock 1": 0,
		"advisory lock 2": int32(idle.PgConn().PID()),
		"advisory lock 3": repeat("SELECT pg_advisory_lock(3)", "SELECT pg_sleep(600)"),
		"advisory lock 4": repeat("BEGIN; SELECT pg_advisory_xact_lock(4)", "SELECT pg_sleep(0.01)"),
	}
	for _, lock := range []string{"2", "3", "4"} {
		repeat("SELECT", "SELECT pg_advisory_xact_lock("+lock+")")
	}

	// The queue takes time to build up, and on a stalled machine a session can really keep its turn for a second.
	for deadline, right := time.Now().Add(time.Minute), 0; right < 4; {
		time.Sleep(100 * time.Millisecond)
		var d console.Data
		x.addLockWaits(t.Context(), &d)

		roots := map[string]int32{}
		for _, b := range d.Blocks {
			roots[b.Waits[0].For] |= b.Root.PID
		}

		if maps.Equal(roots, want) {
			right++
		} else if right = 0; time.Now().After(deadline) {
			t.Fatalf("the roots are %v, want %v", roots, want)
		}
	}
}

// TestConsoleShowsWaitsThatTimeOut has a session that retries, as a migration does, so it never waits for two seconds.
func TestConsoleShowsWaitsThatTimeOut(t *testing.T) {
	s, x := startForLocks(t)
	holder, waiter := s.connect("postgres"), s.connect("postgres")
	holder.Exec("SELECT pg_advisory_lock(7)")
	waiter.Exec("SET lock_timeout = '1500ms'")

	var retries sync.WaitGroup
	defer retries.Wait()
	defer holder.Exec("SELECT pg_advisory_unlock(7)")
	retries.Go(func() {
		for sqltest.Code(waiter.TryExec("SELECT pg_advisory_lock(7)")) == "55P03" {
		}
	})

	sqltest.Eventually(t, "the wait is shown", func() bool {
		var d console.Data
		x.addLockWaits(t.Context(), &d)
		return len(d.Blocks) == 1
	})
}

func TestShortWaitsAreNotCounted(t *testing.T) {
	now := time.Now()
	waited := func(d time.Duration) query.Lock {
		return query.Lock{Type: "advisory", WaitStart: now.Add(-d).UnixMicro()}
	}
	blocks := describeBlocks([]waitgraph.Group{
		{Waits: []query.Lock{waited(2 * time.Second), waited(time.Second / 2)}},
		{Waits: []query.Lock{waited(time.Second / 2)}},
	}, nil, nil, now)

	if len(blocks) != 1 || blocks[0].Blocked != 1 {
		t.Errorf("got %+v, want one blocked session", blocks)
	}
}
