package pginspect

import (
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/server/sql/parser"
)

// Constraint limits the values of a column to some ranges. It is a CHECK constraint of the table or of the column's
// domain that compares the column with constants, or the combined bounds and CHECK constraints of a table's partitions.
// Other constraints are not analyzed.
type Constraint struct {
	Column *Column
	Name   string // such as "CHECK constraint positive"
	// Partitions reports whether this is the combined constraint of the partitions, rather than one CHECK constraint.
	Partitions bool
	allowed    []interval // sequence values
}

// AllowsAfter reports whether the constraint accepts any value that comes after the given one in the direction of s.
func (k Constraint) AllowsAfter(s *Sequence, value int64) bool {
	return slices.ContainsFunc(k.allowed, func(i interval) bool {
		return i.lowest <= i.highest && (s.Later(i.lowest, value) || s.Later(i.highest, value))
	})
}

// Allows reports whether the constraint accepts the given sequence value.
func (k Constraint) Allows(value int64) bool {
	_, rejected := k.FirstRejected(Block{First: value, Last: value})
	return !rejected
}

// FirstRejected returns the first sequence value in b that the constraint does not accept, or false if there is none.
func (k Constraint) FirstRejected(b Block) (int64, bool) {
	for at := b.First; ; {
		n := slices.IndexFunc(k.allowed, func(i interval) bool { return i.lowest <= at && at <= i.highest })
		switch {
		case n < 0:
			return at, true
		case b.Last > k.allowed[n].highest:
			at = k.allowed[n].highest + 1
		case b.Last < k.allowed[n].lowest:
			at = k.allowed[n].lowest - 1
		default:
			return 0, false
		}
	}
}

var anyValue = interval{math.MinInt64, math.MaxInt64}

// newConstraint returns the constraint that limits the numbers that c stores to the given ranges.
func newConstraint(c *Column, name string, stored ...interval) Constraint {
	k := Constraint{Column: c, Name: name}
	for _, i := range stored {
		if i != anyValue {
			i.lowest, i.highest = c.Formula.valueRange(i.lowest, i.highest)
		}
		k.allowed = append(k.allowed, i)
	}

	return k
}

// ReadConstraints returns the constraints on the trusted columns that the sequences fill with numbers. A column whose
// constraint cannot be read is recorded in db.Unread.
func (db *Database) ReadConstraints(
	ctx context.Context, conn *pgclient.Conn, sequences []*Sequence,
) (map[*Column][]Constraint, error) {
	var all []*Column
	columns := map[columnKey][]*Column{} // A column is listed under its table and under each of its partitions.
	for _, s := range sequences {
		for _, c := range s.Columns {
			if !c.HoldsValues() || c.Formula.Text || !c.InUse() || c.Untrusted {
				continue
			}

			all = append(all, c)
			for _, r := range c.Table.relation.family() {
				if key := (columnKey{r.oid, c.Name}); r == c.Table.relation || (r.partition && !r.foreign) {
					columns[key] = append(columns[key], c)
				}
			}
		}
	}

	partitions, err := readPartitionRanges(ctx, conn)
	if err != nil {
		return nil, err
	}

	checks, err := readChecks(ctx, conn, columns)
	if err != nil {
		return nil, err
	}

	found := map[*Column][]Constraint{}
	for _, k := range checks {
		if k.err != nil {
			db.Unread = append(db.Unread, Unread{columns[k.column][0].String(), explain("the table", k.err)})
			continue
		}

		allowed := checkRange(k.expression, k.column.name)
		partitions[k.column] = append(partitions[k.column], allowed)

		for _, c := range columns[k.column] {
			if c.Table.OID == k.column.table {
				found[c] = append(found[c],
					newConstraint(c, "CHECK constraint "+pgsql.Identifier(k.name).String(), allowed))
			}
		}
	}

	for _, c := range all {
		k := newConstraint(c, "the partition bounds or a partition's CHECK constraint",
			partitions.union(c.Table.relation, c.Name)...)
		k.Partitions = true
		found[c] = append(found[c], k)
	}

	return found, readDomainChecks(ctx, conn, all, found)
}

// readDomainChecks adds the CHECK constraints of the columns' domains to found.
func readDomainChecks(
	ctx context.Context, conn *pgclient.Conn, columns []*Column, found map[*Column][]Constraint,
) error {
	users := map[uint32][]*Column{}
	for _, c := range columns {
		for _, oid := range c.domains {
			users[oid] = append(users[oid], c)
		}
	}

	if len(users) == 0 {
		return nil
	}

	var oid uint32
	var name, expression string
	return conn.Each(ctx, pgsql.Format(`
SELECT contypid, conname, pg_get_expr(conbin, 0) FROM pg_constraint WHERE contype = 'c' AND contypid IN (SELECT unnest(%s)) ORDER BY oid`,
		slices.Collect(maps.Keys(users))), []any{&oid, &name, &expression}, func() {
		allowed := checkRange(expression, "value")
		for _, c := range users[oid] {
			found[c] = append(found[c],
				newConstraint(c, "the domain's CHECK constraint "+pgsql.Identifier(name).String(), allowed))
		}
	})
}

// partitionRanges holds, for a column of a partition, the ranges that its values must all be within.
type partitionRanges map[columnKey][]interval

// union returns the values of a column that at least one partition of r accepts, or any value if r has no partitions.
// A value that only some partitions reject is allowed, because they may hold old rows and receive no new ones.
func (p partitionRanges) union(r *relation, column string) (all []interval) {
	for _, child := range r.children {
		if !child.partition {
			continue
		}

		for _, i := range p.union(child, column) {
			for _, limit := range p[columnKey{child.oid, column}] {
				i = interval{max(i.lowest, limit.lowest), min(i.highest, limit.highest)}
			}
			all = append(all, i)
		}
	}

	if all == nil {
		return []interval{anyValue}
	}

	return all
}

// checkConstraint is a task that reads the expression of a CHECK constraint that mentions a column.
type checkConstraint struct {
	task
	column           columnKey
	name, expression string
}

// readChecks reads the CHECK constraints of the columns. It skips the copies that their partitions inherit.
func readChecks(
	ctx context.Context, conn *pgclient.Conn, columns map[columnKey][]*Column,
) (all []*checkConstraint, err error) {
	var tasks []*task
	var oid uint32
	var name string

	var local bool
	var key columnKey
	if err := conn.Each(ctx, `
SELECT k.oid, k.conname, k.conislocal, k.conrelid, a.attname
FROM pg_constraint k JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
WHERE k.contype = 'c' ORDER BY k.oid, a.attnum`,
		[]any{&oid, &name, &local, &key.table, &key.name}, func() {
			if !slices.ContainsFunc(columns[key], func(c *Column) bool { return local || c.Table.OID == key.table }) {
				return
			}
			k := &checkConstraint{column: key, name: name}
			table := []uint32{key.table}
			sql := pgsql.Format("SELECT coalesce((SELECT pg_get_expr(conbin, conrelid) FROM pg_constraint WHERE oid = %d::oid), '')", oid)
			k.task = task{
				into:      []any{&k.expression},
				opens:     table,
				relations: table,
				sql:       func() pgsql.Text { return sql },
			}
			all = append(all, k)
			tasks = append(tasks, &k.task)
		}); err != nil {
		return nil, err
	}

	return all, runTasks(ctx, conn, tasks)
}

// checkRange returns a range of the column outside of which the expression of a CHECK constraint is false.
func checkRange(expression, column string) interval {
	if parsed, err := parser.Parse("SELECT " + expression); err == nil && len(parsed.Stmts) == 1 {
		if query, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt); ok && len(query.Targets) == 1 {
			return anyValue.where(query.Targets[0].Expr, column)
		}
	}
	return anyValue
}

// integerTypes holds the names that the parser gives to the types to which a cast leaves an integer unchanged.
var integerTypes = []string{"int2", "int4", "int8", "numeric"}

// where narrows i by a condition. It ignores everything except AND and comparisons of the named column with a constant.
func (i interval) where(condition parser.Expr, name string) interval {
	if and, ok := condition.(*parser.BoolExpr); ok && and.Op == parser.BoolAnd {
		for _, each := range and.Args {
			i = i.where(each, name)
		}
	}

	e, ok := condition.(*parser.AExpr)
	if !ok || e.Kind != parser.AExprOp || len(e.Op) != 1 {
		return i
	}

	op, column, constant := e.Op[0], e.Left, partOf(e.Right)
	if constant == nil {
		op, column, constant = map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}[op],
			e.Right, partOf(e.Left)
	}

	cast, ok := column.(*parser.TypeCast)
	if ok && slices.Contains(integerTypes, cast.Type.Names[len(cast.Type.Names)-1]) {
		column = cast.Arg // PostgreSQL casts a column to the base type of its domain.
	}

	ref, ok := column.(*parser.ColumnRef)
	if !ok || !slices.Equal(ref.Fields, []string{name}) || constant == nil || constant.number == nil {
		return i
	}

	switch n := *constant.number; op {
	case "<":
		i.highest = min(i.highest, max(n, math.MinInt64+1)-1)
	case "<=":
		i.highest = min(i.highest, n)
	case ">":
		i.lowest = max(i.lowest, min(n, math.MaxInt64-1)+1)
	case ">=":
		i.lowest = max(i.lowest, n)
	}

	return i
}

// boundPattern matches one bound of a range partition. It captures the first column's value, and the rest of the list.
const boundPattern = `\('?(-?\d+|MINVALUE|MAXVALUE)'?(,(?:[^'()]|'[^']*')*)?\)`

var rangeBounds = regexp.MustCompile(`^FOR VALUES FROM ` + boundPattern + ` TO ` + boundPattern + `$`)

// readPartitionRanges returns the range of each range partition in the first column of the partition key. A default
// partition, or one whose bounds are not integers, accepts any value.
//
// If the key has more columns, a bound can divide the rows that have one value. That value counts for the partition
// that begins there, so the last partition does not include its upper bound.
func readPartitionRanges(ctx context.Context, conn *pgclient.Conn) (partitionRanges, error) {
	ranges := partitionRanges{}
	var key columnKey
	var bounds string
	return ranges, conn.Each(ctx, `
SELECT c.oid, a.attname, pg_get_expr(c.relpartbound, 0)
FROM pg_partitioned_table p JOIN pg_attribute a ON a.attrelid = p.partrelid AND a.attnum = p.partattrs[0]
JOIN pg_inherits i ON i.inhparent = p.partrelid JOIN pg_class c ON c.oid = i.inhrelid
WHERE p.partstrat = 'r' AND c.relpartbound IS NOT NULL`, []any{&key.table, &key.name, &bounds}, func() {
		i := anyValue
		if m := rangeBounds.FindStringSubmatch(bounds); m != nil {
			if n, err := strconv.ParseInt(m[1], 10, 64); err == nil {
				i.lowest = n
				if strings.HasPrefix(m[2], ", MAXVALUE") && n < math.MaxInt64 {
					i.lowest++
				}
			}

			if n, err := strconv.ParseInt(m[3], 10, 64); err == nil {
				i.highest = n
				if !strings.HasPrefix(m[4], ", MAXVALUE") && n > math.MinInt64 {
					i.highest--
				}
			}
		}

		ranges[key] = append(ranges[key], i)
	})
}
