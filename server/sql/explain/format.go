package explain

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// report holds the data that EXPLAIN prints.
type report struct {
	node     *query.PlanNode // Root of the plan; nil for a utility statement.
	rows     int64           // Number of rows counted by ANALYZE.
	first    string          // Time to the first row in milliseconds.
	planning string          // Planning time in milliseconds.
	total    string          // Execution time in milliseconds.
}

const noPlan = "Utility statements have no plan structure"

// property is a key and its value in structured EXPLAIN output. The value is stored in one of five fields,
// depending on its type:
//   - text: a string
//   - raw: a number or Boolean
//   - list: a list of strings
//   - group: a nested object
//   - groups: a list of objects
type property struct {
	key    string
	text   *string
	raw    string
	list   []string
	group  []property
	groups [][]property
	item   string // XML element name for each object in the groups field.
	many   bool   // The value is a list of objects, even if the groups field is empty.
}

func quoted(key, text string) property { return property{key: key, text: &text} }

// properties returns the properties of a plan node, in the order in which PostgreSQL prints them.
func (o *options) properties(n *query.PlanNode, x *report) []property {
	list := []property{quoted("Node Type", n.Type)}
	for _, p := range n.Strategy {
		list = append(list, quoted(p[0], p[1]))
	}

	if n.Relationship != "" {
		list = append(list, quoted("Parent Relationship", n.Relationship))
	}

	list = append(list, property{key: "Parallel Aware", raw: "false"}, property{key: "Async Capable", raw: "false"})
	for _, p := range n.About {
		list = append(list, quoted(p[0], p[1]))
		if o.verbose && p[0] == "Function Name" {
			list = append(list, quoted("Schema", n.Schema))
		}
	}

	if o.costs {
		list = append(list, property{key: "Startup Cost", raw: fmt.Sprintf("%.2f", n.Start)}, property{
			key: "Total Cost",
			raw: fmt.Sprintf("%.2f", n.Total),
		}, property{key: "Plan Rows", raw: fmt.Sprintf("%.0f", n.Rows)},
			property{key: "Plan Width", raw: fmt.Sprint(n.Width)})
	}

	if o.analyze && n == x.node {
		if o.timing {
			list = append(list, property{key: "Actual Startup Time", raw: x.first},
				property{key: "Actual Total Time", raw: x.total})
		}
		list = append(list, property{key: "Actual Rows", raw: fmt.Sprint(x.rows)},
			property{key: "Actual Loops", raw: "1"})
	}

	if o.verbose && n.Output != nil {
		list = append(list, property{key: "Output", list: n.Output})
	}

	for _, d := range n.Details {
		if d.List != nil {
			list = append(list, property{key: d.Key, list: d.List})
		} else {
			list = append(list, quoted(d.Key, d.Text))
		}
	}

	if n.Type == "Append" {
		list = append(list, property{key: "Subplans Removed", raw: "0"})
	}

	if len(n.Children) > 0 {
		plans := property{key: "Plans", item: "Plan", many: true}
		for _, c := range n.Children {
			plans.groups = append(plans.groups, o.properties(c, x))
		}
		list = append(list, plans)
	}

	return list
}

// tree returns the complete EXPLAIN output for the JSON, YAML and XML formats.
func (o *options) tree(x *report) []property {
	list := []property{{key: "Plan", group: o.properties(x.node, x)}}
	if o.summary {
		list = append(list, property{key: "Planning Time", raw: x.planning})
	}

	if o.analyze {
		list = append(list, property{key: "Triggers", item: "Trigger", many: true})
		if o.summary {
			list = append(list, property{key: "Execution Time", raw: x.total})
		}
	}

	return list
}

// show returns the result rows of EXPLAIN: one per line in text format, or a single document in the other formats.
func (o *options) show(x *report) []string {
	var b strings.Builder
	switch o.format {
	case "json":
		b.WriteString("[\n  ")
		if x.node == nil {
			writeJSONText(&b, noPlan)
		} else {
			writeJSON(&b, o.tree(x), 2)
		}
		b.WriteString("\n]")

	case "yaml":
		b.WriteString("- ")
		if x.node == nil {
			writeJSONText(&b, noPlan)
		} else {
			writeYAML(&b, o.tree(x), 2)
		}

	case "xml":
		b.WriteString("<explain xmlns=\"http://www.postgresql.org/2009/explain\">\n")
		if x.node == nil {
			b.WriteString("  <Utility-Statement/>\n")
		} else {
			b.WriteString("  <Query>\n")
			writeXML(&b, o.tree(x), 4)
			b.WriteString("  </Query>\n")
		}

		b.WriteString("</explain>")

	default:
		return o.lines(x)
	}

	return []string{b.String()}
}

func (o *options) lines(x *report) []string {
	if x.node == nil {
		return []string{noPlan}
	}

	lines := o.nodeLines(nil, x.node, 0, x)
	if o.summary {
		lines = append(lines, "Planning Time: "+x.planning+" ms")
		if o.analyze {
			lines = append(lines, "Execution Time: "+x.total+" ms")
		}
	}

	return lines
}

func (o *options) nodeLines(lines []string, n *query.PlanNode, depth int, x *report) []string {
	prefix := ""
	below := "  "
	if depth > 0 {
		prefix = strings.Repeat("      ", depth-1) + "  ->  "
		below = strings.Repeat("      ", depth) + "  "
	}

	line := prefix + n.Text
	if o.verbose && n.Type == "Function Scan" {
		line = strings.Replace(line, " on ", " on "+parser.QuoteIdent(n.Schema)+".", 1)
	}
	if o.costs {
		line += fmt.Sprintf("  (cost=%.2f..%.2f rows=%.0f width=%d)", n.Start, n.Total, n.Rows, n.Width)
	}

	if o.analyze && n == x.node {
		line += " (actual "
		if o.timing {
			line += "time=" + x.first + ".." + x.total + " "
		}
		line += fmt.Sprintf("rows=%d loops=1)", x.rows)
	}

	lines = append(lines, line)
	if o.verbose && n.Output != nil {
		lines = append(lines, below+"Output: "+strings.Join(n.Output, ", "))
	}

	for _, d := range n.Details {
		lines = append(lines, below+d.Key+": "+d.Text+strings.Join(d.List, ", "))
	}

	for _, c := range n.Children {
		lines = o.nodeLines(lines, c, depth+1, x)
	}

	return lines
}

func writeJSONText(b *strings.Builder, text string) {
	var line strings.Builder
	e := json.NewEncoder(&line)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // Encoding a string cannot fail.
	b.WriteString(strings.TrimSuffix(line.String(), "\n"))
}

func writeJSONList(b *strings.Builder, list []string) {
	for i, text := range list {
		if i > 0 {
			b.WriteString(", ")
		}
		writeJSONText(b, text)
	}
}

func writeJSON(b *strings.Builder, group []property, indent int) {
	in := "\n" + strings.Repeat(" ", indent+2)
	b.WriteString("{")

	for i, p := range group {
		if i > 0 {
			b.WriteString(",")
		}

		b.WriteString(in)
		writeJSONText(b, p.key)
		b.WriteString(": ")

		switch {
		case p.text != nil:
			writeJSONText(b, *p.text)

		case p.list != nil:
			b.WriteString("[")
			writeJSONList(b, p.list)
			b.WriteString("]")

		case p.group != nil:
			writeJSON(b, p.group, indent+2)

		case p.many:
			b.WriteString("[")
			for k, g := range p.groups {
				if k > 0 {
					b.WriteString(",")
				}
				b.WriteString(in + "  ")
				writeJSON(b, g, indent+4)
			}

			b.WriteString(in + "]")

		default:
			b.WriteString(p.raw)
		}
	}

	b.WriteString("\n" + strings.Repeat(" ", indent) + "}")
}

// writeYAML writes a group of properties. The caller has already indented the first line.
func writeYAML(b *strings.Builder, group []property, indent int) {
	in := "\n" + strings.Repeat(" ", indent)
	for i, p := range group {
		if i > 0 {
			b.WriteString(in)
		}

		b.WriteString(p.key + ": ")

		switch {
		case p.text != nil:
			writeJSONText(b, *p.text)
		case p.list != nil:
			for _, text := range p.list {
				b.WriteString(in + "  - ")
				writeJSONText(b, text)
			}
		case p.group != nil:
			b.WriteString(in + "  ")
			writeYAML(b, p.group, indent+2)
		case p.many:
			for _, g := range p.groups {
				b.WriteString(in + "  - ")
				writeYAML(b, g, indent+4)
			}
		default:
			b.WriteString(p.raw)
		}
	}
}

var notInTag = regexp.MustCompile(`[^-A-Za-z0-9_.]`)

var xmlText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#x0d;")

func writeXML(b *strings.Builder, group []property, indent int) {
	in := strings.Repeat(" ", indent)
	for _, p := range group {
		tag := notInTag.ReplaceAllString(p.key, "-")
		switch {
		case p.text != nil:
			b.WriteString(in + "<" + tag + ">" + xmlText.Replace(*p.text) + "</" + tag + ">\n")
			continue
		case p.list == nil && p.group == nil && !p.many:
			b.WriteString(in + "<" + tag + ">" + p.raw + "</" + tag + ">\n")
			continue
		}

		b.WriteString(in + "<" + tag + ">\n")
		for _, text := range p.list {
			b.WriteString(in + "  <Item>" + xmlText.Replace(text) + "</Item>\n")
		}

		writeXML(b, p.group, indent+2)
		for _, g := range p.groups {
			b.WriteString(in + "  <" + p.item + ">\n")
			writeXML(b, g, indent+4)
			b.WriteString(in + "  </" + p.item + ">\n")
		}

		b.WriteString(in + "</" + tag + ">\n")
	}
}
