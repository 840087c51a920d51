package function

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// locks implements pg_lock_status, in the order of its columns.
func locks(s Session, c *Call, _ []Value) (Set, error) {
	var rows [][]Value
	n := Value{}
	for _, l := range s.Host().Locks() {
		row := []Value{
			pgtypes.NewText(l.Type), oidOrNull(l.Database), oidOrNull(l.Relation), n, n, textOrNull(l.VirtualID),
			xidOrNull(l.TransactionID), n, n, n, pgtypes.NewText(l.Owner),
			pgtypes.NewInt(int64(l.PID)), pgtypes.NewText(l.Mode),
			pgtypes.NewBool(l.Granted), pgtypes.NewBool(l.Type == "virtualxid"), timeOf(l.WaitStart),
		}
		if l.Type == "advisory" {
			row[1] = pgtypes.NewInt(int64(l.Database))
			row[7], row[8], row[9] = pgtypes.NewInt(int64(l.Class)), pgtypes.NewInt(int64(l.Object)),
				pgtypes.NewInt(int64(l.Sub))
		}

		rows = append(rows, row)
		if l.Type == "virtualxid" && l.PID == s.BackendPID() {
			rows = append(rows, readersLock(s, l))
		}
	}

	return table(c, rows)
}

// pgLocks is the OID of the view pg_locks.
const pgLocks = 12073

// readersLock returns the row for the lock that, in PostgreSQL, every reader of pg_locks holds on pg_locks itself.
// Monitoring tools treat an empty list of locks as a failure.
func readersLock(s Session, own Lock) []Value {
	n := Value{}
	return []Value{pgtypes.NewText("relation"), oidOrNull(s.Database().OID), oidOrNull(pgLocks), n, n, n, n, n, n, n,
		pgtypes.NewText(own.Owner), pgtypes.NewInt(int64(own.PID)), pgtypes.NewText("AccessShareLock"),
		pgtypes.NewBool(true), pgtypes.NewBool(true), n}
}

// xidOrNull returns the lower 32 bits of a transaction ID as an xid.
func xidOrNull(id uint64) Value {
	if id == 0 {
		return Value{}
	}
	return pgtypes.NewInt(int64(uint32(id)))
}

// blockingPIDs implements pg_blocking_pids.
func blockingPIDs(s Session, _ *Call, a []Value) (Value, error) {
	var pids []Value
	for _, pid := range blockers(s, int32(a[0].Int())) {
		pids = append(pids, pgtypes.NewInt(int64(pid)))
	}
	return pgtypes.List(pgtypes.Int4, pids), nil
}

// sessionIsBlocked implements pg_isolation_test_session_is_blocked. It reports whether a process is waiting for any of
// the given processes.
func sessionIsBlocked(s Session, _ *Call, a []Value) (Value, error) {
	pids := blockers(s, int32(a[0].Int()))
	return pgtypes.NewBool(slices.ContainsFunc(a[1].Array().Elems, func(v Value) bool {
		return !v.IsNull() && slices.Contains(pids, int32(v.Int()))
	})), nil
}

// blockers returns the PIDs that block pid: holders of a conflicting lock, and earlier waiters for it.
func blockers(s Session, pid int32) (pids []int32) {
	list := s.Host().Locks()
	seen := map[int32]bool{pid: true}
	for _, w := range list {
		if w.PID != pid || w.Granted {
			continue
		}
		if w.Blockers != nil {
			return w.Blockers
		}

		for _, l := range list {
			if !seen[l.PID] && l.Stops(w) {
				seen[l.PID] = true
				pids = append(pids, l.PID)
			}
		}
	}

	return pids
}

// Stops reports whether l blocks the waiting lock w.
func (l Lock) Stops(w Lock) bool {
	same := l.Type == w.Type && l.Database == w.Database && l.Relation == w.Relation &&
		l.TransactionID == w.TransactionID && l.Class == w.Class && l.Object == w.Object && l.Sub == w.Sub
	return same && (l.Granted || l.WaitStart < w.WaitStart) &&
		engine.LockModeNamed(w.Mode).Conflicts()&engine.LockModeNamed(l.Mode) != 0
}
