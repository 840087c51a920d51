package pgstore

import (
	"context"
	"errors"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/raftfsm/archive"
)

const (
	onLock    = "wait_event_type = 'Lock'"
	onStandby = "wait_event = 'SyncRep'"
)

// onInsert makes PostgreSQL run PL/pgSQL statements after an append has checked its conditions.
func (f *fixture) onInsert(body string) {
	f.exec(`CREATE FUNCTION s.hook() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ` + body + `; RETURN NEW; END$$;
		CREATE TRIGGER hook BEFORE INSERT ON s.seqd_archive FOR EACH ROW EXECUTE FUNCTION s.hook()`)
}

// startUntil runs a call in the background, until it has returned or its backend satisfies where.
func (f *fixture) startUntil(where string, call func() error) <-chan error {
	result := start(call)
	for len(result) == 0 && f.holds(backends(0, where)) {
		time.Sleep(2 * time.Millisecond)
	}
	return result
}

// hold runs statements in a transaction that stays open until commit is called.
func (f *fixture) hold(sql string) (commit func()) {
	other := *f
	other.admin = sqltest.Connect(f, f.server.DSN("postgres")).Conn
	other.exec("BEGIN; " + sql)
	return func() { other.exec("COMMIT") }
}

// testDelayed pauses an append, while another store appends a row with the same number and prunes it.
func testDelayed(f *fixture) {
	f.fill(f.store, 1, 1)
	f.onInsert(`IF current_setting('application_name') = 'slow' THEN
		SET LOCAL lock_timeout = 0; PERFORM pg_advisory_xact_lock(1); END IF`)
	slow := f.with("search_path=s&application_name=slow")
	for _, n := range []uint64{1, 3} {
		f.exec("TRUNCATE s.seqd_archive")
		f.fill(f.store, 1, n-1)
		resume := f.hold("SELECT pg_advisory_xact_lock(1)")
		delayed := start(func() error { return f.add(slow, n) })
		f.await("count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'advisory'")

		other := f.startUntil(onLock, func() error {
			err := f.add(f.store, n)
			if err == nil && f.add(f.store, n+1) == nil {
				_ = f.store.Prune(f.ctx, n+1, row(n+1).Link) // It may time out on the lock.
			}
			return err
		})

		resume()
		if a, b := <-delayed, <-other; (a == nil) == (b == nil) {
			f.Fatalf("two appends of row %d returned %v and %v, want one success", n, a, b)
		}
	}
}

// testIsolation checks that the first append sees a row that was committed while it waited for its lock.
func testIsolation(f *fixture) {
	f.fill(f.store, 1, 1)
	for _, level := range []string{"repeatable read", "serializable"} {
		f.exec("TRUNCATE s.seqd_archive; ALTER ROLE app SET default_transaction_isolation = '" + level + "'")
		f.store.Disconnect()
		commit := f.hold("INSERT INTO s.seqd_archive VALUES (5, '0123456789abcdef', now(), '')")
		result := f.startUntil(onLock, func() error { return f.add(f.store, 1) })
		commit()
		<-result
		f.has(f.store, 5)
	}
}

// testConcurrent races several stores for each row, and for the creation of the table.
func testConcurrent(f *fixture) {
	stores := []*client{f.store, f.store, f.with("search_path=s"), f.with("search_path=s")}
	for _, s := range stores {
		must.OK(f, f.tip(s))
	}

	for n := uint64(1); n <= 5; n++ {
		var results []<-chan error
		for _, s := range stores {
			results = append(results, start(func() error { return f.add(s, n) }))
		}

		stored := 0
		for _, result := range results {
			if err := <-result; err == nil {
				stored++
			} else {
				f.conflicts(err)
			}
		}

		if stored != 1 {
			f.Fatalf("%d appends of row %d succeeded", stored, n)
		}
	}

	f.has(f.store, 1, 2, 3, 4, 5)

	for _, s := range stores {
		s.Disconnect()
	}

	f.await(backends(0, "true")) // The race has leaked no connection.
}

func testSynchronousCommit(f *fixture) {
	f.fill(f.store, 1, 1)
	f.onInsert("NEW.data = convert_to(current_setting('synchronous_commit'), 'UTF8'); RAISE INFO 'harmless'")

	for given, want := range map[string]string{
		"off": "on", "local": "on", "remote_write": "on", "remote_apply": "remote_apply",
	} {
		f.exec("DELETE FROM s.seqd_archive")
		f.fill(f.with("search_path=s&options=-csynchronous_commit="+given), 1, 2)
		if !f.holds("every(data = '" + want + "') FROM s.seqd_archive") {
			f.Errorf("synchronous_commit=%s did not become %s", given, want)
		}
	}
}

func testFsync(f *fixture) {
	f.fill(f.store, 1, 1)
	f.configure("fsync", "off")
	defer f.configure("fsync", "on")

	f.fails(f.add(f.store, 2), "fsync=off")
	f.has(f.store, 1)
	f.exec("DROP TABLE s.seqd_archive")
	f.fails(f.add(f.store, 1), "fsync=off")
}

func testUnlogged(f *fixture) {
	f.fill(f.store, 1, 1)
	f.exec("ALTER TABLE s.seqd_archive SET UNLOGGED")
	f.fails(f.add(f.store, 2), "unlogged")
	f.follow(f.allFail(f.store, "unlogged"))
	f.fill(f.store, 2, 2)
}

// testAbsentStandby runs appends that wait for a synchronous standby that never connects.
func testAbsentStandby(f *fixture) {
	f.exec("ALTER ROLE app SET client_min_messages = error")
	f.configure("synchronous_standby_names", "absent")
	defer f.configure("synchronous_standby_names", "")

	n := uint64(0)
	block := func(ctx context.Context, s *client) <-chan error {
		for { // The setting takes effect only after the checkpointer has seen it.
			n++
			result := f.startUntil(onStandby, func() error { return s.Append(ctx, row(n-1).Link, row(n)) })
			if len(result) == 0 {
				return result
			}
			must.OK(f, <-result)
		}
	}

	result := block(f.ctx, f.store)
	f.exec("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE " + onStandby)
	f.fails(<-result, "synchronous replication")

	pooler := bouncer.ForTest(f, f.server.Port, "transaction", 2)
	for _, s := range []*client{f.store, f.open("postgres://app@127.0.0.1:%d/postgres?search_path=s", pooler.Port)} {
		ctx, cancel := context.WithCancel(f.ctx)
		result := block(ctx, s)
		cancel()
		if err := <-result; !errors.Is(err, context.Canceled) {
			f.Fatalf("an abandoned append returned %v", err)
		}
		f.await(backends(0, "state <> 'idle'"))
	}

	must.OK(f, f.store.Prune(f.ctx, n, row(n).Link))
	f.has(f.store, n)
}

func testLocked(f *fixture) {
	f.fill(f.store, 1, 2)
	f.onInsert("ASSERT current_setting('lock_timeout') <> '0'")
	commit := f.hold("SELECT FROM s.seqd_archive WHERE number = 1 FOR UPDATE")
	pruned := f.startUntil(onLock, func() error { return f.store.Prune(f.ctx, 2, row(2).Link) })
	f.fill(f.store, 3, 3)
	commit()
	<-pruned

	f.hold("LOCK s.seqd_archive")
	ctx, cancel := context.WithTimeout(f.ctx, 20*time.Millisecond)
	defer cancel()

	f.fails(f.store.Append(ctx, row(3).Link, row(4)), "did not answer in time")
	f.await(backends(0, "true"))
}

func BenchmarkAppend(b *testing.B) {
	f := newFixture(b, startServer(b, ""))
	f.fill(f.store, 1, 1)
	data := make([]byte, 440)
	for n := uint64(1); b.Loop(); n++ {
		must.OK(b, f.store.Append(b.Context(), row(n).Link, archive.Row{Link: row(n + 1).Link, Data: data}))
	}
}
