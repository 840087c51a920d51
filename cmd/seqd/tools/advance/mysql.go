package advance

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"seqd/cmd/seqd/tools/mysqlclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// mysqlDialect means the same under every sql_mode. It converts no number to a signed one, which would wrap silently.
var mysqlDialect = &dialect{
	quote:    pgsql.Backquoted,
	subquery: "(WITH seqd_query (%[2]s) AS (%[1]s) SELECT * FROM seqd_query) q", // MariaDB 10 lacks q (a, b).
	table:    "%s",
	max:      "MAX",
	min:      "MIN",
	bigint:   "ROUND(%s)",
	exact:    "CAST(%s AS DECIMAL(65))",
	// Converting a binary string would replace its invalid bytes.
	bytes:   "IF(CHARSET(%s) = 'binary', CAST(%[1]s AS BINARY), CAST(CONVERT(%[1]s USING utf8mb4) AS BINARY))",
	fromHex: "UNHEX(%s)",
	noBytes: "x''",
	joinBytes: func(parts []pgsql.Text) pgsql.Text {
		return "CONCAT(" + pgsql.Join(parts, ", x'00', ") + ")"
	},
	selectGroups: "SELECT SQL_BIG_RESULT", // A temporary table on disk would be ten times slower than sorting.
	nullsFirst:   "v IS NOT NULL, 3 %s",
	toText:       "apply CAST(… AS CHAR)",
	toNumber:     "apply CAST(… AS DECIMAL(65))",
}

// inMySQL returns the database that a mysql:// URL names.
func inMySQL(address *mysqlclient.Address) *database {
	return &database{
		dialect:     mysqlDialect,
		newStore:    func(s *source) store { return &mysql{source: s, address: address} },
		parseTables: parseTableNames,
	}
}

// mysql is a store in MySQL or MariaDB.
type mysql struct {
	source  *source
	address *mysqlclient.Address
	conn    *mysqlclient.Conn

	// The server lists its transactions at most ten times a second, so the jobs of a phase share a list.
	lastWriters []writer
	listed      time.Time // when the query for lastWriters began
}

// connect accepts any server in a check, because replication lag only delays its alarm.
func (m *mysql) connect(ctx context.Context) (err error) {
	r := m.source.run
	if m.conn, err = mysqlclient.Connect(ctx, m.address, r.Dir); err != nil || r.Check {
		return err
	}

	hasOtherPrimaries, err := m.conn.HasOtherPrimaries(ctx)
	if err != nil {
		return err
	}
	if hasOtherPrimaries {
		m.source.doubt("is in a Galera or multi-primary Group Replication cluster, and the command cannot see the transactions on the other nodes. " +
			"Check that no node has an open writer, and that this one has applied all changes, before the applications start")
	}

	isReadOnly, err := m.conn.IsReadOnly(ctx)
	if err != nil {
		return err
	}

	switch state, err := m.conn.Replication(ctx); {
	case ctx.Err() != nil:
		return ctx.Err()
	case state.IsReplica:
		m.source.doubt("is a replica, which may lack the latest IDs. Connect to the primary. If it has become the primary, run RESET REPLICA ALL there")
		return r.awaitReplay(ctx, m.replay)
	case err != nil:
		m.source.doubt("may be a replica that lacks the latest IDs, and the command cannot check that: %s", explain(err))
	case isReadOnly:
		m.source.doubt("is read-only, as a replica or a former primary is, and may lack the latest IDs. Connect to the primary, or turn read_only off if this is the primary")
	}

	return nil
}

// replay reads the progress of a replica.
func (m *mysql) replay(ctx context.Context) (replay, error) {
	state, err := m.conn.Replication(ctx)
	return replay{state.Received, state.Applied, state.IsStopped}, err
}

func (m *mysql) isConnected() bool { return m.conn != nil && !m.conn.IsClosed() }

func (m *mysql) close() { m.conn.Close() }

func (m *mysql) describe(ctx context.Context, sql pgsql.Text) (all []resultColumn, err error) {
	columns, err := m.conn.Describe(ctx, sql)
	if mysqlclient.HasNumber(err, mysqlclient.ErrDuplicateColumn) {
		return nil, fmt.Errorf("%w. Give the columns different names with AS", err)
	}

	for _, c := range columns {
		all = append(all, resultColumn{c.Name, c.IsText, c.IsNumber, c.Lowest, c.Highest})
	}

	return all, err
}

func (m *mysql) stream(ctx context.Context, sql pgsql.Text) (rows, error) {
	stream, err := m.conn.Stream(ctx, sql)
	return mysqlRows{stream}, err
}

type mysqlRows struct{ *mysqlclient.Stream }

func (m mysqlRows) close() { m.Close() }

func (m mysqlRows) next(r *resultRow) (bool, error) {
	values, err := m.Next()
	if values == nil {
		return false, err
	}

	*r = resultRow{}
	if len(values) > 1 {
		r.key, _ = values[0].([]byte)
		r.request, _ = values[1].([]byte)
		if err := checkRequestID(r.request); err != nil {
			return false, err
		}
	}

	number := values[len(values)-1]
	if number == nil {
		return true, nil
	}

	r.hasNumber = true
	r.number, err = toBigint(number)
	return true, err
}

// toBigint converts a whole number of any type.
func toBigint(value any) (int64, error) {
	if number, ok := value.(int64); ok {
		return number, nil
	}

	text := mysqlclient.Text(value)
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, refuse("the stored ID %s does not fit in bigint, so no sequence can continue after it. seqd's values are below 2^63. "+
			"If such IDs have another origin, exclude them with WHERE", text)
	}

	return number, nil
}

func (m *mysql) writers(ctx context.Context, since time.Time) ([]writer, error) {
	if m.listed.After(since) {
		return slices.Clone(m.lastWriters), nil
	}

	began := time.Now()
	transactions, err := m.conn.Writers(ctx)
	if err != nil {
		return nil, err
	}

	m.listed = began
	m.lastWriters = nil
	for _, t := range transactions {
		w := writer{
			id:       t.ID,
			name:     "the transaction of connection " + t.Connection,
			howToEnd: "Stop its application, or roll it back with KILL " + t.Connection,
		}
		if t.Connection == "" {
			w.name = "a prepared transaction"
			w.howToEnd = "Find it with XA RECOVER, and end it with XA COMMIT or XA ROLLBACK, as its coordinator would"
		}
		m.lastWriters = append(m.lastWriters, w)
	}

	return slices.Clone(m.lastWriters), nil
}

func (m *mysql) footprint(context.Context, *evidence) *footprint { return &footprint{unknown: true} }
