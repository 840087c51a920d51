package locktable

import (
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// emptyLog is a Log without any rows.
type emptyLog struct{}

func (emptyLog) Applied() uint64            { return 5 }
func (emptyLog) Contents() *engine.Contents { return &engine.Contents{} }

var someTable = engine.TableTag(engine.PostgresDatabase, 16400)

func someRow(id uint64) engine.LockTag {
	return engine.LockTag{Class: engine.LockRow, Database: engine.PostgresDatabase, Schema: 16400, Number: id}
}

// transaction requests locks in the same way as a node does for one of its sessions.
type transaction struct {
	t           *testing.T
	l           *leader
	owner       uint64
	ticket, top uint64
}

const someLease = 8 * time.Second

func transactions(t *testing.T, play func(x, y, z *transaction)) {
	synctest.Test(t, func(t *testing.T) {
		l := startedLeader()
		defer l.stop()

		play(&transaction{t: t, l: l, owner: 1}, &transaction{t: t, l: l, owner: 2}, &transaction{t: t, l: l, owner: 3})
		time.Sleep(4 * someLease)

		l.mu.Lock()
		defer l.mu.Unlock()

		if len(l.tagged)+len(l.txs)+len(l.owned)+len(l.waits) > 0 {
			t.Errorf("lock state was leaked: %v, %v, %v, %v", l.tagged, l.txs, l.owned, l.waits)
		}
	})
}

func (x *transaction) ask(do RowAction, tag engine.LockTag, modes engine.LockModes) (RowAnswer, error) {
	x.ticket++
	r, err := x.l.LockRows(x.t.Context(), emptyLog{}, x.owner,
		RowRequest{
			Do:     do,
			Ticket: x.ticket,
			Top:    x.top,
			Count:  10,
			Lease:  someLease,
			Locks:  []RowLock{{Tag: tag, Modes: modes, Ticket: x.top}},
		})
	if r.Got {
		x.top = x.ticket
	}

	return r, err
}

func (x *transaction) gets(tag engine.LockTag, modes engine.LockModes, want bool) RowAnswer {
	x.t.Helper()
	r, err := x.ask(RowsTry, tag, modes)
	if err != nil || r.Lost || r.Got != want {
		x.t.Fatalf("%d asks for %v: %+v, %v", x.owner, modes, r, err)
	}
	return r
}

func (x *transaction) awaits(tag engine.LockTag, modes engine.LockModes) (done *bool, err *error) {
	return later(func() error {
		_, err := x.ask(RowsLock, tag, modes)
		return err
	})
}

func (x *transaction) pin() func(uint64) {
	unpin, err := x.l.Pin(Held{Owner: x.owner, Top: x.top}, &engine.Commit{
		Database: someTable.Database,
		Ticket:   x.top,
		Rows:     []engine.ChangeRows{{Table: 16400, Touch: true}},
	})
	if err != nil && err != ErrLocksLost {
		x.t.Fatal(err)
	}
	return unpin
}

func TestLocksAreHeldDuringCommit(t *testing.T) {
	transactions(t, func(x, y, _ *transaction) {
		x.gets(someRow(1), engine.ForUpdate, true)
		unpin := x.pin()
		x.top = 0
		_, _ = x.ask(RowsRelease, engine.LockTag{}, 0)
		time.Sleep(2 * someLease)
		y.gets(someRow(1), engine.ForKeyShare, false)
		unpin(77)

		if r := y.gets(someRow(1), engine.ForKeyShare, true); r.MustApply != 77 {
			x.t.Errorf("the next holder must apply entry %d, want 77", r.MustApply)
		}
	})
}

func TestLostLocksCommitNothing(t *testing.T) {
	transactions(t, func(x, y, z *transaction) {
		x.gets(someTable, engine.RowExclusive, true)
		if z.pin() != nil {
			x.t.Error("Pin accepted a commit without locks while another transaction holds one")
		}

		time.Sleep(2 * someLease)
		y.gets(someTable, engine.Exclusive, true)
		if r, _ := x.ask(RowsReclaim, someTable, engine.RowExclusive); !r.Lost || x.pin() != nil {
			x.t.Error("a lock was reclaimed while another transaction held it")
		}

		time.Sleep(2 * someLease)
		if r, _ := x.ask(RowsReclaim, someTable, engine.RowExclusive); !r.Lost {
			x.t.Error("a lock was reclaimed after another transaction had held it")
		}
	})
}

func TestLostAnswersAndLateRequests(t *testing.T) {
	transactions(t, func(x, y, _ *transaction) {
		x.gets(someRow(1), engine.ForUpdate, true)
		late := *x
		x.gets(someRow(2), engine.ForUpdate, true)
		x.top = late.top // Simulate a lost reply.
		x.gets(someRow(3), engine.ForUpdate, true)
		y.gets(someRow(2), engine.ForUpdate, true)
		_, _ = late.ask(RowsRelease, engine.LockTag{}, 0)
		_, _ = late.ask(RowsTry, someRow(4), engine.ForUpdate)
		y.gets(someRow(3), engine.ForUpdate, false)
		y.gets(someRow(4), engine.ForUpdate, true)
	})
}

func TestRowLockDeadlock(t *testing.T) {
	transactions(t, func(x, y, _ *transaction) {
		x.gets(someRow(1), engine.ForShare, true)
		y.gets(someRow(1), engine.ForShare, true)
		x.awaits(someRow(1), engine.ForUpdate)
		_, err := y.ask(RowsLock, someRow(1), engine.ForUpdate)
		wantCode(x.t, err, sqlstate.DeadlockDetected, "deadlock detected")
	})
}

// TestCycleThroughAQueue checks that a request that is blocked only by its place in a table's queue is granted out
// of order, instead of causing a deadlock error.
func TestCycleThroughAQueue(t *testing.T) {
	transactions(t, func(x, y, ddl *transaction) {
		x.gets(someTable, engine.RowExclusive, true)
		y.gets(someRow(1), engine.ForUpdate, true)
		ddl.awaits(someTable, engine.AccessExclusive)
		y.gets(someTable, engine.RowExclusive, false)
		passed, err := y.awaits(someTable, engine.RowExclusive)

		done, failed := x.awaits(someRow(1), engine.ForUpdate)
		if *done || !*passed || *err != nil {
			x.t.Fatalf("done %v, passed %v, %v", *done, *passed, *err)
		}

		y.top = 0
		_, _ = y.ask(RowsRelease, someTable, 0)
		synctest.Wait()

		if !*done || *failed != nil {
			x.t.Errorf("done %v, %v", *done, *failed)
		}
	})
}

// TestSeveralLocksAtOnce checks that RowsTryAll stops at the first unavailable lock, and that a release can spare one.
func TestSeveralLocksAtOnce(t *testing.T) {
	transactions(t, func(x, y, z *transaction) {
		var locks []RowLock
		for i := range uint64(4) {
			tag := engine.SequenceTag(someTable.Database, engine.OID(16401+i))
			locks = append(locks, RowLock{Tag: tag, Modes: engine.RowExclusive, Ticket: i + 1})
		}

		y.gets(locks[2].Tag, engine.ShareRowExclusive, true)
		ask := func(q RowRequest) RowAnswer {
			q.Lease = someLease
			r, err := x.l.LockRows(t.Context(), emptyLog{}, x.owner, q)
			if err != nil || r.Lost {
				x.t.Fatalf("%+v, %v", r, err)
			}
			return r
		}

		if r := ask(RowRequest{Do: RowsTryAll, Ticket: 4, Locks: locks}); r.Count != 2 || r.MustApply != 5 {
			x.t.Fatalf("got %+v, want two locks, and the leader's index 5", r)
		}
		z.gets(locks[0].Tag, engine.ShareRowExclusive, false)
		z.gets(locks[3].Tag, engine.ShareRowExclusive, true)

		for _, ticket := range []uint64{5, 6} { // The second request is a retry.
			ask(RowRequest{Do: RowsRelease, Ticket: ticket, Locks: locks[1:2]})
		}
		z.gets(locks[0].Tag, engine.ShareRowExclusive, true)
		z.gets(locks[1].Tag, engine.ShareRowExclusive, false)
		ask(RowRequest{Do: RowsRenew, Top: locks[1].Ticket})
	})
}
