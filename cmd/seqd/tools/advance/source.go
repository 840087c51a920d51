package advance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// source is one of the application's databases.
type source struct {
	conn *pgclient.Conn
	err  error // why the connection failed; it is not tried again
}

// source returns a connection to the database that has the given name in the file.
func (r *run) source(ctx context.Context, name string) (*pgclient.Conn, error) {
	s, known := r.sources[name]
	if !known {
		s = &source{}
		r.sources[name] = s
	}
	if s.err == nil && (s.conn == nil || s.conn.IsClosed()) {
		if s.conn, s.err = pgclient.Connect(ctx, r.file.databases[name]); s.err == nil && !known {
			s.err = r.warnAbout(ctx, name, s.conn)
		}
	}
	if s.err != nil {
		return nil, fmt.Errorf("database %s: %s", pgsql.Printable(name), explain(s.err))
	}
	return s.conn, nil
}

// warnAbout warns if it is risky to read from a connection.
func (r *run) warnAbout(ctx context.Context, name string, conn *pgclient.Conn) error {
	var superuser, standby bool
	err := conn.QueryRow(ctx, "SELECT "+pgclient.IsSuperuserSQL()+", pg_is_in_recovery()").Scan(&superuser, &standby)
	if superuser {
		r.report.warn("database %s is read as a superuser, and a query can run the code of a table's owner. "+
			"Connect as a role that has only pg_read_all_data", pgsql.Printable(name))
	}
	if standby && !r.Check {
		r.report.warn("database %s is a standby, which may lack the latest IDs. Connect to the primary", pgsql.Printable(name))
	}
	return err
}

// shape describes the result that a job expects from its queries: some columns of text, and then a number.
type shape struct {
	columns []string // what each column holds
	// useless lists the aggregates whose result would hide IDs from the job.
	useless []string
}

var (
	textTypes   = []string{"text", "varchar", "name"}
	numberTypes = []string{"int2", "int4", "int8", "numeric"}
	// selectList matches the start of a query, or of a branch of a UNION, up to its first FROM.
	selectList = regexp.MustCompile(`(?is)(^|\bunion\b).*?\bfrom\b`)
	aggregate  = regexp.MustCompile(`(?i)\b(max|min)\s*\(`)
)

// describe checks that the queries return the shape, without running them.
func (r *run) describe(ctx context.Context, queries []query, want shape) error {
	for _, q := range queries {
		conn, err := r.source(ctx, q.database)
		if err != nil {
			return err
		}
		columns, err := conn.Describe(ctx, q.sql)
		if err == nil {
			err = want.check(q.sql, columns)
		}
		if err != nil {
			return q.wrap(err)
		}
	}
	return nil
}

func (s shape) check(sql pgsql.Text, columns []pgclient.Column) error {
	if len(columns) != len(s.columns) {
		return fmt.Errorf("the query returns %s, but this entry needs %d: %s", count(int64(len(columns)), "column"), len(s.columns), strings.Join(s.columns, ", "))
	}
	for i, c := range columns {
		types, cast := textTypes, "text"
		if i == len(columns)-1 {
			types, cast = numberTypes, "bigint"
		}
		if !slices.Contains(types, c.Type) {
			return fmt.Errorf("column %d (%s) is the %s, and must have the type %s. Check the order of the columns, or add ::%[4]s",
				i+1, pgsql.Identifier(c.Name), s.columns[i], cast)
		}
	}
	used := []string{columns[len(columns)-1].Name} // A column is named after its aggregate, unless it has an alias.
	for _, list := range selectList.FindAllString(sql.String(), -1) {
		if calls := aggregate.FindAllStringSubmatch(list, -1); calls != nil {
			used = append(used, strings.ToLower(calls[len(calls)-1][1]))
		}
	}
	for _, name := range s.useless {
		if slices.Contains(used, name) {
			return fmt.Errorf("the result of %s() does not show how far this sequence was used. Select all IDs, and the command finds the furthest one", name)
		}
	}
	return nil
}

// wrap adds the query's place to an error.
func (q query) wrap(err error) error {
	text := explain(err)
	if strings.Contains(text, "row-level security") {
		text += ". Connect as a role that has BYPASSRLS"
	}
	if errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("line %d, database %s: %s", q.line, pgsql.Printable(q.database), text)
}

// eachNumber runs sql, which is derived from q and returns one bigint column, and calls visit for each value except NULL.
func (r *run) eachNumber(ctx context.Context, q query, sql pgsql.Text, visit func(int64) error) error {
	conn, err := r.source(ctx, q.database)
	if err != nil {
		return err
	}
	stream, err := conn.Stream(ctx, sql)
	if err != nil {
		return q.wrap(err)
	}
	defer stream.Close()
	for {
		values, err := stream.Next()
		switch {
		case err != nil:
			return q.wrap(err)
		case values == nil:
			return nil
		case values[0] != nil:
			if err := visit(bigint(values[0])); err != nil {
				return err
			}
		}
	}
}

// bigint decodes a value in binary format.
func bigint(value []byte) int64 { return int64(binary.BigEndian.Uint64(value)) }
