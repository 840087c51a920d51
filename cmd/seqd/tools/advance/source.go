package advance

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// database is an entry of the section "databases".
type database struct {
	dialect  *dialect
	newStore func(*source) store
	// parseTables parses the field "table" of a query.
	parseTables func(*yaml.Node) (*[]tableName, error)
}

// source is the state of one of the application's databases during a run.
type source struct {
	store
	run  *run
	name string // as the file has it

	err         error           // why the connection failed; it is not tried again
	doubted     bool            // whether a warning says that the queries may miss IDs there
	openWriters map[string]bool // the transactions for which the run has waited in vain
}

// source returns the database that has the given name in the file, with an open connection.
func (r *run) source(ctx context.Context, name string) (*source, error) {
	s := r.sources[name]
	if s == nil {
		s = &source{run: r, name: name, openWriters: map[string]bool{}}
		s.store = r.file.databases[name].newStore(s)
		r.sources[name] = s
	}

	if s.err == nil && !s.isConnected() {
		s.err = s.connect(ctx)
	}
	if s.err != nil {
		return nil, fmt.Errorf("database %s: %s", pgsql.Printable(name), explain(s.err))
	}

	return s, nil
}

// dialect returns the dialect of a query.
func (r *run) dialect(q query) *dialect { return r.file.databases[q.database].dialect }

// doubt warns that the queries may miss IDs in the database. The text continues a sentence that starts with its name.
func (s *source) doubt(format string, args ...any) {
	s.doubted = true
	s.run.report.warn("database %s %s", s.name, fmt.Sprintf(format, args...))
}

// shape describes the result that a job expects from its queries: some columns of text, and then a number.
type shape struct {
	columns []string // what each column holds
	// useless lists the aggregates whose result would hide IDs from the job.
	useless []string
}

var (
	// selectList matches the start of a query, or of a branch of a UNION, up to its first FROM.
	selectList = regexp.MustCompile(`(?is)(^|\bunion\b).*?\bfrom\b`)
	aggregate  = regexp.MustCompile(`(?i)\b(max|min)\s*\(`)
)

// describe checks that the queries return the shape. It returns what the databases show about the last column of their
// results.
func (r *run) describe(ctx context.Context, result *Result, queries []query, want shape) (*evidence, error) {
	e := &evidence{
		run:        r,
		result:     result,
		queries:    queries,
		width:      len(want.columns),
		footprints: map[string]*footprint{},
		positions:  map[string]int64{},
	}

	for _, q := range queries {
		s, err := r.source(ctx, q.database)
		if err != nil {
			return nil, err
		}

		result.databases = append(result.databases, q.database)

		columns, err := s.describe(ctx, q.sql)
		if err != nil {
			return nil, q.wrap(err)
		}
		if err := want.check(r.dialect(q), q.sql, columns); err != nil {
			return nil, q.wrap(err)
		}
		if err := e.add(ctx, q, columns); err != nil {
			return nil, err
		}
	}

	return e, nil
}

// check returns an error unless a query, whose result has the given columns, fits the shape.
func (s shape) check(d *dialect, sql pgsql.Text, columns []resultColumn) error {
	if len(columns) != len(s.columns) {
		return fmt.Errorf("the query returns %s, but this entry needs %d: %s",
			phrase.GroupedCount(int64(len(columns)), "column"), len(s.columns), strings.Join(s.columns, ", "))
	}

	for i, c := range columns {
		fits, wanted, cast := c.isText, "text", d.toText
		isLast := i == len(columns)-1
		if isLast {
			fits, wanted, cast = c.isNumber, "bigint", d.toNumber
		}
		if fits {
			continue
		}

		advice := "Check the order of the columns, or " + cast
		if isLast && aggregate.MatchString(sql.String()) {
			advice = d.textAdvice()
		}

		return fmt.Errorf("column %d (%s) is the %s, and must have the type %s. %s",
			i+1, d.quote(c.name), s.columns[i], wanted, advice)
	}

	return s.checkAggregates(sql, columns)
}

// checkAggregates returns an error if a query computes its number with one of the useless aggregates.
func (s shape) checkAggregates(sql pgsql.Text, columns []resultColumn) error {
	used := []string{columns[len(columns)-1].name} // A column is named after its aggregate, unless it has an alias.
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

	text = fmt.Sprintf("line %d, database %s: %s", q.line, pgsql.Printable(q.database), text)
	if refused, ok := errors.AsType[*refusal](err); ok {
		return &refusal{refused.status, text}
	}

	return errors.New(text)
}

// eachNumber runs sql, which is derived from q and returns one bigint column, and calls visit for each value except
// NULL.
func (r *run) eachNumber(ctx context.Context, q query, sql pgsql.Text, visit func(int64) error) error {
	s, err := r.source(ctx, q.database)
	if err != nil {
		return err
	}

	result, err := s.stream(ctx, sql)
	if err != nil {
		return q.wrap(err)
	}
	defer result.close()

	var current resultRow
	for {
		switch found, err := result.next(&current); {
		case err != nil:
			return q.wrap(err)
		case !found:
			return nil
		case current.hasNumber:
			if err := visit(current.number); err != nil {
				return err
			}
		}
	}
}
