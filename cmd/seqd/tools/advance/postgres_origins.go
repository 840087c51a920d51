package advance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// This file finds the columns and the sequences behind a query in PostgreSQL. Only trace finds columns, so the layout
// has been read when any other method receives one.

func (p *postgres) trace(ctx context.Context, e *evidence, q query, result []resultColumn) (err error) {
	if p.isSeqd || p.unexamined {
		return nil
	}

	if p.layout == nil {
		if p.layout, err = pginspect.ReadLayout(ctx, p.conn); err != nil {
			p.unexamined = true
			p.source.doubted = p.source.doubted || !isDenied(err)
			return err
		}
	}

	t, err := traceQuery(ctx, p.conn, q.sql, len(result))
	if err != nil {
		return nil // The query itself will fail, with a better message.
	}

	if t.lost {
		e.opaque = &q
	}
	return p.addColumns(ctx, e, q, t.found)
}

// traceQuery asks PostgreSQL for the plan of a query.
func traceQuery(ctx context.Context, conn *pgclient.Conn, sql pgsql.Text, width int) (*tracer, error) {
	sql = pgsql.Format("EXPLAIN (VERBOSE, COSTS OFF, FORMAT JSON) SELECT * FROM (%s) "+wrapperAlias, sql)
	stream, err := conn.Stream(ctx, sql)
	if err != nil {
		return nil, err
	}
	defer stream.Close()

	var plan []byte
	for {
		values, err := stream.Next()
		if err != nil {
			return nil, err
		}
		if values == nil {
			return tracePlan(plan, width)
		}
		plan = append(plan, values[0]...)
	}
}

// columnsSQL describes the columns whose schemas, tables and names are in three parallel arrays.
const columnsSQL = "SELECT nspname, relname, attname, c.oid, typcategory = 'S', typcategory = 'N', " +
	"pg_stat_get_tuples_deleted(c.oid), relkind = 'm',\n" +
	"  EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid IN (c.oid, pg_partition_root(c.oid))) " +
	"AND EXISTS (SELECT FROM pg_subscription JOIN pg_database d ON d.oid = subdbid " +
	"WHERE subenabled AND datname = current_database()),\n" +
	"  atttypid, atttypmod\n" +
	"FROM unnest($1::text[]::name[], $2::text[]::name[], $3::text[]::name[]) u (s, t, a) " +
	"JOIN pg_namespace n ON nspname = u.s\n" +
	"JOIN pg_class c ON relnamespace = n.oid AND relname = u.t " +
	"JOIN pg_attribute ON attrelid = c.oid AND attname = u.a " +
	"JOIN pg_type y ON y.oid = atttypid"

// addColumns looks up the named columns in the catalog, and records them as origins of the query's IDs.
func (p *postgres) addColumns(ctx context.Context, e *evidence, q query, names []columnName) error {
	var schemas, tables, columns []string
	for _, name := range names {
		schemas = append(schemas, name.schema)
		tables = append(tables, name.table)
		columns = append(columns, name.column)
	}

	c := column{query: q, dialect: postgresDialect}
	var isView, isReplica bool
	var typeOID uint32
	var modifier int32
	into := []any{
		&c.schema, &c.table, &c.column, &c.oid, &c.isText, &c.isNumber, &c.deleted,
		&isView, &isReplica, &typeOID, &modifier,
	}

	addColumn := func() {
		found := c
		found.lowest, found.highest = p.layout.Bounds(typeOID, modifier, c.isText)

		e.columns = append(e.columns, &found)
		p.tables[c.oid] = true
		e.warnAboutColumn(&found, isView, isReplica)
	}
	return p.conn.Each(ctx, columnsSQL, into, addColumn, schemas, tables, columns)
}

func (p *postgres) generators(
	ctx context.Context, e *evidence, c *column, isNew func(string) bool,
) (all []*generator, err error) {
	for _, found := range p.layout.Generators(c.schema, c.table, c.column) {
		s := found.Sequence
		if !isNew(s.String()) {
			continue
		}

		reach, used, err := found.ReadReach(ctx, p.conn)
		if isDenied(err) {
			e.warnOfFailedLook(c.query.database,
				explain(err)+". Grant the role SELECT on the sequence "+pgsql.Printable(s.String()))
			continue
		}
		if err != nil {
			return all, err
		}

		all = append(all, &generator{
			kind:       "sequence",
			name:       s.String(),
			column:     c,
			start:      found.Stored(s.Start),
			limit:      found.Stored(s.Unfed().Limit(nil)),
			ascending:  s.Ascending(),
			step:       sequence.Distance(found.Stored(0), found.Stored(s.Increment)),
			direct:     found.Direct,
			retirement: retirement(found),
			used:       used,
			last:       reach.Last,
			poolEnd:    reach.PoolEnd,
		})
	}

	return all, nil
}

// retirement implements generator.retirement for a sequence.
func retirement(g pginspect.Generator) string {
	c := g.Filled
	if c == nil || g.Sequence.Note != nil {
		return ""
	}

	action := "DROP DEFAULT"
	if c.Identity {
		action = "DROP IDENTITY"
	} else if c.Domain != "" {
		action = "SET DEFAULT NULL"
	}

	return fmt.Sprintf("ALTER TABLE %s ALTER %s %s", c.Table.SQL(), pgsql.Identifier(c.Name), action)
}

func (p *postgres) relatives(c *column) (all []*column) {
	table := p.layout.Table(c.schema, c.table)
	if table == nil {
		return nil
	}

	for _, t := range p.layout.Relatives(table) {
		if !p.tables[t.OID] {
			name := columnName{t.Schema, t.Name, c.column}
			all = append(all, &column{columnName: name, query: c.query, dialect: c.dialect, oid: t.OID})
		}
	}

	return all
}

func (p *postgres) findBetween(ctx context.Context, c *column, lowest, highest int64) (id *int64, err error) {
	query := pgclient.Query{
		SQL: pgsql.Format("SELECT %s::int8 FROM ONLY %s WHERE %[1]s BETWEEN (%[3]d) AND (%[4]d) LIMIT 1",
			pgsql.Identifier(c.column), c.tableSQL(), lowest, highest),
		Reads: &pgclient.Relation{OID: c.oid, Schema: c.schema, Name: c.table, Columns: []string{c.column}},
	}

	err = p.conn.Batch(ctx, time.Second, []pgclient.Query{query}, func(_ int, row pgclient.Row) error {
		return row.Scan(&id)
	})
	if errors.Is(err, pgclient.ErrNoRows) {
		return nil, nil
	}

	return id, err
}
