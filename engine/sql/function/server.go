package function

import (
	"slices"
	"strconv"

	"github.com/cockroachdb/apd/v3"

	"seqd/engine"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

func init() {
	register(map[string]Func{
		"pg_cancel_backend":        signal(Host.Cancel, signalWords{"cancel superuser query", "query is being canceled"}),
		"pg_terminate_backend":     terminateBackend,
		"pg_postmaster_start_time": func(s Session, _ *Call, _ []Value) (Value, error) { return timeOf(s.Host().StartTime()), nil },
		"pg_conf_load_time":        func(s Session, _ *Call, _ []Value) (Value, error) { return timeOf(s.Host().StartTime()), nil },
		"pg_stat_get_wal":          logStatistics,
		"pg_export_snapshot": func(s Session, _ *Call, _ []Value) (Value, error) {
			id, err := s.ExportSnapshot()
			return pgtypes.NewText(id), err
		},
		"pg_control_system": controlSystem,
		"inet_client_addr":  func(s Session, _ *Call, _ []Value) (Value, error) { return textOrNull(ownActivity(s).Address), nil },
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
		"pg_safe_snapshot_blocking_pids":       func(Session, *Call, []Value) (Value, error) { return pgtypes.List(pgtypes.Int4, nil), nil },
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
	return RecordOf(c.Out, []Value{pgtypes.NewInt(controlVersion), pgtypes.NewInt(catalogVersion), pgtypes.NewInt(h.SystemIdentifier()), timeOf(h.StartTime())}), nil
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

// signal implements pg_cancel_backend and pg_terminate_backend. The caller must have the privileges of the target
// session's role, or be a member of pg_signal_backend.
func signal(send func(Host, int32) bool, how signalWords) Func {
	return func(s Session, _ *Call, args []Value) (Value, error) {
		pid := int32(args[0].Int())
		for _, a := range s.Host().Activity() {
			if a.PID != pid {
				continue
			}
			if err := maySignal(s, a, how); err != nil {
				return Value{}, err
			}
			return pgtypes.NewBool(send(s.Host(), pid)), nil
		}
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "PID %d is not a PostgreSQL backend process", pid))
		return pgtypes.NewBool(false), nil
	}
}

// terminateBackend implements pg_terminate_backend. If the timeout is positive, it waits up to that many milliseconds
// for the session to close.
func terminateBackend(s Session, c *Call, args []Value) (Value, error) {
	pid, timeout := int32(args[0].Int()), args[1].Int()
	if timeout < 0 {
		return Value{}, sqlstate.New(sqlstate.NumericValueOutOfRange, `"timeout" must not be negative`)
	}
	sent, err := signal(Host.Terminate, signalWords{"terminate superuser process", "process is being terminated"})(s, c, args)
	if err != nil || !sent.Bool() || timeout == 0 {
		return sent, err
	}
	const longestPause = 100 // In milliseconds, as in PostgreSQL.
	for left, pause := timeout, int64(1); left > 0; left, pause = left-pause, min(2*pause, longestPause) {
		if err := s.Sleep(float64(min(pause, left)) / 1000); err != nil {
			return Value{}, err
		}
		if !slices.ContainsFunc(s.Host().Activity(), func(a Activity) bool { return a.PID == pid }) {
			return sent, nil
		}
	}
	unit := "milliseconds"
	if timeout == 1 {
		unit = "millisecond"
	}
	s.Notice(sqlstate.Warningf(sqlstate.Warning, "backend with PID %d did not terminate within %d %s", pid, timeout, unit))
	return pgtypes.NewBool(false), nil
}

func maySignal(s Session, a Activity, how signalWords) error {
	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	switch mine := CurrentRole(s); {
	case access.Superuser(a.Role) && !access.Superuser(mine):
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "must be a superuser to %s", how.superuser)
	case !access.Inherits(mine, a.Role) && !access.Inherits(mine, engine.PgSignalBackend):
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "must be a member of the role whose %s or member of pg_signal_backend", how.member)
	}
	return nil
}

// signalWords holds the wording that permission errors use for a signal.
type signalWords struct{ superuser, member string }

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
	var rows [][]Value
	for _, a := range s.Host().Activity() {
		if args[0].IsNull() || int32(args[0].Int()) == a.PID {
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
		timeOf(a.Start), timeOf(a.Change), textOrNull(a.Address), n, port, xidOrNull(a.TransactionID), n, pgtypes.NewText("client backend"),
	}
	tls := []Value{pgtypes.NewBool(false), n, n, n, n, n, n}
	if t := a.TLS; t != nil {
		tls = []Value{pgtypes.NewBool(true), pgtypes.NewText(t.Version), pgtypes.NewText(t.Cipher), pgtypes.NewInt(int64(t.Bits)),
			textOrNull(t.ClientDN), numericOrNull(t.Serial), textOrNull(t.Issuer)}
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
		rows = append(rows, []Value{pgtypes.NewText(p.Name), pgtypes.NewText(p.Text), timeOf(p.Time), pgtypes.List(pgtypes.Regtype, types),
			pgtypes.NewBool(p.FromSQL), pgtypes.NewInt(0), pgtypes.NewInt(0)})
	}
	return table(c, rows)
}

func cursors(s Session, c *Call, _ []Value) (Set, error) {
	var rows [][]Value
	for _, p := range s.Cursors() {
		rows = append(rows, []Value{pgtypes.NewText(p.Name), pgtypes.NewText(p.Text), pgtypes.NewBool(p.Hold), pgtypes.NewBool(p.Binary),
			pgtypes.NewBool(p.Scrollable), timeOf(p.Time)})
	}
	return table(c, rows)
}

// logStatistics returns the row of pg_stat_wal, which describes this node's Raft log. The counters for full pages and
// buffers apply only to PostgreSQL. The times are 0, as in PostgreSQL when track_wal_io_timing is off.
func logStatistics(s Session, c *Call, _ []Value) (Value, error) {
	host := s.Host()
	log, zero := host.Log(), pgtypes.NewInt(0)
	return RecordOf(c.Out, []Value{
		pgtypes.NewInt(log.Records), zero, numericOrNull(strconv.FormatInt(log.Bytes, 10)), zero,
		pgtypes.NewInt(log.Writes), pgtypes.NewInt(log.Syncs), pgtypes.NewFloat(0), pgtypes.NewFloat(0), timeOf(host.StartTime()),
	}), nil
}
