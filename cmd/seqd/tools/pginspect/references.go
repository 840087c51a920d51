package pginspect

import (
	"context"
	"slices"
)

// readForeignKeys returns, for each referenced column, the columns that reference it. At both ends of a foreign
// key, a column of a partition is reported as the column of its root table.
func (r *reader) readForeignKeys(ctx context.Context) (map[columnKey][]Column, error) {
	keys := map[columnKey][]Column{}
	var from, to, kind uint32
	var referenced string
	var modifier int32
	var text bool
	var c Column

	err := r.conn.Each(ctx, `
WITH pairs AS (
  SELECT coalesce(CASE WHEN c.relispartition THEN pg_partition_root(c.oid)::oid END, c.oid) AS root,
    k.conrelid, k.confrelid, unnest(k.conkey) AS col, unnest(k.confkey) AS refcol
  FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid WHERE k.contype = 'f' AND k.conparentid = 0)
SELECT p.root, a.attnum, a.attname, a.atttypid, a.atttypmod, t.typcategory = 'S', p.confrelid, referenced.attname
FROM pairs p JOIN pg_attribute own ON own.attrelid = p.conrelid AND own.attnum = p.col
JOIN pg_attribute a ON a.attrelid = p.root AND a.attname = own.attname JOIN pg_type t ON t.oid = a.atttypid
JOIN pg_attribute referenced ON referenced.attrelid = p.confrelid AND referenced.attnum = p.refcol
JOIN pg_class c ON c.oid = p.root JOIN pg_namespace n ON n.oid = c.relnamespace
ORDER BY n.nspname, c.relname, a.attnum`,
		[]any{&from, &c.Number, &c.Name, &kind, &modifier, &text, &to, &referenced}, func() {
			if r.relations[from] == nil || r.relations[to] == nil {
				return
			}
			c.Table = r.relations[from].asTable()
			c.Type, c.Capacity = r.columnType(kind, modifier, text)
			key := columnKey{r.relations[to].partitionRoot().oid, referenced}
			keys[key] = append(keys[key], c)
		})

	return keys, err
}

// readReferences follows foreign keys, transitively, from the columns that hold each sequence's values.
func (r *reader) readReferences(ctx context.Context) error {
	keys, err := r.readForeignKeys(ctx)
	if err != nil {
		return err
	}

	keyOf := func(c *Column) columnKey { return columnKey{c.Table.relation.partitionRoot().oid, c.Name} }
	for _, s := range r.db.Sequences {
		queue := slices.DeleteFunc(slices.Clone(s.Columns), func(c *Column) bool { return !c.HoldsValues() })
		seen := map[columnKey]bool{}
		for _, c := range queue {
			seen[keyOf(c)] = true
		}

		for ; len(queue) > 0; queue = queue[1:] {
			for _, c := range keys[keyOf(queue[0])] {
				if seen[keyOf(&c)] {
					continue
				}
				seen[keyOf(&c)], r.tables[c.Table.OID] = true, c.Table
				c.Formula = queue[0].Formula
				c.Referenced = queue[0]
				s.References = append(s.References, &c)
				queue = append(queue, &c)
			}
		}
	}

	return nil
}
