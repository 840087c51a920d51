package pginspect

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// tablePart is the portion of a table that one query reads. Usually it is one relation without its children, because
// a query on a parent locks every partition and every index of those.
type tablePart struct {
	*relation
	members []*relation // the relations that the query reads: either the relation alone, or with all its descendants
}

// parts divides the column's table into the parts to search. If some rows cannot be searched, it also returns the
// reason. The argument unindexed is the maximum number of bytes to scan without an index.
func (c *Column) parts(unindexed int64) (parts []tablePart, unread string) {
	root := c.Table.relation
	family := root.family()
	var scanned int64
	locks := 0
	readable := true
	foreign := false
	for _, r := range family {
		locks += 1 + r.indexes
		foreign = foreign || r.foreign
		if !r.stored || (r.measured && r.bytes == 0) {
			continue
		}

		if c.needsScan(r) {
			if !r.measured { // the size is unknown, so a scan could exceed the limit
				unread = explain("the table", errLocked)
				continue
			}
			scanned += r.bytes
		}

		parts = append(parts, tablePart{r, []*relation{r}})
		readable = readable && r.readable
	}

	switch {
	case scanned > unindexed:
		why := "no index starts with this column"
		if c.Formula.Text {
			why = "the column embeds its numbers in text (such as INV-42), so no index can find the largest one"
		}
		return slices.DeleteFunc(parts, func(p tablePart) bool { return c.needsScan(p.relation) }),
			fmt.Sprintf("%s, and the table (%d MiB) is too large for a full scan; raise --scan to check it",
				why, scanned>>20)
	case !readable && unread == "" && !foreign && locks <= batchLocks:
		// The role cannot read every partition directly. Query the parent instead, because that requires a
		// privilege only on the parent.
		return []tablePart{{root, family}}, ""
	}

	return parts, unread
}

// needsScan reports whether finding the column's largest number in r requires reading all of r.
func (c *Column) needsScan(r *relation) bool {
	return c.Formula.Text || !slices.Contains(r.ordered, c.Name)
}

// task returns a task that queries the column c in p. The callback "query" builds the SQL from a FROM item and a
// column name. The caller sets "filtered" if the query may have to skip many index entries; the task then counts as
// a full scan.
func (p tablePart) task(c *Column, filtered bool, query func(from, column pgsql.Text) pgsql.Text, into ...any) task {
	t := task{
		into:         into,
		named:        &namedRelation{p.oid, &p.schema, &p.name},
		columns:      []string{c.Name},
		withChildren: len(p.members) > 1,
	}
	for _, r := range p.members {
		t.relations = append(t.relations, r.oid)
		t.indexes += r.indexes
		if filtered || c.needsScan(r) {
			t.bytes += r.bytes
		}
	}

	for r := p.parent; r != nil; r = r.parent { // Planning a query on a partition can lock its ancestors.
		t.relations = append(t.relations, r.oid)
	}

	t.sql = func() pgsql.Text {
		from := pgsql.Name(p.schema, p.name)
		column := pgsql.Identifier(c.Name)
		if len(p.members) == 1 {
			from = "ONLY " + from
		}
		if c.Formula.Text {
			from = pgsql.Format("(SELECT %s AS number FROM %s) AS numbers", c.Formula.numberSQL(column), from)
			column = "number"
		}

		// The server resolves the regclass after it has locked the table, so the OID is that of the table that was
		// read.
		return pgsql.Format("SELECT found.*, %s::regclass::oid FROM (%s) AS found",
			pgsql.Regclass(p.schema, p.name), query(from, column))
	}

	return t
}

// search is a task that finds the first or the last value of a range in one part of a table.
type search struct {
	task
	check  *check
	part   tablePart
	number *int64 // the result, as the column stores it; nil if the range is empty
}

// searches returns one search for each part of the table. Each looks for the column's first value between "first"
// and the sequence's limit, or for the last such value if "last" is set. If "exact" is set, it ignores the values
// that the sequence's INCREMENT skips.
func (c *check) searches(first int64, exact, last bool) (searches []*search) {
	s := c.Sequence
	f := c.Column.Formula
	begin, end := f.apply(first), f.apply(s.Limit(nil))
	function := pgsql.Text("min")
	if s.Ascending() == last {
		function = "max"
	}

	increment := uint64(1)
	if exact {
		increment = s.step()
	}

	filtered := increment > 1 || f.Factor > 1
	query := func(from, column pgsql.Text) pgsql.Text {
		where := pgsql.Format("%s BETWEEN %d AND %d", column, min(begin, end), max(begin, end))
		if filtered || c.Column.Type == Numeric {
			where += pgsql.Format(" AND (%s::numeric - (%d)) %% (%d::numeric * %d) = 0",
				column, begin, increment, f.Factor)
		}
		return pgsql.Format("SELECT %s(%s)::int8 FROM %s WHERE %s", function, column, from, where)
	}

	for _, p := range c.parts {
		found := &search{check: c, part: p}
		found.task = p.task(c.Column, filtered, query, &found.number)
		searches = append(searches, found)
	}

	return searches
}

// runSearches runs the searches, and calls found with each result, converted to a sequence value.
func runSearches(
	ctx context.Context, conn *pgclient.Conn, searches []*search, found func(s *search, value int64),
) error {
	tasks := make([]*task, len(searches))
	for i, s := range searches {
		tasks[i] = &s.task
	}

	if err := runTasks(ctx, conn, tasks); err != nil {
		return err
	}

	for _, s := range searches {
		t := s.check.Column.Table
		t.Schema, t.Name = t.relation.schema, t.relation.name // in case it was renamed
		if s.check.succeeded(s.part, s.err) && s.number != nil {
			found(s, s.check.Column.Formula.invert(*s.number))
		}
	}

	return nil
}

// sample is a task that examines the furthest values of a column. It counts the distinct values, and their distinct
// remainders when divided by the increment. See LooksPooled.
type sample struct {
	task
	check           *check
	values, offsets int64
}

func (c *check) sample() *sample {
	comparison := pgsql.Text("<=")
	order := pgsql.Text("DESC")
	if !c.Sequence.Ascending() {
		comparison = ">="
		order = "ASC"
	}

	s := &sample{check: c}
	s.task = c.furthest.task(c.Column, false, func(from, column pgsql.Text) pgsql.Text {
		return pgsql.Format(`SELECT count(DISTINCT v) AS numbers, count(DISTINCT (v - (%[3]d)) %% %[6]d) AS offsets
FROM (SELECT %[1]s::numeric AS v FROM %[2]s AS t WHERE %[1]s %[4]s %[3]d ORDER BY t.%[1]s %[5]s LIMIT %[7]d) AS furthest`,
			column, from, c.Furthest, comparison, order, c.Sequence.step(), sampleSize)
	}, &s.values, &s.offsets)

	return s
}
