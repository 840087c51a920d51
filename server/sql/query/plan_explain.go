package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// PlanNode is a plan node as EXPLAIN displays it. For simple plans, its costs imitate PostgreSQL's.
type PlanNode struct {
	Type string
	Text string // The node's line in the text format.
	// Strategy and About are key-value pairs for the structured formats. Strategy describes how the node works, and
	// About identifies the object on which it operates.
	Strategy, About [][2]string
	Start, Total    float64
	Rows            float64
	Width           int
	Output          []string // Output expressions for VERBOSE, if known.
	Details         []Detail // Additional lines below the node's own line.
	Relationship    string   // The "Parent Relationship" property.
	Children        []*PlanNode
	// Schema is the name of the function's schema, for a function scan. Explain derives it from schemaOID.
	Schema    string
	schemaOID engine.OID
}

// Detail is an additional property of a PlanNode, such as its sort key. Formats other than text display List, if it
// is set, as a list.
type Detail struct {
	Key, Text string
	List      []string
}

// Explain returns the plan as a tree. It includes the output expressions only if the plan has a single node.
func (p *Plan) Explain(s Session) *PlanNode {
	if p.change != nil {
		return p.change.explain().nameSchemas(s)
	}

	n := explainQuery(p.root).nameSchemas(s)
	if len(n.Children) == 0 && p.root.op == parser.SetOpNone {
		for _, e := range p.root.targets {
			text, ok := deparse(e, s, false)
			if !ok {
				n.Output = nil
				break
			}
			n.Output = append(n.Output, namespace.NameObjects(s, text))
		}
	}

	return n
}

// ShowNullExtension adapts the tree that Explain has returned to clients that infer from it which result columns can
// be NULL. Rust's sqlx trusts the NOT NULL constraint of a column's table, unless the column is in the Output of the
// inner side of an outer join. It searches only from the root through outer joins, and finds a column by its text.
// If any column can be null-extended, the new root is therefore a left join whose inner side lists all such columns.
func (p *Plan) ShowNullExtension(root *PlanNode) *PlanNode {
	q := p.root
	first := 0
	if p.change != nil {
		q = p.change.q
		first = p.change.from
	}
	if q.nullExtended == nil {
		return root
	}

	if left := [2]string{"Join Type", "Left"}; !slices.Contains(root.About, left) {
		root = over(root, "Nested Loop", "Nested Loop Left Join")
		root.About = [][2]string{left}
		root.Children = append(root.Children, &PlanNode{Type: "Result", Text: "Result", Rows: 1, Relationship: "Inner"})
	}

	seen := map[string]int{}
	for i, column := range q.cols {
		text := column.Name
		if c, ok := q.targets[first+i].(*columnExpr); ok {
			text = c.fullName()
		}

		for name := text; seen[text] > 0; seen[name]++ {
			text = name + "_" + itoa(seen[name])
		}

		seen[text]++
		root.Output = append(root.Output, text)
	}

	inner := root.Children[1]
	for _, i := range q.nullExtended {
		inner.Output = append(inner.Output, root.Output[i])
	}

	return root
}

// nameSchemas sets Schema in all nodes of a tree, and returns the tree.
func (n *PlanNode) nameSchemas(s Session) *PlanNode {
	if schema, ok := s.Database().SchemaByOID(n.schemaOID); ok {
		n.Schema = schema.Name
	}

	for _, child := range n.Children {
		child.nameSchemas(s)
	}

	return n
}

// explain returns the ModifyTable node, whose child is the query that finds the rows.
func (m *modification) explain() *PlanNode {
	verb := [...]string{"Insert", "Update", "Delete", "Merge"}[m.verb]
	child := explainQuery(m.q)
	if child.Width == 0 {
		child.Width = m.width()
	}

	n := over(child, "ModifyTable", "", [2]string{"Operation", verb})
	table := scanNode(verb, "Relation Name", m.guard.rel.t.Name, m.table.alias)
	n.Text = table.Text
	n.About = table.About
	n.Rows = 0
	n.Width = 0
	if m.returns {
		n.Rows, n.Width = child.Rows, m.q.width()
	}

	if on := m.onConflict; on != nil {
		n.Details = []Detail{{Key: "Conflict Resolution", Text: "NOTHING"}}
		if on.update {
			n.Details[0].Text = "UPDATE"
		}

		if on.keys != nil {
			names := make([]string, len(on.keys))
			for i, k := range on.keys {
				names[i] = k.index.Name
			}
			n.Details = append(n.Details, Detail{Key: "Conflict Arbiter Indexes", List: names})
		}
	}

	return n
}

// width returns the width of the query's rows, which consist of the new values and the old row's ctid.
func (m *modification) width() int {
	w := 0
	for _, a := range m.set {
		if a.column != inCell {
			w += typeWidth(Column{Type: m.guard.rel.columns[a.column].Type})
		}
	}

	if m.verb != verbInsert {
		w += int(pgtypes.Size(pgtypes.TID))
	}

	return w
}

// over returns a parent node for child, initialized with the child's costs.
func over(child *PlanNode, typ, text string, strategy ...[2]string) *PlanNode {
	child.Relationship = "Outer"
	return &PlanNode{
		Type:     typ,
		Text:     text,
		Strategy: strategy,
		Start:    child.Start,
		Total:    child.Total,
		Rows:     child.Rows,
		Width:    child.Width,
		Children: []*PlanNode{child},
	}
}

// explainQuery builds the nodes of a query from the bottom up.
func explainQuery(q *query) *PlanNode {
	n := explainBase(q)
	n.Width = q.width()

	if q.group != nil {
		text := "Aggregate"
		strategy := "Plain"
		if len(q.group.keys) > 0 {
			text = "HashAggregate"
			strategy = "Hashed"
		}

		n = over(n, "Aggregate", text, [2]string{"Strategy", strategy}, [2]string{"Partial Mode", "Simple"})
		n.Start = n.Total + n.Rows*callCost
		n.Total = n.Start + 0.01

		if len(q.group.keys) == 0 {
			n.Rows = 1
		}
	}

	if len(q.srfs) > 0 {
		n = over(n, "ProjectSet", "ProjectSet")
		n.Rows *= 1000
		n.Total += n.Rows * 0.005
	}

	if q.distinct && len(q.sort) == 0 {
		n = over(n, "Aggregate", "HashAggregate", [2]string{"Strategy", "Hashed"}, [2]string{"Partial Mode", "Simple"})
	}
	if len(q.sort) > 0 {
		n = over(n, "Sort", "Sort")
		n.Start = n.Total
	}
	if len(q.on) > 0 || (q.distinct && len(q.sort) > 0) {
		n = over(n, "Unique", "Unique")
	}
	if q.limit != nil || q.offset != nil {
		n = over(n, "Limit", "Limit")
		q.limitCost(n)
	}

	return n
}

// limitCost scales a node's cost and row count to the rows that LIMIT requests.
func (q *query) limitCost(c *PlanNode) {
	n := c.Rows
	if k, ok := q.limit.(*constExpr); ok && !k.v.IsNull() {
		n = min(n, float64(k.v.Int()))
	}
	if c.Rows > 0 {
		c.Total = c.Start + (c.Total-c.Start)*n/c.Rows
	}

	c.Rows = n
}

func (q *query) width() int {
	w := 0
	for _, c := range q.cols {
		w += typeWidth(c)
	}
	return w
}

func typeWidth(c Column) int {
	if n := pgtypes.Size(c.Type); n > 0 {
		return int(n)
	}
	return 32
}

// explainBase returns the node for what the query reads from.
func explainBase(q *query) *PlanNode {
	switch {
	case q.op != parser.SetOpNone:
		n := &PlanNode{Type: "Append", Text: "Append"}
		if q.op != parser.SetOpUnion {
			n = &PlanNode{
				Type:     "SetOp",
				Text:     "HashSetOp " + setOpName(q.op),
				Strategy: [][2]string{{"Strategy", "Hashed"}},
			}
		}
		l, r := explainQuery(q.left), explainQuery(q.right)
		l.Relationship = "Member"
		r.Relationship = "Member"
		n.Start = l.Start
		n.Total = l.Total + r.Total + 0.03
		n.Rows = l.Rows + r.Rows
		n.Children = []*PlanNode{l, r}
		return n
	case q.from == nil:
		return &PlanNode{Type: "Result", Text: "Result", Total: 0.01, Rows: 1}
	}

	return explainSource(q.from, q)
}

// callCost is PostgreSQL's cpu_operator_cost, the cost per row of each call in the select list.
const callCost = 0.0025

func (q *query) calls() float64 {
	n := 0.0
	for _, e := range q.targets {
		anyExpr(e, func(e expr) bool {
			if _, ok := e.(*callExpr); ok {
				n++
			}
			return false
		})
	}

	return n
}

// scanNode returns a node that scans a named object.
func scanNode(typ, key, name, alias string) *PlanNode {
	text := typ + " on " + parser.QuoteIdent(name)
	if alias == "" {
		alias = name
	}
	if alias != name {
		text += " " + parser.QuoteIdent(alias)
	}

	n := &PlanNode{Type: typ, Text: text}
	if key != "" {
		n.About = append(n.About, [2]string{key, name})
	}

	n.About = append(n.About, [2]string{"Alias", alias})
	return n
}

// explainSource returns the node for an item of FROM.
func explainSource(src source, q *query) *PlanNode {
	var c *PlanNode
	switch n := src.(type) {
	case *hashedSource:
		return explainSource(n.relationSource, q)

	case *relationSource:
		c = scanNode("Seq Scan", "Relation Name", n.name, n.alias)
		c.Total = 1.01
		c.Rows = 1

	case *functionSource:
		c = scanNode("Function Scan", "Function Name", n.name, n.alias)
		c.Start = callCost
		c.Rows = 1
		c.schemaOID = engine.PgCatalogNamespace
		if call := n.funcs[0].call; call != nil && call.user != nil {
			c.schemaOID = call.user.fn.Schema
		}
		if n.funcs[0].set {
			c.Rows = setRows(&n.funcs[0])
		}

		c.Total = callCost + 0.01*max(1, c.Rows)

	case *valuesSource:
		c = scanNode("Values Scan", "", "*VALUES*", "")
		c.Rows = float64(len(n.rows))
		c.Total = c.Rows * 0.0125

	case *cteSource:
		c = scanNode("CTE Scan", "CTE Name", n.cte.name, n.alias)
		c.Total = 0.02
		c.Rows = 1

	case *subquerySource:
		return explainQuery(n.q)

	case *joinSource:
		return explainJoin(n, q)

	default:
		c = &PlanNode{Type: "Result", Text: "Result", Total: 0.01, Rows: 1}
	}

	c.Width = q.width()
	if q.group == nil && q.srfs == nil {
		c.Total += c.Rows * q.calls() * callCost
	}

	return c
}

var joinTypes = map[parser.JoinType]string{parser.JoinLeft: "Left", parser.JoinRight: "Right", parser.JoinFull: "Full"}

func explainJoin(j *joinSource, q *query) *PlanNode {
	n := &PlanNode{Type: "Nested Loop", Text: "Nested Loop", About: [][2]string{{"Join Type", "Inner"}}}
	if kind := joinTypes[j.kind]; kind != "" {
		n.Text = "Nested Loop " + kind + " Join"
		n.About[0][1] = kind
	}

	l, r := explainSource(j.left, q), explainSource(j.right, q)
	l.Relationship = "Outer"
	r.Relationship = "Inner"
	n.Start = l.Start + r.Start
	n.Total = l.Total + l.Rows*r.Total
	n.Rows = l.Rows * r.Rows
	n.Width = l.Width + r.Width
	n.Children = []*PlanNode{l, r}

	return n
}

// setRows estimates the number of rows that a function returns. It is exact for a series with constant bounds.
func setRows(f *fromFunction) float64 {
	if f.call != nil && f.call.Fn.Name == "generate_series" {
		lo, ok1 := f.call.args[0].(*constExpr)
		hi, ok2 := f.call.args[1].(*constExpr)
		if ok1 && ok2 && len(f.call.args) == 2 && hi.v.Int() >= lo.v.Int() && f.call.t != pgtypes.Numeric {
			return float64(hi.v.Int()-lo.v.Int()) + 1
		}
	}

	return 1000
}
