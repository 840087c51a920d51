package randomsql

import (
	"strconv"
	"strings"

	"seqd/server/sql/pgtypes"
)

// query generates a SELECT or VALUES. Later expressions and subqueries can use the names that it defines.
func (m *Maker) query(depth int) string {
	around := m.column
	defer func() { m.column = around }()

	switch {
	case depth <= 0:
		return "SELECT " + m.expr(m.anyType(), 0)
	case m.oneIn(10):
		return m.values(depth)
	case m.oneIn(10):
		return "(" + m.query(depth-1) + ") " + pick(m, []string{"UNION", "UNION ALL", "INTERSECT", "EXCEPT ALL"}) +
			" (" + m.query(depth-1) + ")" + m.tail(depth)
	case m.oneIn(10):
		name := m.name()
		return "WITH " + pick(m, []string{"", "RECURSIVE "}) + name + " AS (" + m.query(depth-1) +
			") SELECT " + m.targets(depth) + " FROM " + name + m.tail(depth)
	}

	from := m.from(depth)
	out := "SELECT " + pick(m, []string{"", "", "", "DISTINCT ", "DISTINCT ON (1) "}) + m.targets(depth) + from
	if m.oneIn(3) {
		out += " WHERE " + m.expr(pgtypes.Bool, depth-1)
	}
	if m.oneIn(8) {
		out += " GROUP BY " + m.grouping(depth)
	}
	if m.oneIn(20) {
		out += " HAVING " + m.expr(pgtypes.Bool, depth-1)
	}

	return out + m.tail(depth)
}

func (m *Maker) name() string {
	return pick(m, []string{"a", "b", "c", "x"}) + strconv.Itoa(m.IntN(3))
}

func (m *Maker) targets(depth int) string {
	if len(m.column) > 0 && m.oneIn(6) {
		return "*"
	}

	return m.many(1, 3, ", ", func() string {
		e := m.expr(m.anyType(), depth)
		if m.oneIn(4) {
			e += " AS " + m.name()
		}
		return e
	})
}

func (m *Maker) values(depth int) string {
	types := make([]pgtypes.OID, 1+m.IntN(3))
	for i := range types {
		types[i] = m.anyType()
	}

	row := func() string {
		list := make([]string, len(types))
		for i, t := range types {
			list[i] = m.expr(t, depth-1)
		}
		return "(" + strings.Join(list, ", ") + ")"
	}

	return "VALUES " + m.many(1, 3, ", ", row)
}

// tail writes the clauses that may follow any query.
func (m *Maker) tail(depth int) string {
	out := ""
	if m.oneIn(4) {
		key := func() string {
			return pick(m, []string{"1", "1", m.expr(pgtypes.Int4, depth-1)}) +
				pick(m, []string{"", " DESC", " NULLS FIRST", " USING > NULLS LAST"})
		}
		out += " ORDER BY " + m.many(1, 2, ", ", key)
	}

	if m.oneIn(4) {
		out += pick(m, []string{" LIMIT 2", " OFFSET 1", " FETCH NEXT ROW ONLY", " LIMIT " + m.expr(pgtypes.Int8, 1),
			" OFFSET " + m.expr(pgtypes.Int8, 0), " FOR UPDATE"})
	}

	return out
}

func (m *Maker) grouping(depth int) string {
	item := func() string {
		return pick(m, []string{"1", m.expr(pgtypes.Int4, depth-1), m.expr(pgtypes.Text, depth-1)})
	}
	list := func() string { return m.many(1, 3, ", ", item) }
	return pick(m, []string{"", "DISTINCT "}) +
		pick(m, []string{
			list(),
			list(),
			"ROLLUP (" + list() + ")",
			"CUBE (" + list() + ")",
			"GROUPING SETS (" + list() + ", (), CUBE (" + list() + "))",
		})
}

// from writes FROM with its items. Expressions may use their columns from then on.
func (m *Maker) from(depth int) string {
	if m.oneIn(4) {
		return ""
	}

	var out strings.Builder
	out.WriteString(" FROM " + m.fromItem(depth))
	for m.oneIn(3) {
		switch m.IntN(4) {
		case 0:
			out.WriteString(", " + m.fromItem(depth))
		case 1:
			out.WriteString(pick(m, []string{" NATURAL JOIN ", " CROSS JOIN ", " NATURAL FULL JOIN "}) + m.fromItem(depth))
		default:
			out.WriteString(pick(m, []string{" JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN "}) + m.fromItem(depth))
			out.WriteString(pick(m, []string{" ON true", " USING (" + m.name() + ")", " ON " + m.expr(pgtypes.Bool, depth-1)}))
		}
	}

	return out.String()
}

func (m *Maker) fromItem(depth int) string {
	alias := m.name()
	column := m.name()
	item := ""
	switch m.IntN(6) {
	case 0:
		item = pick(m, lists().relations)
	case 1:
		item = pick(m, []string{"s", "t", "only t", "t*"})
	case 2:
		item = "(" + m.values(depth) + ")"
	case 3:
		item = pick(m, []string{"", "LATERAL "}) + "(" + m.query(depth-1) + ")"
	case 4:
		item = "generate_series(1, 3)"
	default:
		item = m.call(pick(m, lists().sets), depth-1)
		if m.oneIn(4) {
			item = "ROWS FROM (" + item + ", " + m.call(pick(m, lists().sets), depth-1) + ")"
		}
		item += pick(m, []string{"", " WITH ORDINALITY"})
	}

	m.column = append(m.column[:len(m.column):len(m.column)], column, alias+"."+column, alias)
	if strings.HasPrefix(item, "json") && m.oneIn(2) {
		return item + " AS " + alias + "(" + column + " " + pgtypes.Format(m.anyType()) + ")"
	}

	return item + " AS " + alias + pick(m, []string{"(" + column + ")", "(" + column + ")",
		"(" + column + ")", "(" + column + ")", "(" + column + ", " + m.name() + ")"})
}
