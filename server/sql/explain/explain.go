// Package explain executes EXPLAIN. It checks the options, times the statement, and prints its plan as text, JSON, YAML
// or XML in PostgreSQL's layout.
//
// The caller supplies two functions: one plans the explained statement, and the other runs it. The plan nodes come from
// package query. ANALYZE measures only the whole statement, so only the root node shows actual times and rows.
package explain

import (
	"fmt"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// Run executes EXPLAIN and returns its rows, which have one column of type ColumnType.
//
// plan returns the root of the explained statement's plan, or nil for a utility statement. Its argument is true for
// the form of EXPLAIN from which drivers infer nullability (see query.Plan.ShowNullExtension). start is called only for
// ANALYZE. It starts that plan and returns its rows, or nil if the statement has finished without returning any.
func Run(
	stmt *parser.ExplainStmt,
	plan func(nullability bool) (*query.PlanNode, error),
	start func() (query.Rows, error),
) ([]string, error) {
	o, err := readOptions(stmt.Options)
	if err != nil {
		return nil, err
	}

	began := time.Now()
	node, err := plan(o.verbose && o.format == "json" && !o.analyze)
	if err != nil {
		return nil, err
	}

	x := &report{node: node, planning: millis(time.Since(began))}
	if !o.analyze {
		return o.show(x), nil
	}

	switch stmt.Query.(type) {
	case *parser.ExecuteStmt, *parser.DeclareCursorStmt:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"seqd does not support EXPLAIN ANALYZE for EXECUTE or DECLARE statements").
			WithHint("Run EXPLAIN ANALYZE on the underlying query instead.")
	}

	if node != nil {
		if err := x.measure(start); err != nil {
			return nil, err
		}
	}

	return o.show(x), nil
}

// measure runs the explained statement. It counts the rows and discards them.
func (x *report) measure(start func() (query.Rows, error)) error {
	began := time.Now()
	rows, err := start()
	if rows == nil || err != nil {
		x.total = millis(time.Since(began))
		x.first = x.total
		return err
	}

	defer rows.Close()

	for {
		row, err := rows.Next()
		if err != nil {
			return err
		}
		if x.rows == 0 {
			x.first = millis(time.Since(began))
		}
		if row == nil {
			x.total = millis(time.Since(began))
			return nil
		}

		x.rows++
	}
}

func millis(d time.Duration) string { return fmt.Sprintf("%.3f", float64(d.Nanoseconds())/1e6) }

// options holds the EXPLAIN options that have an effect in seqd.
type options struct {
	analyze, costs, verbose, timing, summary bool
	format                                   string
}

// readOptions parses and validates the options, like the first part of PostgreSQL's ExplainQuery.
func readOptions(list []parser.ExplainOption) (*options, error) {
	o := &options{format: "text"}
	on := map[string]bool{"costs": true}
	for _, e := range list {
		name := strings.ToLower(e.Name)
		switch name {
		case "analyze", "buffers", "costs", "settings", "summary", "timing", "verbose", "wal":
			v := true
			ok := true
			if e.Value != "" {
				v, ok = pgtypes.ParseBoolText(e.Value)
			}
			if !ok {
				return o, sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a Boolean value", name)
			}
			on[name] = v

		case "format":
			switch e.Value {
			case "text", "json", "xml", "yaml":
				o.format = e.Value
			case "":
				return o, sqlstate.New(sqlstate.SyntaxError, "format requires a parameter")
			default:
				return o, sqlstate.Errorf(sqlstate.InvalidParameterValue,
					"unrecognized value for EXPLAIN option \"format\": \"%s\"", e.Value).At(int(e.Pos))
			}

		case "generic_plan", "memory", "serialize":
			return o, sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support the EXPLAIN option %s",
				strings.ToUpper(name)).
				WithHint("Omit the option.").At(int(e.Pos))

		default:
			return o, sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized EXPLAIN option \"%s\"", e.Name).At(int(e.Pos))
		}
	}

	for _, needs := range []string{"wal", "timing"} {
		if on[needs] && !on["analyze"] {
			return o, sqlstate.Errorf(sqlstate.InvalidParameterValue, "EXPLAIN option %s requires ANALYZE",
				strings.ToUpper(needs))
		}
	}

	unless := func(name string, otherwise bool) bool {
		if v, set := on[name]; set {
			return v
		}
		return otherwise
	}

	o.analyze = on["analyze"]
	o.costs = on["costs"]
	o.verbose = on["verbose"]
	o.timing, o.summary = unless("timing", o.analyze), unless("summary", o.analyze)
	return o, nil
}

// ColumnType returns the type of EXPLAIN's result column, like PostgreSQL's ExplainResultDesc.
func ColumnType(list []parser.ExplainOption) pgtypes.OID {
	typ := pgtypes.OID(pgtypes.Text)
	for _, e := range list {
		if strings.EqualFold(e.Name, "format") {
			switch e.Value {
			case "json":
				typ = pgtypes.JSON
			case "xml":
				typ = pgtypes.XML
			default:
				typ = pgtypes.Text
			}
		}
	}

	return typ
}
