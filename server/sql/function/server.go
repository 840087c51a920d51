package function

import (
	"strconv"
	"time"

	"github.com/cockroachdb/apd/v3"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	register(map[string]Func{
		"pg_cancel_backend":    cancelBackend,
		"pg_terminate_backend": terminateBackend,
		"pg_postmaster_start_time": func(s Session, _ *Call, _ []Value) (Value, error) {
			return timeOf(s.Host().StartTime()), nil
		},
		"pg_conf_load_time": func(s Session, _ *Call, _ []Value) (Value, error) {
			return timeOf(s.Host().StartTime()), nil
		},
		"pg_stat_get_wal": logStatistics,
		"pg_export_snapshot": func(s Session, _ *Call, _ []Value) (Value, error) {
			id, err := s.ExportSnapshot()
			return pgtypes.NewText(id), err
		},
		"pg_control_system": controlSystem,
		"inet_client_addr": func(s Session, _ *Call, _ []Value) (Value, error) {
			return textOrNull(ownActivity(s).Address), nil
		},
		"inet_client_port": func(s Session, _ *Call, _ []Value) (Value, error) {
			a := ownActivity(s)
			return portOrNull(a.Address, a.Port), nil
		},
		"inet_server_addr": func(s Session, _ *Call, _ []Value) (Value, error) {
			address, _ := s.ServerAddress()
			return textOrNull(address), nil
		},
		"inet_server_port": func(s Session, _ *Call, _ []Value) (Value, error) {
			return portOrNull(s.ServerAddress()), nil
		},
		"pg_blocking_pids":                     blockingPIDs,
		"pg_isolation_test_session_is_blocked": sessionIsBlocked,
		"pg_safe_snapshot_blocking_pids": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.List(pgtypes.Int4, nil), nil
		},
	})

	registerSets(map[string]SetFunc{
		"show_all_settings":      allSettings,
		"pg_hba_file_rules":      hbaFileRules,
		"pg_ident_file_mappings": identFileMappings,
		"pg_stat_get_activity":   activity,
		"pg_lock_status":         locks,
		"pg_prepared_statement":  preparedStatements,
		"pg_cursor":              cursors,
	})
}

// timeOf converts a time from the Host to a timestamptz. It returns NULL if the time is not set.
func timeOf(us int64) Value {
	if us == 0 {
		return Value{}
	}
	return pgtypes.FromUnixMicros(us)
}

func textOrNull(s string) Value {
	if s == "" {
		return Value{}
	}
	return pgtypes.NewText(s)
}

// portOrNull returns the port, or NULL for a Unix socket connection.
func portOrNull(address string, port int32) Value {
	if address == "" {
		return Value{}
	}
	return pgtypes.NewInt(int64(port))
}

// These are PG_CONTROL_VERSION and CATALOG_VERSION_NO of PostgreSQL 15.
const (
	controlVersion = 1300
	catalogVersion = 202209061
)

// controlSystem implements pg_control_system. The system identifier distinguishes one cluster from another.
func controlSystem(s Session, c *Call, _ []Value) (Value, error) {
	h := s.Host()
	return RecordOf(c.Out, []Value{
		pgtypes.NewInt(controlVersion),
		pgtypes.NewInt(catalogVersion),
		pgtypes.NewInt(h.SystemIdentifier()),
		timeOf(h.StartTime()),
	}), nil
}

// numericOrNull returns a number of any length, or NULL if there is none.
func numericOrNull(digits string) Value {
	d, _, err := apd.NewFromString(digits)
	if err != nil {
		return Value{}
	}
	return pgtypes.NewNumeric(d)
}

func oidOrNull(oid engine.OID) Value {
	if oid == 0 {
		return Value{}
	}
	return pgtypes.NewInt(int64(oid))
}

func ownActivity(s Session) Activity {
	for _, a := range s.Host().Activity() {
		if a.PID == s.BackendPID() {
			return a
		}
	}
	return Activity{}
}

// signal cancels the statement of a session on any node, or terminates the session. It returns the session, or nil if
// there is none.
func signal(s Session, pid int32, terminate bool) (*Target, error) {
	t, err := s.Host().Find(pid)
	if err != nil {
		return nil, err
	}

	if t != nil {
		if err := maySignal(s, t, terminate); err != nil {
			return nil, err
		}
		if sent, err := t.Signal(terminate); sent || err != nil {
			return t, err
		}
	}

	s.Notice(sqlstate.Warningf(sqlstate.Warning, "PID %d is not a PostgreSQL backend process", pid))
	return nil, nil
}

// cancelBackend implements pg_cancel_backend.
func cancelBackend(s Session, _ *Call, args []Value) (Value, error) {
	t, err := signal(s, int32(args[0].Int()), false)
	return pgtypes.NewBool(t != nil), err
}

// terminateBackend implements pg_terminate_backend. If the timeout is positive, it waits up to that many milliseconds
// for the session to close.
func terminateBackend(s Session, _ *Call, args []Value) (Value, error) {
	pid := int32(args[0].Int())
	timeout := args[1].Int()
	if timeout < 0 {
		return Value{}, sqlstate.New(sqlstate.NumericValueOutOfRange, `"timeout" must not be negative`)
	}

	t, err := signal(s, pid, true)
	if err != nil || t == nil || timeout == 0 {
		return pgtypes.NewBool(t != nil), err
	}

	const longestPause = 100 // In milliseconds, as in PostgreSQL.
	began := time.Now()
	for left, pause := timeout, int64(1); left > 0; left, pause = timeout-time.Since(began).Milliseconds(),
		min(2*pause, longestPause) {
		if err := s.Sleep(float64(min(pause, left)) / 1000); err != nil {
			return Value{}, err
		}

		switch now, err := s.Host().Find(pid); {
		case sqlstate.CodeOf(err) == sqlstate.CannotConnectNow:
			return Value{}, sqlstate.Errorf(sqlstate.StatementCompletionUnknown,
				"could not confirm that the backend with PID %d has terminated", pid).
				WithDetail("The signal was delivered, but then the server %s.", sqlstate.From(err).Message).
				WithHint("Check the node with \"seqd cluster status\".")
		case err != nil:
			return Value{}, err
		case now == nil || now.Start != t.Start:
			return pgtypes.NewBool(true), nil
		}
	}

	unit := "milliseconds"
	if timeout == 1 {
		unit = "millisecond"
	}

	s.Notice(sqlstate.Warningf(sqlstate.Warning, "backend with PID %d did not terminate within %d %s",
		pid, timeout, unit))
	return pgtypes.NewBool(false), nil
}

// maySignal checks that the current role has the privileges of the target session's role or of pg_signal_backend. Only
// a superuser can signal a superuser's session.
func maySignal(s Session, t *Target, terminate bool) error {
	superuser := "cancel superuser query"
	member := "query is being canceled"
	if terminate {
		superuser = "terminate superuser process"
		member = "process is being terminated"
	}

	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	switch mine := CurrentRole(s); {
	case (t.Superuser || access.Superuser(t.Role)) && !access.Superuser(mine):
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "must be a superuser to %s", superuser)
	case !access.Inherits(mine, t.Role) && !access.Inherits(mine, engine.PgSignalBackend):
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
			"must be a member of the role whose %s or member of pg_signal_backend", member)
	}

	return nil
}

// table returns the given rows as the result of a set-returning function.
func table(c *Call, rows [][]Value) (Set, error) {
	at := 0
	return func() (Value, bool, error) {
		if at == len(rows) {
			return Value{}, false, nil
		}
		at++
		return RecordOf(c.Out, rows[at-1]), true, nil
	}, nil
}

func hbaFileRules(s Session, c *Call, _ []Value) (Set, error) {
	rows, err := s.HBAFileRules()
	if err != nil {
		return nil, err
	}
	return table(c, rows)
}

func identFileMappings(s Session, c *Call, _ []Value) (Set, error) {
	rows, err := s.IdentFileMappings()
	if err != nil {
		return nil, err
	}
	return table(c, rows)
}

func allSettings(s Session, c *Call, _ []Value) (Set, error) {
	return table(c, s.AllSettings())
}

// activity implements pg_stat_get_activity(pid). A NULL pid selects all sessions.
func activity(s Session, c *Call, args []Value) (Set, error) {
	list, err := s.Host().ClusterActivity()
	if err != nil {
		return nil, err
	}

	var rows [][]Value
	for _, a := range list {
		if args[0].IsNull() || int32(args[0].Int()) == a.PID {
			a.Database = syscat.SessionDatabase(s, a.Database, a.Guest)
			row := activityRow(a)
			if !sees(s, a.Role) {
				hide(row)
			}
			rows = append(rows, row)
		}
	}

	if args[0].IsNull() {
		rows = append(rows, replicaRows(s)...)
	}

	return table(c, rows)
}

// sees reports whether the current role has permission to see the activity of a role's sessions.
func sees(s Session, role engine.OID) bool {
	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	return access.Inherits(CurrentRole(s), role) || access.Inherits(CurrentRole(s), engine.PgReadAllStats)
}

// hide clears the columns of a pg_stat_activity row that require the privileges of the session's role: its
// statement, state, times and client.
func hide(row []Value) {
	for i := range row {
		switch {
		case i == 5:
			row[i] = pgtypes.NewText("<insufficient privilege>")
		case i == 4, i >= 6 && i <= 14, i >= 17:
			row[i] = Value{}
		}
	}
}

// activityRow returns the columns of pg_stat_get_activity.
func activityRow(a Activity) []Value {
	n := Value{}
	state := textOrNull(a.State)
	port := pgtypes.NewInt(int64(a.Port))
	if a.Address == "" {
		port = pgtypes.NewInt(-1)
	}

	row := []Value{
		oidOrNull(a.Database), pgtypes.NewInt(int64(a.PID)), oidOrNull(a.Role), pgtypes.NewText(a.Application), state,
		pgtypes.NewText(a.Text), textOrNull(a.WaitType), textOrNull(a.Wait), timeOf(a.Transaction), timeOf(a.Query),
		timeOf(a.Start), timeOf(a.Change), textOrNull(a.Address), n, port, xidOrNull(a.TransactionID),
		n, pgtypes.NewText("client backend"),
	}

	tls := []Value{pgtypes.NewBool(false), n, n, n, n, n, n}
	if t := a.TLS; t != nil {
		tls = []Value{
			pgtypes.NewBool(true),
			pgtypes.NewText(t.Version),
			pgtypes.NewText(t.Cipher),
			pgtypes.NewInt(int64(t.Bits)),
			textOrNull(t.ClientDN),
			numericOrNull(t.Serial),
			textOrNull(t.Issuer),
		}
	}

	row = append(row, tls...)

	// gss_auth, gss_princ, gss_enc, leader_pid, query_id
	return append(row, pgtypes.NewBool(false), n, pgtypes.NewBool(false), n, n)
}

func preparedStatements(s Session, c *Call, _ []Value) (Set, error) {
	var rows [][]Value
	for _, p := range s.PreparedStatements() {
		var types []Value
		for _, t := range p.Params {
			types = append(types, namespace.RegValue(s, pgtypes.Regtype, t))
		}
		rows = append(rows, []Value{
			pgtypes.NewText(p.Name),
			pgtypes.NewText(p.Text),
			timeOf(p.Time),
			pgtypes.List(pgtypes.Regtype, types),
			pgtypes.NewBool(p.FromSQL),
			pgtypes.NewInt(0),
			pgtypes.NewInt(0),
		})
	}

	return table(c, rows)
}

func cursors(s Session, c *Call, _ []Value) (Set, error) {
	var rows [][]Value
	for _, p := range s.Cursors() {
		rows = append(rows, []Value{
			pgtypes.NewText(p.Name),
			pgtypes.NewText(p.Text),
			pgtypes.NewBool(p.Hold),
			pgtypes.NewBool(p.Binary),
			pgtypes.NewBool(p.Scrollable),
			timeOf(p.Time),
		})
	}
	return table(c, rows)
}

// logStatistics returns the row of pg_stat_wal, which describes this node's Raft log. The counters for full pages and
// buffers apply only to PostgreSQL. The times are 0, as in PostgreSQL when track_wal_io_timing is off.
func logStatistics(s Session, c *Call, _ []Value) (Value, error) {
	host := s.Host()
	log := host.Log()
	zero := pgtypes.NewInt(0)
	return RecordOf(c.Out, []Value{
		pgtypes.NewInt(log.Records), zero, numericOrNull(strconv.FormatInt(log.Bytes, 10)), zero,
		pgtypes.NewInt(log.Writes), pgtypes.NewInt(log.Syncs), pgtypes.NewFloat(0),
		pgtypes.NewFloat(0), timeOf(host.StartTime()),
	}), nil
}
