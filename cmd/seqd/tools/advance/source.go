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
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// source is one of the application's databases.
type source struct {
	conn    *pgclient.Conn
	err     error // why the connection failed; it is not tried again
	isSeqd  bool
	doubted bool // whether a warning says that the queries may miss IDs there

	layout      *pginspect.Layout // nil until it is needed
	unexamined  bool              // whether the role or the server cannot show the evidence
	tables      map[uint32]bool   // the tables from which any query takes IDs
	openWriters map[string]bool   // the transactions for which the run has waited in vain
}

// source returns a connection to the database that has the given name in the file.
func (r *run) source(ctx context.Context, name string) (*pgclient.Conn, error) {
	s := r.sources[name]
	if s == nil {
		s = &source{tables: map[uint32]bool{}, openWriters: map[string]bool{}}
		r.sources[name] = s
	}

	if s.err == nil && (s.conn == nil || s.conn.IsClosed()) {
		s.err = r.connect(ctx, name, s)
	}
	if s.err != nil {
		return nil, fmt.Errorf("database %s: %s", pgsql.Printable(name), explain(s.err))
	}

	return s.conn, nil
}

// connect connects to a source, and checks that it is safe to read from it. A standby only delays the alarm of a check.
func (r *run) connect(ctx context.Context, name string, s *source) (err error) {
	connect := pgclient.ConnectPrimary
	if r.Check {
		connect = pgclient.Connect
	}

	s.conn, err = connect(ctx, r.file.databases[name])
	if err != nil {
		return err
	}

	s.isSeqd, err = s.conn.IsSeqd(ctx)
	if err != nil {
		return err
	}

	err = s.conn.MayRunWritten(ctx)
	if _, refused := errors.AsType[*pgclient.UserCodeError](err); refused {
		return fmt.Errorf("%w, if you pass it to seqd doctor", err) // This command lacks --print-grants.
	}
	if err != nil {
		return err
	}

	var standby bool
	if err := s.conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&standby); err != nil {
		return err
	}

	if standby && !r.Check {
		s.doubted = true
		r.report.warn("database %s is a standby, which may lack the latest IDs. Connect to the primary",
			pgsql.Printable(name))
		if !s.isSeqd {
			return r.awaitReplay(ctx, s.conn)
		}
	}

	return nil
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

// describe checks that the queries return the shape, without running them. It returns what PostgreSQL shows about the
// last column of their results.
func (r *run) describe(ctx context.Context, result *Result, queries []query, want shape) (*evidence, error) {
	e := &evidence{
		run:        r,
		result:     result,
		queries:    queries,
		width:      len(want.columns),
		footprints: map[string]*footprint{},
		positions:  map[*pginspect.Sequence]int64{},
	}

	for _, q := range queries {
		conn, err := r.source(ctx, q.database)
		if err != nil {
			return nil, err
		}

		result.databases = append(result.databases, q.database)

		columns, err := conn.Describe(ctx, q.sql)
		if err != nil {
			return nil, q.wrap(err)
		}
		if err := want.check(q.sql, columns); err != nil {
			return nil, q.wrap(err)
		}

		e.add(ctx, q, columns)
	}

	return e, nil
}

// textAdvice explains why a cast of the aggregate is no remedy for a column of text.
const textAdvice = "max() and min() compare text by its characters, so '999' is after '1000'. Remove the aggregate, and add ::bigint to the column"

// check returns an error unless a query, whose result has the given columns, fits the shape.
func (s shape) check(sql pgsql.Text, columns []pgclient.Column) error {
	if len(columns) != len(s.columns) {
		return fmt.Errorf("the query returns %s, but this entry needs %d: %s",
			phrase.GroupedCount(int64(len(columns)), "column"), len(s.columns), strings.Join(s.columns, ", "))
	}

	for i, c := range columns {
		types := textTypes
		cast := "text"
		if i == len(columns)-1 {
			types = numberTypes
			cast = "bigint"
		}
		if slices.Contains(types, c.Type) {
			continue
		}

		advice := "Check the order of the columns, or add ::" + cast
		if cast == "bigint" && aggregate.MatchString(sql.String()) {
			advice = textAdvice
		}

		return fmt.Errorf("column %d (%s) is the %s, and must have the type %s. %s",
			i+1, pgsql.Identifier(c.Name), s.columns[i], cast, advice)
	}

	return s.checkAggregates(sql, columns)
}

// checkAggregates returns an error if a query computes its number with one of the useless aggregates.
func (s shape) checkAggregates(sql pgsql.Text, columns []pgclient.Column) error {
	used := []string{columns[len(columns)-1].Name} // A column is named after its aggregate, unless it has an alias.
	for _, list := range selectList.FindAllString(sql.String(), -1) {
		if calls := aggregate.FindAllStringSubmatch(list, -1); calls != nil {
			lastCall := calls[len(calls)-1]
			used = append(used, strings.ToLower(lastCall[1]))
		}
	}

	for _, name := range s.useless {
		if slices.Contains(used, name) {
			return fmt.Errorf("the result of %s() does not show how far this sequence was used. Select all IDs, and the command finds the furthest one",
				name)
		}
	}

	return nil
}

// wrap adds the query's place to an error.
func (q query) wrap(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}

	text := explain(err)
	if strings.Contains(text, "row-level security") {
		text += ". Connect as a role that has BYPASSRLS"
	}

	return fmt.Errorf("line %d, database %s: %s", q.line, pgsql.Printable(q.database), text)
}

// eachNumber runs sql, which is derived from q and returns one bigint column, and calls visit for each value except
// NULL.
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
