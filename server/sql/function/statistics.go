package function

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	register(map[string]Func{
		"pg_relation_size": func(s Session, _ *Call, a []Value) (Value, error) {
			return sizeOf(s, a[0].OID(), a[1].Text())
		},
		"pg_table_size": func(s Session, _ *Call, a []Value) (Value, error) {
			return tableSize(s, a[0].OID(), false)
		},
		"pg_total_relation_size": func(s Session, _ *Call, a []Value) (Value, error) {
			return tableSize(s, a[0].OID(), true)
		},
		"pg_indexes_size": func(s Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewInt(indexesSize(s, a[0].OID())), nil
		},
		"pg_stat_get_live_tuples": func(s Session, _ *Call, a []Value) (Value, error) {
			defer s.IgnoreReads()()
			return pgtypes.NewInt(int64(s.Rows(engine.OID(a[0].OID())).Len())), nil
		},
		"pg_database_size_oid":    databaseSize,
		"pg_database_size_name":   databaseSize,
		"pg_tablespace_size_oid":  func(s Session, c *Call, a []Value) (Value, error) { return databaseSize(s, c, a) },
		"pg_tablespace_size_name": func(s Session, c *Call, a []Value) (Value, error) { return databaseSize(s, c, a) },

		"pg_trigger_depth": triggerDepth,
		"pg_jit_available": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewBool(false), nil
		},
		"xid_age": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewInt(0), nil
		},
		"mxid_age": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewInt(0), nil
		},
		"pg_xact_commit_timestamp": noText,
		"pg_stat_reset":            nothing,
		"pg_stat_reset_shared":     nothing,
		"pg_stat_force_next_flush": nothing,
		"pg_stat_clear_snapshot": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewText(""), nil
		},
		"row_security_active": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewBool(false), nil
		},
		"row_security_active_name": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewBool(false), nil
		},
		"pg_indexam_progress_phasename": noText,
		"pg_stat_get_db_numbackends":    backendCount,
		"pg_stat_get_backend_pid":       backendPID,
		"pg_stat_get_db_xact_commit": databaseStatistic(
			func(d DatabaseStatistics) int64 { return d.Commits }),
		"pg_stat_get_db_xact_rollback": databaseStatistic(func(d DatabaseStatistics) int64 {
			return d.Rollbacks
		}),
		"pg_stat_get_db_sessions": databaseStatistic(
			func(d DatabaseStatistics) int64 { return d.Sessions }),
		"pg_stat_get_db_deadlocks": databaseStatistic(func(d DatabaseStatistics) int64 {
			return d.Deadlocks
		}),
		"pg_stat_get_bgwriter_stat_reset_time": func(s Session, _ *Call, _ []Value) (Value, error) {
			return timeOf(s.Host().StartTime()), nil
		},
	})

	registerSets(map[string]SetFunc{"pg_stat_get_backend_idset": backendNumbers})
	for _, name := range []string{
		"pg_get_shmem_allocations",
		"pg_get_backend_memory_contexts",
		"pg_config",
		"show_all_file_settings",
		"pg_prepared_xact",
		"pg_get_publication_tables",
		"pg_show_replication_origin_status",
		"pg_get_replication_slots",
	} {
		registerSets(map[string]SetFunc{name: noSet})
	}
}

// nothing implements functions that return void and have nothing to do.
func nothing(Session, *Call, []Value) (Value, error) { return pgtypes.NewText(""), nil }

// statistic implements the counters that seqd does not keep. They are 0 since the start of
// the server, times are NULL, and sets have no rows.
func statistic(fn *builtin.Function) *Implementation {
	zero := Value{}
	if strings.Contains(fn.Source, "_function_") {
		return &Implementation{Set: noSet, Func: noText} // seqd keeps no statistics on functions.
	}

	switch fn.Result {
	case pgtypes.Int8, pgtypes.Int4:
		zero = pgtypes.NewInt(0)
	case pgtypes.Float8:
		zero = pgtypes.NewFloat(0)
	}

	impl := &Implementation{Set: noSet, Func: func(Session, *Call, []Value) (Value, error) { return zero, nil }}
	if out := fn.Out; !fn.Set && len(out) > 1 {
		impl.Func = func(s Session, c *Call, _ []Value) (Value, error) {
			row := make([]Value, len(out))
			for i, o := range out {
				row[i] = countedSince(s, o)
				if o.Type == pgtypes.Int8 || o.Type == pgtypes.Int4 {
					row[i] = pgtypes.NewInt(0)
				}
			}
			return RecordOf(c.Out, row), nil
		}
	}

	return impl
}

// databaseSize counts one page for each sequence, and one for the database itself: no database is
// empty, and monitoring divides by its size.
func databaseSize(s Session, c *Call, a []Value) (Value, error) {
	find := func() (*engine.Database, bool) { return syscat.ListedDatabase(s.Catalog(), engine.OID(a[0].OID())) }
	if c.Fn.Args[0] == pgtypes.Name {
		find = func() (*engine.Database, bool) { return namespace.FindDatabase(s.Catalog(), a[0].Text()) }
	}

	db, ok := find()
	if !ok {
		if strings.HasPrefix(c.Fn.Source, "pg_tablespace") {
			return pgtypes.NewInt(int64(s.Database().SequenceCount()+1) * pageSize), nil
		}
		if c.Fn.Args[0] == pgtypes.Name {
			return Value{}, sqlstate.Errorf(sqlstate.InvalidCatalogName, `database "%s" does not exist`, a[0].Text())
		}
		return Value{}, nil
	}

	return pgtypes.NewInt(int64(db.SequenceCount()+1) * pageSize), nil
}

// backendNumbers returns the numbers from 1 to the number of sessions. backendPID maps such a number to a process ID.
func backendNumbers(s Session, _ *Call, _ []Value) (Set, error) {
	return series([]Value{pgtypes.NewInt(1), pgtypes.NewInt(int64(len(s.Host().Activity())))}, 32)
}

func backendPID(s Session, _ *Call, a []Value) (Value, error) {
	list := s.Host().Activity()
	if n := a[0].Int(); n >= 1 && n <= int64(len(list)) {
		return pgtypes.NewInt(int64(list[n-1].PID)), nil
	}
	return Value{}, nil
}

func backendCount(s Session, _ *Call, a []Value) (Value, error) {
	n := int64(0)
	for _, x := range s.Host().Activity() {
		if uint32(syscat.SessionDatabase(s, x.Database, x.Guest)) == a[0].OID() {
			n++
		}
	}

	return pgtypes.NewInt(n), nil
}
