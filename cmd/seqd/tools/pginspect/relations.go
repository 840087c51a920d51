package pginspect

import (
	"context"
	"regexp"
	"slices"
	"strconv"

	"seqd/cmd/seqd/tools/pgsql"
)

// relation is a table or a partition, as a node of its partition or inheritance hierarchy.
type relation struct {
	oid          uint32
	schema, name string
	stored       bool // whether it is an ordinary table, which stores rows, and not a partitioned or foreign one
	foreign      bool
	readable     bool // whether the current role may select from it directly
	partition    bool
	unlogged     bool
	parent       *relation // the first parent, if it inherits from several
	children     []*relation
	bytes        int64    // size without children and indexes
	measured     bool     // whether bytes is exact, and not the estimate of the last VACUUM or ANALYZE
	indexes      int      // number of indexes, all of which a query on the relation locks
	ordered      []string // columns whose maximum an index can find
	table        *Table
}

// asTable returns the Table for r. It returns the same one every time.
func (r *relation) asTable() *Table {
	if r.table == nil {
		r.table = &Table{OID: r.oid, Schema: r.schema, Name: r.name, Unlogged: r.unlogged, relation: r}
	}
	return r.table
}

// partitionRoot returns the topmost table of which r is a partition, or r itself if it is not a partition.
func (r *relation) partitionRoot() *relation {
	for r.partition && r.parent != nil {
		r = r.parent
	}
	return r
}

// family returns r and all its descendants.
func (r *relation) family() []*relation {
	all := []*relation{r}
	seen := map[*relation]bool{}
	for i := 0; i < len(all); i++ {
		for _, child := range all[i].children {
			if !seen[child] { // With multiple inheritance, there can be several paths to a table.
				all = append(all, child)
				seen[child] = true
			}
		}
	}

	return all
}

// readRelations reads all tables and their hierarchies. It locks none of them.
func (r *reader) readRelations(ctx context.Context) error {
	var row relation
	if err := r.conn.Each(ctx, `
SELECT c.oid, n.nspname, c.relname, c.relkind = 'r', c.relkind = 'f', c.relispartition, c.relpersistence = 'u',
  coalesce(has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE'), false),
  greatest(c.relpages, 0)::int8 * current_setting('block_size')::int8
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'f') AND c.relpersistence <> 't'`,
		[]any{&row.oid, &row.schema, &row.name, &row.stored, &row.foreign, &row.partition,
			&row.unlogged, &row.readable, &row.bytes}, func() {
			found := row
			r.relations[row.oid] = &found
		}); err != nil {
		return err
	}

	var childOID, parentOID uint32
	return r.conn.Each(ctx, "SELECT inhrelid, inhparent FROM pg_inherits ORDER BY inhrelid, inhseqno DESC",
		[]any{&childOID, &parentOID}, func() {
			if child, parent := r.relations[childOID], r.relations[parentOID]; child != nil && parent != nil {
				child.parent = parent
				parent.children = append(parent.children, child)
			}
		})
}

// columnInTree matches a column's number in a stored expression. Unlike pg_get_expr, reading that locks no table.
var columnInTree = regexp.MustCompile(`:varattno (\d+)`)

func (r *reader) readIndexes(ctx context.Context) error {
	var table uint32
	var valid bool
	var first, expressions string
	var i Index

	return r.conn.Each(ctx, `
SELECT i.indrelid, i.indisvalid, i.indkey::int2[], coalesce(a.attname::text, ''), i.indisunique, i.indisexclusion,
  i.indpred IS NOT NULL, m.amname = 'btree', coalesce(i.indexprs::text, '')
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am m ON m.oid = c.relam
LEFT JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = i.indkey[0]`,
		[]any{&table, &valid, &i.Columns, &first, &i.Unique, &i.Exclusion, &i.Partial, &i.Ordered, &expressions},
		func() {
			rel := r.relations[table]
			if rel == nil {
				return
			}

			rel.indexes++
			if valid && i.Ordered && !i.Partial {
				rel.ordered = append(rel.ordered, first)
			}

			if t := r.tables[table]; t != nil && valid && len(i.Columns) > 0 {
				index := i
				index.Columns = slices.Clone(i.Columns)
				for _, m := range columnInTree.FindAllStringSubmatch(expressions, -1) {
					number, _ := strconv.ParseInt(m[1], 10, 16)
					index.inExpressions = append(index.inExpressions, int16(number))
				}
				t.Indexes = append(t.Indexes, index)
			}
		})
}

// readSizes sets the size of each table, including all its partitions. For a relation that another session has
// locked, it keeps the planner's estimate.
func (r *reader) readSizes(ctx context.Context) error {
	var tasks []*task
	sizes := map[*relation]*int64{}
	for _, t := range r.tables {
		for _, rel := range t.relation.family() {
			if rel.stored && sizes[rel] == nil {
				sizes[rel] = new(int64)
				tasks = append(tasks, &task{
					sql: func() pgsql.Text {
						return pgsql.Format("SELECT coalesce(pg_relation_size(%d::oid), 0)", rel.oid)
					},
					into:      []any{sizes[rel]},
					relations: []uint32{rel.oid},
				})
			}
		}
	}

	if err := runTasks(ctx, r.conn, tasks); err != nil {
		return err
	}

	for _, t := range tasks {
		switch rel := r.relations[t.relations[0]]; t.err {
		case nil:
			rel.bytes = *sizes[rel]
			rel.measured = true
		case errLocked:
		default:
			return t.err
		}
	}

	for _, t := range r.tables {
		for _, rel := range t.relation.family() {
			if rel.stored {
				t.Bytes += rel.bytes
			}
		}
	}

	return nil
}
