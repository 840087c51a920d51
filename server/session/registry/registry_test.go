package registry

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/interrupt"
	"seqd/server/session/locks"
	"seqd/server/sql/budget"
)

var (
	testDatabase = &engine.Database{
		OID:             engine.PostgresDatabase,
		Name:            "postgres",
		ConnectionLimit: 2}
	testRole = &engine.Role{OID: engine.FirstNormalObjectID, Name: "joe"}
)

// fakeBackend is a leader with a fixed lock table.
type fakeBackend struct{ table []engine.LockState }

func (*fakeBackend) Catalog() *engine.Catalog    { return engine.NewStore().Catalog() }
func (*fakeBackend) Leads() bool                 { return true }
func (b *fakeBackend) Locks() []engine.LockState { return b.table }

// fakeMember is a session that only records what the registry does to it.
type fakeMember struct {
	Entry
	ctx           interrupt.Context
	locks         locks.Set
	usage         Usage
	trims, checks atomic.Int32
}

func (m *fakeMember) Context() *interrupt.Context     { return &m.ctx }
func (m *fakeMember) Locks() *locks.Set               { return &m.locks }
func (m *fakeMember) Cancel()                         { m.ctx.Cancel(sqlstate.New(sqlstate.QueryCanceled, "canceled")) }
func (m *fakeMember) Terminate(cause *sqlstate.Error) { m.ctx.Terminate(cause) }
func (m *fakeMember) CheckClient()                    { m.checks.Add(1) }

func (m *fakeMember) Trim() bool {
	m.trims.Add(1)
	return true
}

func (m *fakeMember) ReleaseCatalogs()     {}
func (m *fakeMember) Usage() (Usage, bool) { return m.usage, true }

func (m *fakeMember) Shed(why budget.Shortage, terminate bool) budget.Outcome {
	return m.ctx.Shed(why.Error(), terminate)
}

// run starts a statement.
func (m *fakeMember) run(sql string) {
	m.ctx.Begin()
	m.Begin(sql, time.Time{})
}

// withTwo runs a test in fake time, with a registry that has the sessions 1 and 2.
func withTwo(t *testing.T, test func(t *testing.T, r *Registry, first, second *fakeMember)) {
	synctest.Test(t, func(t *testing.T) {
		r := New()
		backend := new(fakeBackend)
		members := []*fakeMember{{}, {}}
		for i, m := range members {
			must.OK(t, r.Join(&m.Entry, Session{
				Member:      m,
				Backend:     backend,
				PID:         uint32(i + 1),
				Database:    testDatabase,
				Login:       testRole,
				Application: "app",
			}))
			defer m.Leave(Counts{})
		}
		test(t, r, members[0], members[1])
	})
}

func TestConnectionLimit(t *testing.T) {
	withTwo(t, func(t *testing.T, r *Registry, first, _ *fakeMember) {
		m := new(fakeMember)
		third := Session{Member: m, PID: 3, Database: testDatabase, Login: testRole}
		if err := r.Join(&m.Entry, third); sqlstate.CodeOf(err) != sqlstate.TooManyConnections {
			t.Errorf("above the limit: %v", err)
		}
		first.Leave(Counts{})
		must.OK(t, r.Join(&m.Entry, third))
		m.Leave(Counts{})
	})
}

// TestClosedSession checks that the counts and the identity of a session outlive it.
func TestClosedSession(t *testing.T) {
	withTwo(t, func(t *testing.T, r *Registry, first, second *fakeMember) {
		first.Publish(Counts{Statements: 1})
		second.Publish(Counts{Statements: 10, Values: 20, Commits: 30})
		first.Leave(Counts{Statements: 2, Values: 3, Commits: 4})

		statements, values := r.Totals()
		all := r.DatabaseStatistics(testDatabase.OID)
		if statements != 12 || values != 23 || all.Commits != 34 || all.Sessions != 2 {
			t.Errorf("%d statements, %d values, statistics %+v", statements, values, all)
		}
		if got, want := r.Holder(1), (engine.Holder{Role: "joe", Application: "app", Address: "[local]"}); got != want {
			t.Errorf("the holder is %+v, want %+v", got, want)
		}
	})
}

// TestSignal checks that a signal reaches only the session that was found, and not a later one with its process ID.
func TestSignal(t *testing.T) {
	withTwo(t, func(t *testing.T, r *Registry, first, second *fakeMember) {
		second.run("SELECT 1")
		target, err := first.Host(nil).Find(2)
		must.OK(t, err)

		if r.Signal(2, target.Start-1, true) || second.ctx.Pending() != nil {
			t.Error("a signal for an earlier session was delivered")
		}

		ok, _ := target.Signal(false)
		if !ok || second.ctx.Pending() == nil || second.ctx.Terminated() != nil || first.SignaledSelf {
			t.Errorf("after the cancel request: pending %v, terminated by %v",
				second.ctx.Pending(), second.ctx.Terminated())
		}
		if _, err := first.Host(nil).Find(1); err != nil || !first.SignaledSelf {
			t.Errorf("a session has not noticed that it signals itself (%v)", err)
		}
	})
}

// TestActivityShowsLockWait checks that pg_stat_activity takes lock waits from the leader's lock table.
func TestActivityShowsLockWait(t *testing.T) {
	withTwo(t, func(t *testing.T, r *Registry, first, second *fakeMember) {
		first.BeginAndEnd("ALTER ROLE joe PASSWORD 'secret'", 'T', time.Time{})
		second.run("SELECT nextval('s')")
		r.backend.(*fakeBackend).table = []engine.LockState{{
			Owner:    2,
			Sequence: engine.SequenceID{Database: testDatabase.OID, Sequence: 1},
		}}
		rows := r.Activity()
		a := rows[0]
		if a.State != "idle in transaction" || a.Wait != "ClientRead" || strings.Contains(a.Text, "secret") {
			t.Errorf("the idle session is %+v", a)
		}
		if a := rows[1]; a.State != "active" || a.WaitType != "Lock" || a.Wait != "relation" {
			t.Errorf("the waiting session is %+v", a)
		}
	})
}

// TestDatabaseInUse checks that DROP DATABASE waits for the other sessions, but not forever.
func TestDatabaseInUse(t *testing.T) {
	withTwo(t, func(t *testing.T, _ *Registry, first, second *fakeMember) {
		err := first.CheckDatabaseNotInUse(testDatabase.OID, "%s is in use", "postgres")
		if sqlstate.CodeOf(err) != sqlstate.ObjectInUse {
			t.Errorf("with another session: %v", err)
		}

		first.TerminateOthers(testDatabase.OID)
		if first.ctx.Terminated() != nil || second.ctx.Terminated() == nil {
			t.Error("TerminateOthers must terminate only the other session")
		}

		time.AfterFunc(databaseInUseTimeout/2, func() { second.Leave(Counts{}) })
		must.OK(t, first.CheckDatabaseNotInUse(testDatabase.OID, "%s is in use", "postgres"))
	})
}

// TestBackgroundChecks checks that an idle session is trimmed once, and that only a busy one is checked for its client.
func TestBackgroundChecks(t *testing.T) {
	withTwo(t, func(t *testing.T, _ *Registry, idle, busy *fakeMember) {
		busy.run("SELECT pg_sleep(10)")
		time.Sleep(3 * trimAfter)
		if idle.trims.Load() != 1 || idle.checks.Load() != 0 || busy.trims.Load() != 0 || busy.checks.Load() == 0 {
			t.Errorf("idle: %d trims, %d checks; busy: %d trims, %d checks",
				idle.trims.Load(), idle.checks.Load(), busy.trims.Load(), busy.checks.Load())
		}
	})
}

// TestShedSuspect checks that a long statement is canceled before an old transaction is terminated.
func TestShedSuspect(t *testing.T) {
	withTwo(t, func(t *testing.T, r *Registry, computing, pinning *fakeMember) {
		old := r.backend.Catalog()
		computing.usage.Computing = true
		pinning.usage.Catalog = old
		computing.run("SELECT count(*) FROM t, t u")
		pinning.BeginAndEnd("DECLARE c CURSOR FOR TABLE t", 'T', time.Time{})

		expect := func(when string, current *engine.Catalog, want budget.Outcome) {
			t.Helper()
			if got := r.ShedSuspect(budget.Shortage{}, current); got != want {
				t.Errorf("%s: outcome %v, want %v", when, got, want)
			}
		}

		expect("at once", nil, budget.Spared)
		time.Sleep(2 * suspectTransaction)
		expect("with the current catalog", old, budget.Spared)
		expect("the statement", nil, budget.Canceled)
		expect("the transaction", nil, budget.Terminated)

		if computing.ctx.Terminated() != nil || pinning.ctx.Terminated() == nil {
			t.Error("the wrong session was terminated")
		}
	})
}

func TestExportedSnapshot(t *testing.T) {
	withTwo(t, func(t *testing.T, _ *Registry, first, second *fakeMember) {
		contents := new(engine.Contents)
		id := first.ExportSnapshot(nil, contents, 1)
		if _, got, err := second.ImportSnapshot(id); got != contents || err != nil {
			t.Errorf("during the transaction: %p, %v", got, err)
		}

		first.ForgetSnapshots([]string{id})
		if _, _, err := second.ImportSnapshot(id); sqlstate.CodeOf(err) != sqlstate.InvalidParameterValue {
			t.Errorf("after the transaction: %v", err)
		}
	})
}
