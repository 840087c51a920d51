package advance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/cmd/seqd/tools/yamlfile"
	"seqd/protocol/conninfo"
)

var postgresDialect = &dialect{
	quote:    pgsql.Identifier,
	subquery: "(%s) q (%s)",
	table:    "ONLY %s",
	max:      "pg_catalog.max",
	min:      "pg_catalog.min",
	bigint:   "%s::pg_catalog.int8",
	exact:    "%s::numeric",
	bytes:    "pg_catalog.convert_to(%s::pg_catalog.text, 'UTF8')",
	fromHex:  "pg_catalog.decode(%s, 'hex')",
	noBytes:  "''::pg_catalog.bytea",
	joinBytes: func(parts []pgsql.Text) pgsql.Text {
		return pgsql.Join(parts, " || pg_catalog.decode('00', 'hex') || ")
	},
	selectGroups: "SELECT",
	nullsFirst:   "3 %s NULLS FIRST",
	toText:       "add ::text",
	toNumber:     "add ::bigint",
}

// inPostgres returns the database that a connection string names.
func inPostgres(dsn string) *database {
	return &database{
		dialect:  postgresDialect,
		newStore: func(s *source) store { return &postgres{source: s, dsn: dsn, tables: map[uint32]bool{}} },
		parseTables: func(node *yaml.Node) (*[]tableName, error) {
			return nil, yamlfile.ErrorAt(node,
				`"table" is only for MySQL, because PostgreSQL shows the tables of a query. Give its databases a line of their own`)
		},
	}
}

// postgres is a store in PostgreSQL or seqd.
type postgres struct {
	source *source
	dsn    string
	conn   *pgclient.Conn
	isSeqd bool // seqd shows no evidence.

	layout     *pginspect.Layout // nil until it is needed
	unexamined bool              // whether the role or the server cannot show the evidence
	tables     map[uint32]bool   // the tables from which any query takes IDs
}

// connect accepts a standby in a check, because replication lag only delays its alarm.
func (p *postgres) connect(ctx context.Context) (err error) {
	r := p.source.run
	connect := pgclient.ConnectPrimary
	if r.Check {
		connect = pgclient.Connect
	}

	p.conn, err = connect(ctx, p.dsn)
	if errors.Is(err, conninfo.ErrMySQLServer) {
		return errors.New("the server is MySQL or MariaDB. Write its address as a URL: mysql://USER@HOST:PORT/DATABASE")
	}
	if err != nil {
		return err
	}

	p.isSeqd, err = p.conn.IsSeqd(ctx)
	if err != nil {
		return err
	}

	err = p.conn.MayRunWritten(ctx)
	if _, refused := errors.AsType[*pgclient.UserCodeError](err); refused {
		return fmt.Errorf("%w, if you pass it to seqd doctor", err) // This command lacks --print-grants.
	}
	if err != nil {
		return err
	}

	var standby bool
	if err := p.conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&standby); err != nil {
		return err
	}

	if standby && !r.Check {
		p.source.doubt("is a standby, which may lack the latest IDs. Connect to the primary")
		if !p.isSeqd {
			return r.awaitReplay(ctx, p.replay)
		}
	}

	return nil
}

// replay reads the progress of a standby.
func (p *postgres) replay(ctx context.Context) (r replay, err error) {
	const positions = "SELECT coalesce(pg_last_wal_receive_lsn() - '0/0', 0)::int8, " +
		"coalesce(pg_last_wal_replay_lsn() - '0/0', 0)::int8,\n" +
		"  CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END"

	err = p.conn.QueryRow(ctx, positions).Scan(&r.received, &r.replayed, &r.paused)
	return r, err
}

func (p *postgres) isConnected() bool { return p.conn != nil && !p.conn.IsClosed() }

func (p *postgres) close() { p.conn.Close() }

var (
	textTypes   = []string{"text", "varchar", "name"}
	numberTypes = map[string]pginspect.Type{
		"int2": pginspect.SmallInt, "int4": pginspect.Integer, "int8": pginspect.BigInt, "numeric": pginspect.Numeric,
	}
)

func (p *postgres) describe(ctx context.Context, sql pgsql.Text) (all []resultColumn, err error) {
	columns, err := p.conn.Describe(ctx, sql)
	for _, c := range columns {
		kind, isNumber := numberTypes[c.Type]
		lowest, highest := kind.Bounds()
		all = append(all, resultColumn{c.Name, slices.Contains(textTypes, c.Type), isNumber, lowest, highest})
	}

	return all, err
}

func (p *postgres) stream(ctx context.Context, sql pgsql.Text) (rows, error) {
	stream, err := p.conn.Stream(ctx, sql)
	return postgresRows{stream}, err
}

type postgresRows struct{ *pgclient.Stream }

func (p postgresRows) close() { p.Close() }

func (p postgresRows) next(r *resultRow) (bool, error) {
	values, err := p.Next()
	if values == nil {
		return false, err
	}

	*r = resultRow{}
	if len(values) > 1 {
		r.key = values[0]
		r.request = values[1]
	}
	if number := values[len(values)-1]; number != nil {
		r.number = int64(binary.BigEndian.Uint64(number))
		r.hasNumber = true
	}

	return true, nil
}

// checkKeys has nothing to do, because PostgreSQL's collations compare bytes unless they are declared otherwise.
func (p *postgres) checkKeys(context.Context, *evidence, keyedQueries, func() (*changes, error)) error {
	return nil
}

// writers uses pg_locks. Unlike pg_stat_activity, it shows the transactions to every role.
func (p *postgres) writers(ctx context.Context, _ time.Time) (all []writer, err error) {
	const sql = `SELECT virtualtransaction, coalesce(pid, 0), relation, relation::regclass::text
FROM pg_locks JOIN pg_class ON oid = relation
WHERE locktype = 'relation' AND mode = 'RowExclusiveLock' AND relkind IN ('r', 'f')
AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY 2, 4`

	if p.isSeqd {
		return nil, nil
	}

	var w writer // PREPARE TRANSACTION keeps its ID.
	var pid int64
	var table string
	addWriter := func() {
		w.name = fmt.Sprintf("the transaction of process %d on %s", pid, table)
		w.howToEnd = fmt.Sprintf("Stop its application, or roll it back with SELECT pg_terminate_backend(%d)", pid)
		if pid == 0 {
			w.name = "a prepared transaction on " + table
			w.howToEnd = "Find it in pg_prepared_xacts, and end it with COMMIT PREPARED or ROLLBACK PREPARED, as its coordinator would"
		}
		all = append(all, w)
	}

	if err := p.conn.Each(ctx, sql, []any{&w.id, &pid, &w.oid, &table}, addWriter); err != nil {
		return nil, err
	}

	return all, nil
}

func (p *postgres) footprint(ctx context.Context, e *evidence) *footprint {
	f := &footprint{tables: map[uint32]bool{}}
	columns := pgsql.Join(append(keyNames(e.width-1), "v"), ", ")

	for _, q := range e.queries {
		if q.database != p.source.name || p.isSeqd {
			continue
		}

		tables, err := p.conn.TablesRead(ctx, pgsql.Format("SELECT pg_catalog.max(v) FROM (%s) q (%s)", q.sql, columns))
		if err != nil {
			f.unknown = true
			break
		}

		selectsWithoutTable := len(tables) == 0 && selectList.MatchString(q.sql.String())
		if selectsWithoutTable {
			f.remote = &q
		}

		for _, t := range tables {
			f.tables[t.OID] = true
			if t.IsForeign {
				f.remote = &q
			}
			if t.IsMaterialized && !e.hasColumnOf(q.database, t.OID) {
				f.stale = &q
			}
		}
	}

	return f
}

// hasColumnOf reports whether the result of a query has been traced to a column of the given relation.
func (e *evidence) hasColumnOf(database string, relation uint32) bool {
	return slices.ContainsFunc(e.columns, func(c *column) bool {
		return c.query.database == database && c.oid == relation
	})
}
