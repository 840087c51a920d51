package advance

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"seqd/server/sql/parser"
)

// The description of a result names the origin of a column only if the query selects it unchanged from a table. The
// plan also shows it through a cast, an aggregate, a UNION, a view and a partitioned table.

// columnName is the name of a table's column in an application's database.
type columnName struct{ schema, table, column string }

// planNode is a node in the output of EXPLAIN (VERBOSE, FORMAT JSON).
type planNode struct {
	Schema   string
	Relation string `json:"Relation Name"`
	Alias    string
	CTE      string `json:"CTE Name"`
	Subplan  string `json:"Subplan Name"` // such as "CTE recent" or "InitPlan 1 (returns $0)"; "" for an ordinary input
	Output   []string
	Plans    []*planNode
}

// wrapperAlias names the user's query, which is explained as a subquery, so that PostgreSQL qualifies every column.
const wrapperAlias = "seqd_query"

// tracePlan finds the columns from which the last column of a query's result is computed. The query has width columns.
func tracePlan(explained []byte, width int) (*tracer, error) {
	var plans []struct{ Plan *planNode }
	if err := json.Unmarshal(explained, &plans); err != nil {
		return nil, err
	}
	if len(plans) == 0 || plans[0].Plan == nil {
		return nil, errors.New("EXPLAIN has returned no plan")
	}

	t := &tracer{seen: map[nodeOutput]bool{}}
	t.collectSubplans(plans[0].Plan)
	t.trace(plans[0].Plan, width-1)
	return t, nil
}

// tracer follows an expression down a plan.
type tracer struct {
	subplans []*planNode
	seen     map[nodeOutput]bool // A recursive query refers to itself.

	found []columnName
	lost  bool // whether the expression also has an origin that the plan does not show
}

type nodeOutput struct {
	node  *planNode
	index int
}

func (t *tracer) collectSubplans(n *planNode) {
	if n.Subplan != "" {
		t.subplans = append(t.subplans, n)
	}
	for _, child := range n.Plans {
		t.collectSubplans(child)
	}
}

// inputs returns the children that supply the rows of a node.
func (n *planNode) inputs() []*planNode {
	return slices.DeleteFunc(slices.Clone(n.Plans), func(child *planNode) bool { return child.Subplan != "" })
}

// outputs returns the expressions of a node. One that only appends its inputs has none, and its parent shows those of
// the first.
func (n *planNode) outputs() []string {
	if inputs := n.inputs(); len(n.Output) == 0 && len(inputs) > 0 {
		return inputs[0].outputs()
	}
	return n.Output
}

// trace finds the origins of one output of a node.
func (t *tracer) trace(n *planNode, index int) {
	if t.seen[nodeOutput{n, index}] {
		return
	}

	t.seen[nodeOutput{n, index}] = true

	if len(n.Output) == 0 {
		for _, input := range n.inputs() {
			t.trace(input, index)
		}
		return
	}

	if index >= len(n.Output) {
		return
	}

	expression := n.Output[index]
	for _, subplan := range t.subplans {
		if usesSubplan(expression, subplan.Subplan) {
			t.trace(subplan, 0)
		}
	}

	if inputs := n.inputs(); n.Alias == wrapperAlias && len(inputs) == 1 {
		t.trace(inputs[0], index)
		return
	}
	if n.Alias != "" {
		t.traceScan(n, expression)
		return
	}

	for _, input := range n.inputs() {
		for i, output := range input.outputs() {
			isSame := strings.Trim(output, "()") == strings.Trim(expression, "()")
			if isSame || sharesReference(expression, output) {
				t.trace(input, i)
			}
		}
	}
}

// traceScan continues with a node that scans a table or a subquery.
func (t *tracer) traceScan(n *planNode, expression string) {
	subqueries := n.inputs()
	for _, subplan := range t.subplans {
		if subplan.Subplan == "CTE "+n.CTE {
			subqueries = append(subqueries, subplan)
		}
	}

	for _, ref := range references(expression) {
		if ref.alias != n.Alias {
			continue
		}

		if n.Relation == "" {
			isUserFunction := n.Schema != "" && n.Schema != "pg_catalog"
			t.lost = t.lost || isUserFunction
			for _, subquery := range subqueries {
				t.traceSubquery(subquery, ref.column)
			}
			continue
		}

		name := columnName{n.Schema, n.Relation, ref.column}
		if !slices.Contains(t.found, name) {
			t.found = append(t.found, name)
		}
	}
}

// traceSubquery follows a column of a subquery. The plan does not say which output that is, so this takes those that
// mention its name, or the only one that uses any column.
func (t *tracer) traceSubquery(n *planNode, column string) {
	var named, used []int
	for i, output := range n.outputs() {
		refs := references(output)
		if slices.ContainsFunc(refs, func(r reference) bool { return r.column == column }) {
			named = append(named, i)
		}
		if len(refs) > 0 || subplanResult.MatchString(output) {
			used = append(used, i)
		}
	}

	if named == nil && len(used) == 1 {
		named = used
	}

	t.lost = t.lost || (named == nil && used != nil)
	for _, i := range named {
		t.trace(n, i)
	}
}

// reference is a column in an expression, with the alias of its table or subquery.
type reference struct{ alias, column string }

var (
	// referenceOrLiteral also matches the literals, so that their content is skipped.
	referenceOrLiteral = regexp.MustCompile(`'[^']*'|("(?:[^"]|"")+"|\w+)\.("(?:[^"]|"")+"|\w+)`)
	// aliasSuffix matches what PostgreSQL adds to the alias of a partitioned table to name a partition.
	aliasSuffix = regexp.MustCompile(`(_\d+)+$`)
	// subplanResult matches the two ways in which an expression refers to a subplan. Both also occur in its name.
	subplanResult = regexp.MustCompile(`\$\d+|(Init|Sub)Plan \d+`)
)

// references returns the qualified columns in an expression.
func references(expression string) []reference {
	var all []reference
	for _, match := range referenceOrLiteral.FindAllString(expression, -1) {
		parts, err := parser.ParseNameList(match)
		if match[0] != '\'' && err == nil && len(parts) == 2 {
			all = append(all, reference{parts[0], parts[1]})
		}
	}

	return all
}

// sharesReference reports whether two expressions use the same column.
func sharesReference(a, b string) bool {
	table := func(r reference) string { return cmp.Or(aliasSuffix.ReplaceAllString(r.alias, ""), r.alias) }
	for _, x := range references(a) {
		isSame := func(y reference) bool { return x.column == y.column && table(x) == table(y) }
		if slices.ContainsFunc(references(b), isSame) {
			return true
		}
	}

	return false
}

// usesSubplan reports whether an expression uses a result of the subplan that has the given name.
func usesSubplan(expression, name string) bool {
	results := subplanResult.FindAllString(name, -1)
	used := subplanResult.FindAllString(expression, -1)
	return slices.ContainsFunc(used, func(result string) bool { return slices.Contains(results, result) })
}
