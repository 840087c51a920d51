package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// writtenItem is a FROM item with the names that it gets in the deparsed text. The text uses the current names of
// relations and columns, and adds aliases where those names would change the meaning of the query.
type writtenItem struct {
	syntax             parser.TableRef
	src                source
	alias              *parser.Alias
	relation           engine.OID
	originalName, name string // Names in the original query and in the output; "" for a join without an alias.
	columns            []*writtenColumn
	left, right        *writtenItem
	using              []*writtenColumn
}

// writtenColumn is a column of a writtenItem.
type writtenColumn struct {
	of   *writtenItem
	slot int
	// originalName is the column's name in the original query, or "" if the column was added later. own is its name
	// without an alias, and name is its name in the output. Both are "" if the column was dropped.
	originalName, own, name string
	joined                  []*writtenColumn // Columns joined to this one by USING, which must have the same name.
	below                   *writtenColumn   // For a column of an aliased join, the underlying column inside the join.
}

// nameFrom chooses the names for the FROM items of a query.
func (w *viewWriter) nameFrom(l *writtenLevel) {
	sources := make([]source, len(l.stmt.From))
	src := l.q.from
	for i := len(sources) - 1; i >= 0; i-- {
		sources[i] = src
		if i > 0 {
			j := src.(*joinSource)
			sources[i] = j.right
			src = j.left
		}
	}

	var all []*writtenColumn
	for i, ref := range l.stmt.From {
		l.from = append(l.from, w.nameItem(ref, sources[i]))
		all = append(all, l.from[i].columns...)
	}

	for _, c := range all {
		if c.of.name == "" { // A column merged by FULL JOIN cannot be qualified, so its name must be unique.
			reserve(all, c, c.name)
		}
	}
}

func (w *viewWriter) nameItem(ref parser.TableRef, src source) *writtenItem {
	w.step()
	item := &writtenItem{syntax: ref, src: src}
	switch n := ref.(type) {
	case *parser.RangeVar:
		item.alias = n.Alias
		item.originalName = n.Name
		item.name = n.Name
		if c, ok := src.(*cteSource); ok {
			for i := range c.cte.cols {
				item.add(c.slot+i, c.cte.cols[i].name)
			}
		} else {
			w.nameRelation(item, n)
		}
	case *parser.RangeSubselect:
		sub := src.(*subquerySource)
		item.alias = n.Alias
		item.originalName = unnamedSubquery
		item.name = unnamedSubquery
		for i, c := range sub.q.cols {
			item.add(sub.slot+i, c.Name)
		}
	case *parser.RangeFunction:
		item.nameFunctions(n)
	case *parser.JoinExpr:
		w.nameJoin(item, n)
		if n.Alias == nil {
			return item
		}
	}

	if item.alias != nil {
		item.originalName = item.alias.Name
		item.name = item.alias.Name
		item.aliasColumns(item.alias.Columns)
	}

	l := w.here()
	item.name = unusedName(item.name, w.relationNamed)
	l.relations = append(l.relations, item)
	taken := map[string]bool{}
	for _, added := range []bool{false, true} { // Columns that were added later get their names last.
		for _, c := range item.columns {
			l.columns[c.slot] = c
			if c.name != "" && added == (c.originalName == "") {
				c.name = unusedName(c.name, func(name string) bool { return taken[name] })
				taken[c.name] = true
			}
		}
	}

	return item
}

func (item *writtenItem) add(slot int, name string) *writtenColumn {
	c := &writtenColumn{of: item, slot: slot, originalName: name, own: name, name: name}
	item.columns = append(item.columns, c)
	return c
}

// aliasColumns applies column aliases in order, skipping columns that were added after the view was created.
func (item *writtenItem) aliasColumns(names []string) {
	for _, c := range item.columns {
		if c.originalName == "" || len(names) == 0 {
			continue
		}
		c.originalName = names[0]
		names = names[1:]
		if c.name != "" {
			c.name = c.originalName
		}
	}
}

func (w *viewWriter) relationNamed(name string) bool {
	return slices.ContainsFunc(w.levels, func(l *writtenLevel) bool {
		return slices.ContainsFunc(l.relations, func(r *writtenItem) bool { return r.name == name })
	})
}

// unusedName returns name, or else name_1, name_2 and so on, truncated to the maximum identifier length.
func unusedName(name string, taken func(string) bool) string {
	const longest = 63
	next := name
	for i := 1; taken(next); i++ {
		suffix := "_" + itoa(i)
		next = strings.ToValidUTF8(name[:min(len(name), longest-len(suffix))], "") + suffix
	}

	return next
}

// rename renames a column and the columns that are joined to it.
func (c *writtenColumn) rename(name string) {
	if c.name == name {
		return
	}

	c.name = name
	for _, other := range c.joined {
		other.rename(name)
	}
}

// reserve gives the name to c, and renames all other columns in list that have this name.
func reserve(list []*writtenColumn, c *writtenColumn, name string) {
	c.rename(name)
	for _, other := range list {
		if other.name == name && other != c {
			other.rename(unusedName(name, func(name string) bool {
				named := func(c *writtenColumn) bool { return c.name == name }
				return slices.ContainsFunc(list, named) || slices.ContainsFunc(other.of.columns, named)
			}))
		}
	}
}

func (w *viewWriter) nameRelation(item *writtenItem, n *parser.RangeVar) {
	r := w.v.items[n]
	x, _ := w.v.binding(n)
	item.relation = x.OID
	_, item.name, _ = namespace.RelationByOID(w.s, x.OID)

	now := r.current
	for _, original := range r.columns {
		name := ""
		if len(now) > 0 && now[0].slot == original.slot {
			name = now[0].name
			now = now[1:]
		}
		item.add(original.slot, name).originalName = original.name
	}

	for _, c := range now {
		item.add(c.slot, c.name).originalName = ""
	}

	for _, c := range r.system {
		w.here().columns[c.slot] = &writtenColumn{of: item, name: c.name}
	}
}

func (item *writtenItem) nameFunctions(n *parser.RangeFunction) {
	src := item.src.(*functionSource)
	item.alias = n.Alias
	item.originalName = src.alias
	item.name = src.alias
	written, _ := unnested(n)
	for i, f := range src.funcs {
		switch {
		case len(f.out) > 0:
			for k, o := range f.out {
				item.add(f.slot+k, o.name)
			}
		case f.call != nil && len(f.call.Fn.Out) == 1 && f.call.Fn.Out[0].Name != "":
			item.add(f.slot, f.call.Fn.Out[0].Name)
		case len(src.funcs) == 1:
			item.add(f.slot, src.alias)
		default:
			item.add(f.slot, (&scope{a: &analyzer{}}).figureName(written[i]))
		}
	}

	if src.ordinality {
		item.add(src.ordSlot, "ordinality")
	}
}

// known returns the column that has the given name in the original query, or nil.
func (item *writtenItem) known(name string) *writtenColumn {
	i := slices.IndexFunc(item.columns, func(c *writtenColumn) bool { return c.originalName == name })
	if i >= 0 && name != "" {
		return item.columns[i]
	}
	return nil
}

func (w *viewWriter) nameJoin(item *writtenItem, n *parser.JoinExpr) {
	j := item.src.(*joinSource)
	item.left, item.right = w.nameItem(n.Left, j.left), w.nameItem(n.Right, j.right)
	item.alias = n.Alias
	using := n.Using
	for _, c := range item.left.columns {
		w.step()
		if n.Natural && item.right.known(c.originalName) != nil {
			using = append(using, c.originalName)
		}
	}

	for _, name := range using {
		left, right := item.left.known(name), item.right.known(name)
		if left == nil || right == nil {
			w.unknown = true
			continue
		}

		reserve(item.left.columns, left, name)
		reserve(item.right.columns, right, name)
		left.joined, right.joined = append(left.joined, right), append(right.joined, left)
		item.using = append(item.using, w.merged(j, left, right))
	}

	columns := append(item.left.columns, item.right.columns...) // A chain of joins shares one array.
	if using != nil {
		others := slices.DeleteFunc(slices.Clone(columns), func(c *writtenColumn) bool {
			w.step()
			return slices.Contains(using, c.originalName)
		})
		columns = slices.Concat(item.using, others)
	}

	if n.Alias == nil {
		item.columns = columns
		return
	}

	for _, c := range columns {
		outer := item.add(c.slot, c.name)
		outer.originalName = c.originalName
		outer.below = c
	}
}

// merged returns the column that results from joining left and right with USING.
func (w *viewWriter) merged(j *joinSource, left, right *writtenColumn) *writtenColumn {
	either := func(e expr) bool {
		c, ok := e.(*columnExpr)
		return ok && (c.slot == left.slot || c.slot == right.slot)
	}
	for _, m := range j.merged {
		if anyExpr(m.e, either) {
			both := (&writtenItem{}).add(m.slot, left.name)
			if c, ok := m.e.(*columnExpr); ok && c.slot == right.slot {
				both.of = right.of
			}
			both.joined, left.joined = []*writtenColumn{left}, append(left.joined, both)
			w.here().columns[m.slot] = both
			return both
		}
	}

	if j.kind == parser.JoinRight {
		return right
	}

	return left
}

// column returns the column of FROM that an expression reads.
func (w *viewWriter) column(e *columnExpr) *writtenColumn {
	if c := w.levels[len(w.levels)-1-e.level].columns[e.slot]; c != nil {
		return c
	}
	w.unknown = true
	return &writtenColumn{of: &writtenItem{}}
}

func (w *viewWriter) fromItem(item *writtenItem) {
	var names []string
	renamed := item.relation == 0 && item.alias != nil && item.alias.Columns != nil
	for _, c := range item.columns {
		w.step()
		if c.name != "" && (item.name != "" || item.left == nil) { // A join without an alias lists no names.
			names = append(names, c.name)
			renamed = renamed || c.name != c.own
		}
	}

	own := ""
	switch n := item.syntax.(type) {
	case *parser.RangeVar:
		own = w.relation(item)
	case *parser.RangeSubselect:
		w.putIf(n.Lateral, "LATERAL ")
		w.put("(")
		w.query(n.Query, item.src.(*subquerySource).q, heading{})
		w.put(")")
	case *parser.RangeFunction:
		w.functions(item, n, names)
		return
	case *parser.JoinExpr:
		w.join(item, n)
		if n.Alias == nil {
			return
		}
	}

	w.putIf(renamed || item.alias != nil || item.name != own, " ", parser.QuoteIdent(item.name))
	w.putIf(renamed, "(", quotedNames(names), ")")
}

// relation writes the name of a relation or a WITH item, and returns it without its schema.
func (w *viewWriter) relation(item *writtenItem) string {
	if c, ok := item.src.(*cteSource); ok {
		w.put(parser.QuoteIdent(c.cte.name))
		return c.cte.name
	}

	schema, name, _ := namespace.RelationByOID(w.s, item.relation)
	hidden := slices.ContainsFunc(w.levels, func(l *writtenLevel) bool {
		return slices.ContainsFunc(l.q.ctes, func(c *cte) bool { return c.name == name })
	})

	in, _ := namespace.SchemaName(w.s, schema)
	w.putIf(hidden || !namespace.RelationVisible(w.s, item.relation, schema, name), parser.QuoteIdent(in), ".")
	w.put(parser.QuoteIdent(name))
	return name
}

func (w *viewWriter) functions(item *writtenItem, n *parser.RangeFunction, names []string) {
	src := item.src.(*functionSource)
	w.putIf(n.Lateral || slices.ContainsFunc(src.funcs, func(f fromFunction) bool { return !slotsOf(f.e).empty() }),
		"LATERAL ")
	defined := func(f *fromFunction) bool { return f.call != nil && f.call.Record != nil }

	definitions := func(f *fromFunction) {
		w.put("(")
		w.commas(len(f.out), func(i int) {
			w.put(parser.QuoteIdent(f.call.Out[i].Name), " ",
				pgtypes.FormatTypmod(f.out[i].typ, f.call.Record[i].Typmod))
		})
		w.put(")")
	}

	switch first := &src.funcs[0]; {
	case len(src.funcs) == 1 && !defined(first):
		w.tableFunction(first.e)

	case len(src.funcs) == 1 &&
		slices.EqualFunc(names, first.call.Out, func(name string, o builtin.OutArg) bool { return name == o.Name }):
		w.expr(first.e, true)
		w.put(" ", parser.QuoteIdent(item.name))
		definitions(first)
		return

	case len(src.funcs) > 1 && len(n.Functions) == 1:
		w.put("UNNEST(")
		w.commas(len(src.funcs), func(i int) { w.expr(src.funcs[i].call.args[0], true) })
		w.put(")")

	default:
		w.put("ROWS FROM(")
		w.commas(len(src.funcs), func(i int) {
			w.tableFunction(src.funcs[i].e)
			if defined(&src.funcs[i]) {
				w.put(" AS ")
				definitions(&src.funcs[i])
			}
		})

		w.put(")")
	}

	w.putIf(src.ordinality, " WITH ORDINALITY")
	w.put(" ", parser.QuoteIdent(item.name), "(", quotedNames(names), ")")
}

// tableFunction writes an expression in the form of a call, because FROM allows no other expression.
func (w *viewWriter) tableFunction(e expr) {
	call := false
	switch n := e.(type) {
	case *callExpr:
		call = n.op == "" && !n.cast
	case *coalesceExpr, *minMaxExpr, *nullIfExpr, *valueFuncExpr:
		call = true
	}

	w.putIf(!call, "CAST(")
	w.expr(e, call)
	w.putIf(!call, " AS ", pgtypes.FormatTypmod(e.typ(), e.typmod()), ")")
}

func (w *viewWriter) join(item *writtenItem, n *parser.JoinExpr) {
	if n.Alias != nil { // The join's alias is not visible inside the join.
		columns := w.here().columns
		for _, c := range item.columns {
			columns[c.slot] = c.below
		}

		defer func() {
			for _, c := range item.columns {
				columns[c.slot] = c
			}
		}()
	}

	on := item.src.(*joinSource).on
	kind, outer := map[parser.JoinType]string{
		parser.JoinLeft:  "LEFT ",
		parser.JoinRight: "RIGHT ",
		parser.JoinFull:  "FULL ",
	}[n.Type]
	if !outer && on == nil {
		kind = "CROSS "
	}

	enclosed := !w.pretty || n.Alias != nil
	nested := w.pretty && item.right.name == ""
	w.putIf(enclosed, "(")
	w.fromItem(item.left)
	w.clause("     " + kind + "JOIN ")
	w.putIf(nested, "(")
	w.fromItem(item.right)
	w.putIf(nested, ")")

	switch {
	case item.using != nil:
		w.put(" USING (")
		w.commas(len(item.using), func(i int) { w.put(parser.QuoteIdent(item.using[i].name)) })
		w.put(")")
		w.putIf(n.UsingAlias != "" && !w.relationNamed(n.UsingAlias), " AS ", parser.QuoteIdent(n.UsingAlias))
	case on != nil:
		w.put(" ON ")
		w.wrapped(func() { w.expr(on, false) })
	case outer:
		w.put(" ON TRUE")
	}

	w.putIf(enclosed, ")")
}
