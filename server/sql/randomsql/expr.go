package randomsql

import (
	"strings"

	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// concrete returns a type to use where a polymorphic one is declared.
func (m *Maker) concrete(t pgtypes.OID) pgtypes.OID {
	info, ok := pgtypes.TypeByOID(t)
	if !ok || info.Kind != 'p' {
		return t
	}

	simple := pick(m, []pgtypes.OID{pgtypes.Int4, pgtypes.Text, pgtypes.Numeric, pgtypes.Float8,
		pgtypes.Bool, pgtypes.Timestamptz, pgtypes.Interval, pgtypes.Int8})
	if strings.Contains(info.Name, "array") || m.oneIn(6) {
		return pgtypes.ArrayOf(simple)
	}

	return simple
}

// function chooses a function to call, mostly one whose types have literals.
func (m *Maker) function() *builtin.Function {
	if m.mistake() {
		return pick(m, lists().all)
	}
	return pick(m, lists().usual)
}

// expr generates an expression, usually of type t.
func (m *Maker) expr(t pgtypes.OID, depth int) string {
	t = m.concrete(t)
	if depth <= 0 || m.oneIn(3) {
		if len(m.column) > 0 && m.oneIn(3) {
			if m.wild {
				return pick(m, m.column)
			}
			return pick(m, m.column) + "::text::" + pgtypes.Format(t)
		}
		return m.literal(t)
	}

	depth--
	elem := pgtypes.ElemOf(t)
	switch n := m.IntN(14); {
	case m.mistake():
		return m.operation(pick(m, lists().operators), depth)
	case n < 4:
		if list := lists().giving[t]; len(list) > 0 {
			return m.call(pick(m, list), depth)
		}
		return m.call(m.function(), depth)
	case n < 6:
		if list := lists().yielding[t]; len(list) > 0 {
			return m.operation(pick(m, list), depth)
		}
	case n == 6:
		return "CAST(" + m.expr(pick(m, []pgtypes.OID{t, pgtypes.Text, m.anyType()}), depth) +
			" AS " + pgtypes.Format(t) + ")"
	case n == 7 && elem == 0:
		return "(" + m.expr(pgtypes.ArrayOf(t), depth) + ")[" + m.expr(pgtypes.Int4, 0) + "]"
	case n == 7:
		return "(" + m.expr(t, depth) + ")[" + m.expr(pgtypes.Int4, 0) + ":" + pick(m, []string{"", "2"}) + "]"
	case n < 12 && t == pgtypes.Bool:
		return m.compared(m.anyType(), depth)
	case n < 12 && elem != 0:
		return m.array(elem, depth)
	}

	return m.construct(t, depth)
}

func (m *Maker) array(elem pgtypes.OID, depth int) string {
	list := func() string { return m.many(1, 3, ", ", func() string { return m.expr(elem, depth) }) }
	switch m.IntN(4) {
	case 0:
		return "ARRAY(SELECT " + m.expr(elem, depth) + m.from(depth) + ")"
	case 1:
		return "ARRAY[[" + list() + "], [" + list() + "]]"
	case 2:
		return "ARRAY[]::" + pgtypes.Format(elem) + "[]"
	}

	return "ARRAY[" + list() + "]"
}

// construct generates an expression that has special syntax.
func (m *Maker) construct(t pgtypes.OID, depth int) string {
	e := func() string { return m.expr(t, depth) }
	list := func() string { return m.many(1, 3, ", ", e) }
	switch m.IntN(8) {
	case 0:
		return "CASE WHEN " + m.expr(pgtypes.Bool, depth) + " THEN " + e() + " ELSE " + e() + " END"
	case 1:
		return "CASE " + e() + " WHEN " + e() + " THEN " + e() + " END"
	case 2:
		return pick(m, []string{"coalesce", "greatest", "least"}) + "(" + list() + ")"
	case 3:
		return "nullif(" + e() + ", " + e() + ")"
	case 4:
		return "(SELECT " + e() + m.from(depth) + " LIMIT 1)"
	case 5:
		return "((ROW(" + e() + ", " + e() + ")).f" + pick(m, []string{"1", "2"}) + ")"
	case 6:
		return "(" + m.query(depth) + ")"
	}

	return pick(m, []string{
		"current_date", "localtime(0)", "current_timestamp(9)", "user", "current_catalog", "$1", "$2",
	}) +
		"::text::" + pgtypes.Format(t)
}

// compared writes a predicate.
func (m *Maker) compared(t pgtypes.OID, depth int) string {
	e := func() string { return m.expr(t, depth) }
	switch m.IntN(10) {
	case 0:
		return "(" + e() + " IN (" + m.many(1, 3, ", ", e) + "))"
	case 1:
		return "(" + e() + pick(m, []string{" = ANY ", " <> ALL ", " < SOME "}) + "(" +
			m.expr(pgtypes.ArrayOf(t), depth) + "))"
	case 2:
		return "(" + e() + pick(m, []string{" IN ", " = ANY ", " >= ALL ", " NOT IN "}) + "(" + m.query(depth) + "))"
	case 3:
		return "(" + e() + pick(m, []string{" BETWEEN ", " NOT BETWEEN SYMMETRIC "}) + e() + " AND " + e() + ")"
	case 4:
		return "(" + e() + pick(m, []string{
			" IS NULL", " IS NOT TRUE", " IS DISTINCT FROM 1", " IS UNKNOWN", " IS NFKC NORMALIZED", " IS DOCUMENT",
		}) + ")"
	case 5:
		return "(" + e() + pick(m, []string{" LIKE ", " NOT ILIKE ", " SIMILAR TO "}) + e() +
			pick(m, []string{"", " ESCAPE '#'", " ESCAPE ''"}) + ")"
	case 6:
		return "((" + e() + ", " + e() + ")" +
			pick(m, []string{" = ", " < ", " <> ", " OVERLAPS ", " IS DISTINCT FROM "}) + "(" + e() + ", " + e() + "))"
	case 7:
		return "(NOT " + e() + pick(m, []string{" AND ", " OR "}) + e() + ")"
	case 8:
		return "EXISTS (" + m.query(depth) + ")"
	}

	return "(" + e() + " AT TIME ZONE " + e() + ")"
}

func (m *Maker) operation(o *builtin.Operator, depth int) string {
	right := m.expr(o.Right, depth)
	if o.Left == 0 {
		return "(" + o.Name + " " + right + ")"
	}
	return "(" + m.expr(o.Left, depth) + " " + o.Name + " " + right + ")"
}

// call generates a function call, occasionally with arguments that the function does not accept.
func (m *Maker) call(f *builtin.Function, depth int) string {
	var args []string
	for i, t := range f.Args {
		if m.mistake() {
			t = m.anyType()
		}
		arg := m.expr(t, depth)
		if i < len(f.ArgNames) && f.ArgNames[i] != "" && m.oneIn(20) {
			arg = parser.QuoteIdent(f.ArgNames[i]) + " => " + arg
		}
		args = append(args, arg)
	}

	if n := len(args); n > 0 {
		switch {
		case f.Variadic != 0 && m.oneIn(2), m.mistake():
			args[n-1] = "VARIADIC " + args[n-1]
		case f.Variadic != 0:
			args[n-1] = m.many(1, 3, ", ", func() string { return m.expr(f.Variadic, depth) })
		case m.mistake(), f.Defaults > 0 && m.oneIn(2):
			args = args[:n-1]
		}
	}

	name := parser.QuoteIdent(f.Name)
	if f.Schema != "pg_catalog" || m.oneIn(20) {
		name = f.Schema + "." + name
	}

	return name + "(" + m.distinct(f) + strings.Join(args, ", ") + m.ordered(f) + ")" + m.behind(f)
}

func (m *Maker) distinct(f *builtin.Function) string {
	if (f.Kind == 'a' && m.oneIn(5)) || m.mistake() {
		return "DISTINCT "
	}
	return ""
}

func (m *Maker) ordered(f *builtin.Function) string {
	if (f.Kind == 'a' && m.oneIn(6)) || m.mistake() {
		return " ORDER BY " + m.expr(pgtypes.Int4, 1)
	}
	return ""
}

// behind generates the clauses that can follow the arguments of an aggregate or a window function.
func (m *Maker) behind(f *builtin.Function) string {
	out := ""
	if (f.Kind == 'a' && m.oneIn(6)) || m.mistake() {
		out = pick(m, []string{
			" FILTER (WHERE true)",
			" FILTER (WHERE " + m.expr(pgtypes.Bool, 1) + ")",
			" WITHIN GROUP (ORDER BY " + m.expr(pgtypes.Int4, 1) + ")",
		})
	}
	if f.Kind == 'w' || (f.Kind == 'a' && m.oneIn(4)) || m.mistake() {
		out += " OVER (" + m.window() + ")"
	}

	return out
}

func (m *Maker) window() string {
	out := ""
	if m.oneIn(3) {
		out = "PARTITION BY " + m.expr(pgtypes.Int4, 1)
	}
	if m.oneIn(2) {
		out += " ORDER BY " + m.expr(pgtypes.Int4, 1)
	}

	if m.oneIn(3) {
		bound := func() string {
			return pick(m, []string{
				"UNBOUNDED PRECEDING",
				"CURRENT ROW",
				"UNBOUNDED FOLLOWING",
				m.expr(pgtypes.Int8, 0) + " PRECEDING",
				m.expr(pgtypes.Int8, 0) + " FOLLOWING",
			})
		}
		out += pick(m, []string{" ROWS", " RANGE", " GROUPS"}) + " BETWEEN " + bound() + " AND " + bound() +
			pick(m, []string{"", " EXCLUDE TIES", " EXCLUDE GROUP", " EXCLUDE CURRENT ROW"})
	}

	return out
}
