package function

import (
	"fmt"
	"net/netip"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// A pg_lsn value is the index of an entry in the Raft log. An entry has the same index on all nodes of a cluster, so
// values from different nodes can be compared.

func init() {
	register(map[string]Func{
		"pg_is_wal_replay_paused":       recoveryState(pgtypes.NewBool(false)),
		"pg_get_wal_replay_pause_state": recoveryState(pgtypes.NewText("not paused")),
		"pg_current_wal_lsn":            logEnd,
		"pg_current_wal_insert_lsn":     logEnd,
		"pg_current_wal_flush_lsn":      logEnd,
		"pg_last_wal_receive_lsn":       inRecoveryOnly(func(l LogStatistics) uint64 { return l.Last }),
		"pg_last_wal_replay_lsn":        inRecoveryOnly(func(l LogStatistics) uint64 { return l.Applied }),
		"pg_last_xact_replay_timestamp": noText,
		"pg_stat_get_wal_receiver":      walReceiver,
		"pg_control_checkpoint":         controlCheckpoint,
		"pg_control_recovery":           controlRecovery,
		"pg_control_init":               controlInit,
	})

	registerSets(map[string]SetFunc{"pg_stat_get_wal_senders": walSenders})
}

func lsn(entry uint64) Value { return pgtypes.NewInt(int64(entry)) }

func logEnd(s Session, _ *Call, _ []Value) (Value, error) { return lsn(s.Host().Log().Last), nil }

// inRecoveryOnly returns a function that is NULL on the leader.
func inRecoveryOnly(position func(LogStatistics) uint64) Func {
	return func(s Session, _ *Call, _ []Value) (Value, error) {
		if in, _ := inRecovery(s, nil, nil); !in.Bool() {
			return Value{}, nil
		}
		return lsn(position(s.Host().Log())), nil
	}
}

// replicaPID returns a placeholder PID for the WAL sender of another node. seqd has no such process. The PID is
// negative, so that it cannot collide with the PID of a session.
func replicaPID(i int) Value { return pgtypes.NewInt(int64(-1 - i)) }

// replicaRows returns the rows of pg_stat_get_activity for other nodes. pg_stat_replication joins them with the rows of
// pg_stat_get_wal_senders.
func replicaRows(s Session) [][]Value {
	var rows [][]Value
	for i, r := range s.Host().Replicas(false) {
		row := activityRow(Activity{
			Application: r.Node,
			Address:     r.Address,
			Port:        r.Port,
			Start:       r.Since,
			State:       "active",
		})
		row[1], row[17] = replicaPID(i), pgtypes.NewText("walsender")
		if _, err := netip.ParseAddr(r.Address); err != nil {
			row[12], row[13] = Value{}, pgtypes.NewText(r.Address)
		}
		rows = append(rows, row)
	}

	return rows
}

// walSenders implements pg_stat_get_wal_senders. A voter is reported as a quorum standby, because it counts toward
// commits.
func walSenders(s Session, c *Call, _ []Value) (Set, error) {
	n := Value{}
	var rows [][]Value
	for i, r := range s.Host().Replicas(true) {
		applied := n
		if r.Applied != 0 {
			applied = lsn(r.Applied)
		}

		priority := pgtypes.NewInt(0)
		sync := "async"
		if r.Voter {
			priority = pgtypes.NewInt(1)
			sync = "quorum"
		}

		stored := lsn(r.Stored)
		rows = append(rows, []Value{
			replicaPID(i), pgtypes.NewText("streaming"), stored, stored, stored, applied, n, n, n,
			priority, pgtypes.NewText(sync), timeOf(r.Heard),
		})
	}

	return table(c, rows)
}

// walReceiver implements pg_stat_get_wal_receiver. It reports the leader's Raft term as the timeline.
func walReceiver(s Session, c *Call, _ []Value) (Value, error) {
	up, ok := s.Host().Upstream()
	if !ok {
		return Value{}, nil
	}

	n := Value{}
	log := s.Host().Log()
	last := lsn(log.Last)
	term := pgtypes.NewInt(int64(log.Term))
	heard := timeOf(up.Heard)
	return RecordOf(c.Out, []Value{
		replicaPID(0), pgtypes.NewText("streaming"), n, n, last, last, term, n, heard, last, heard, n,
		textOrNull(up.Address), portOrNull(up.Address, up.Port), n,
	}), nil
}

// controlCheckpoint implements pg_control_checkpoint. It reports the newest Raft snapshot as the checkpoint, or the
// server's start if there is no snapshot yet. Columns that are specific to PostgreSQL's storage are 0, because the
// programs that read them expect numbers.
func controlCheckpoint(s Session, c *Call, _ []Value) (Value, error) {
	log := s.Host().Log()
	xids := s.Host().Finished(0)
	row := make([]Value, len(c.Out))
	for i := range row {
		row[i] = pgtypes.NewInt(0)
	}

	row[0], row[1], row[2] = lsn(log.Snapshot), lsn(log.Snapshot), pgtypes.NewText(log.File.Name)
	row[3], row[4] = pgtypes.NewInt(int64(log.Term)), pgtypes.NewInt(int64(log.Term))
	row[6] = pgtypes.NewText(fmt.Sprintf("%d:%d", xids.Max>>32, uint32(xids.Max)))
	row[10], row[12] = xidOrNull(xids.Min), xidOrNull(xids.Min)

	at := log.SnapshotTime
	if at == 0 {
		at = s.Host().StartTime()
	}

	row[len(row)-1] = timeOf(at)
	return RecordOf(c.Out, row), nil
}

// controlRecovery implements pg_control_recovery. It returns the values of a server that is not in recovery.
func controlRecovery(_ Session, c *Call, _ []Value) (Value, error) {
	zero := pgtypes.NewInt(0)
	return RecordOf(c.Out, []Value{zero, zero, zero, zero, pgtypes.NewBool(false)}), nil
}

// controlInit implements pg_control_init. It returns the compile-time constants of PostgreSQL 15.
func controlInit(_ Session, c *Call, _ []Value) (Value, error) {
	var row []Value
	for _, n := range []int64{8, pageSize, 131072, 8192, 16 << 20, 64, 32, 1996, 2048} {
		row = append(row, pgtypes.NewInt(n))
	}
	return RecordOf(c.Out, append(row, pgtypes.NewBool(true), pgtypes.NewInt(0))), nil
}

// databaseStatistic returns a counter of pg_stat_database that seqd keeps.
func databaseStatistic(of func(DatabaseStatistics) int64) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		return pgtypes.NewInt(of(s.Host().DatabaseStatistics(engine.OID(a[0].OID())))), nil
	}
}

// countedSince returns the time since which the server has collected statistics.
func countedSince(s Session, o builtin.OutArg) Value {
	if o.Name == "stats_reset" {
		return timeOf(s.Host().StartTime())
	}
	return Value{}
}

// recoveryState returns a function that gives v on a follower, and an error on the leader.
// Replication is never paused, so v is always the same.
func recoveryState(v Value) Func {
	return func(s Session, _ *Call, _ []Value) (Value, error) {
		if in, _ := inRecovery(s, nil, nil); in.Bool() {
			return v, nil
		}
		return Value{}, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "recovery is not in progress").
			WithHint("Recovery control functions can only be executed during recovery.")
	}
}
