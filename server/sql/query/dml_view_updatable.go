package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// viewLayer is one of the views through which a statement modifies rows.
type viewLayer struct {
	*viewSession
	// obstacle is the reason why the view is not automatically updatable. If it is set, the fields below are not.
	obstacle string
	from     *parser.RangeVar
	below    engine.OID
	columns  []viewColumn
	read     *columnUse // The columns that the view's query reads from the underlying relation.
}

// viewColumn is the underlying column that a view column maps to, or the reason why there is none.
type viewColumn struct {
	number   int16
	obstacle string
}

const (
	notSingle      = "Views that do not select from a single table or view are not automatically updatable."
	withoutColumns = "Views that have no updatable columns are not automatically updatable."
)

// layerOf determines whether a view is automatically updatable, and which of its columns are.
func layerOf(s Session, t *engine.Table, outer *viewSession) (*viewLayer, error) {
	v, err := openView(s, t, outer)
	if err != nil {
		return nil, err
	}

	q, a, err := v.inspect()
	if err != nil {
		return nil, sqlstate.CopyAt(err, 0)
	}

	l := &viewLayer{viewSession: v, obstacle: v.obstacleIn(q)}
	v.items = nil
	if l.obstacle != "" {
		return l, nil
	}

	l.from = v.stmt.From[0].(*parser.RangeVar)
	l.below = a.reads[0].relation
	l.read = a.reads[0].use
	for _, e := range q.targets[:len(q.cols)] {
		switch c, ok := e.(*columnExpr); {
		case !ok:
			l.columns = append(l.columns,
				viewColumn{obstacle: "View columns that are not columns of their base relation are not updatable."})
		case c.attnum < 0:
			l.columns = append(l.columns,
				viewColumn{obstacle: "View columns that refer to system columns are not updatable."})
		default:
			l.columns = append(l.columns, viewColumn{number: c.attnum})
		}
	}

	return l, nil
}

// obstacleIn returns the reason why the view's rows do not map one-to-one to rows of a single relation, or "".
func (v *viewSession) obstacleIn(q *query) string {
	switch stmt := v.stmt; {
	case stmt.Distinct:
		return "Views containing DISTINCT are not automatically updatable."
	case len(stmt.GroupBy) > 0:
		return "Views containing GROUP BY are not automatically updatable."
	case stmt.Having != nil:
		return "Views containing HAVING are not automatically updatable."
	case stmt.Op != parser.SetOpNone:
		return "Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable."
	case stmt.With != nil:
		return "Views containing WITH are not automatically updatable."
	case stmt.Limit != nil || stmt.Offset != nil:
		return "Views containing LIMIT or OFFSET are not automatically updatable."
	case q.group != nil:
		return "Views that return aggregate functions are not automatically updatable."
	case len(q.windows) > 0:
		return "Views that return window functions are not automatically updatable."
	case len(q.srfs) > 0:
		return "Views that return set-returning functions are not automatically updatable."
	case len(stmt.From) != 1:
		return notSingle
	}

	if n, ok := v.stmt.From[0].(*parser.RangeVar); !ok || v.items[n].noRow {
		return notSingle
	}

	return ""
}

// obstacleTo returns why a kind of statement can't change the view, or "".
func (l *viewLayer) obstacleTo(v verb) string {
	if l.obstacle == "" && v != verbDelete &&
		!slices.ContainsFunc(l.columns, func(c viewColumn) bool { return c.number > 0 }) {
		return withoutColumns
	}
	return l.obstacle
}

// doing returns the verb as it appears in an error such as "cannot insert into".
func (v verb) doing() string { return [...]string{"insert into", "update", "delete from"}[v] }

func errNotUpdatable(v verb, view, obstacle string) error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot %s view \"%s\"", v.doing(), view).
		WithDetail("%s", obstacle).
		WithHint("To enable %s the view, provide an INSTEAD OF %s trigger or an unconditional ON %[2]s DO INSTEAD rule.",
			[...]string{"inserting into", "updating", "deleting from"}[v], v.tag())
}

// CheckViewOption rejects WITH CHECK OPTION on a view that is not automatically updatable.
func CheckViewOption(s Session, t *engine.Table) error {
	if t.View.Option("check_option") == "" {
		return nil
	}

	l, err := layerOf(s, t, nil)
	if err != nil || l.obstacleTo(verbUpdate) == "" {
		return err
	}

	return sqlstate.New(sqlstate.FeatureNotSupported,
		"WITH CHECK OPTION is supported only on automatically updatable views").
		WithHint("%s", l.obstacleTo(verbUpdate))
}

// viewStack lists the views between a statement and its base table, starting with the view that the statement names.
type viewStack []*viewLayer

// stackOf follows a view down to its table.
func stackOf(s Session, t *engine.Table, v verb) (stack viewStack, table *engine.Table, err error) {
	var outer *viewSession
	for t.View != nil {
		l, err := layerOf(s, t, outer)
		if err != nil {
			return nil, nil, err
		}
		if obstacle := l.obstacleTo(v); obstacle != "" {
			return nil, nil, errNotUpdatable(v, t.Name, obstacle)
		}

		stack = append(stack, l)
		outer = l.viewSession
		var ok bool
		if t, ok = s.Database().TableByOID(l.below); !ok {
			_, name, _ := namespace.RelationByOID(s, l.below)
			return nil, nil, sqlstate.Errorf(sqlstate.InsufficientPrivilege,
				"permission denied: \"%s\" is a system catalog", name)
		}
	}

	return stack, t, nil
}

// column maps a column number of the topmost view to a column number of the base table.
func (stack viewStack) column(number int16, v verb) (int16, error) {
	for _, l := range stack {
		c := l.columns[number-1]
		if c.number == 0 {
			return 0, sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"",
				v.doing(), l.t.Columns[number-1].Name, l.t.Name).
				WithDetail("%s", c.obstacle)
		}
		number = c.number
	}

	return number, nil
}

// Updatable implements function.Session.
func (r *execution) Updatable(view *engine.Table) (deletes bool, columns []int16) {
	stack, _, err := stackOf(r.Session, view, verbDelete)
	if err != nil {
		return false, nil
	}

	for i := range view.Columns {
		if _, err := stack.column(int16(i+1), verbUpdate); err == nil {
			columns = append(columns, int16(i+1))
		}
	}

	return true, columns
}
