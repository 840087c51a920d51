package ddl

import (
	"fmt"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// likeness is a table that LIKE names, together with the parts to copy from it besides the columns.
type likeness struct {
	*engine.Table
	parts map[string]bool
}

// like handles LIKE … INCLUDING. It copies the columns of another table, including NOT NULL, and returns the other
// constraints to copy. copyRest copies the remaining parts once the new table exists.
func (m *tableMaker) like(l *parser.TableLike) ([]parser.Constraint, error) {
	found, err := m.s.FindRelation(l.Table, false)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", l.Table.Qualified()).
			At(int(l.Table.Pos))
	}

	t, ok := found.(*engine.Table)
	if !ok {
		_, name := found.Where()
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "relation \"%s\" is invalid in LIKE clause", name).
			At(int(l.Table.Pos))
	}
	if err := m.s.CheckRelationPrivilege(t.OID, acl.Select); err != nil {
		return nil, err
	}
	if err := m.s.Evaluator().AwaitRelation(t.OID); err != nil { // A temporary table has no commit that would wait.
		return nil, err
	}

	m.likes = append(m.likes, likeness{t, l.Options})
	m.s.copied = append(m.s.copied, t)
	m.s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		m.s.copied = append(m.s.copied, i)
		return true
	})

	for i := range t.Columns {
		if !t.Columns[i].Dropped {
			if err := m.likeColumn(t, int16(i+1), l.Options); err != nil {
				return nil, err
			}
		}
	}

	return m.likeConstraints(t, l.Options)
}

func (m *tableMaker) likeColumn(t *engine.Table, n int16, parts map[string]bool) error {
	c := t.ColumnAt(n)
	if c.Generated && parts["generated"] {
		x, err := query.ParseStored(m.s.Evaluator(), c.Default.Pieces[0])
		if err != nil {
			return err
		}
		m.generations = append(m.generations, generation{
			int16(len(m.table.Columns) + 1),
			&parser.Constraint{Expr: x, Text: c.Default.Pieces[0]},
		})
	}

	if c.Identity == 0 || !parts["identity"] {
		if err := m.copyColumn(c, parts["defaults"] && !c.Generated); err != nil {
			return err
		}
		if made := &m.table.Columns[len(m.table.Columns)-1]; parts["generated"] {
			made.Generated = c.Generated
			made.Virtual = c.Virtual
		}
		return nil
	}

	k := &columnMaker{tableMaker: m, c: engine.Column{Name: c.Name, Type: c.Type, Typmod: c.Typmod}}
	var options []parser.SeqOption
	var source *engine.Sequence

	m.s.Database().OwnedSequences(t.OID, func(q *engine.Sequence) bool {
		if q.OwnedBy.Column == n && q.OwnedBy.Identity {
			options = sequenceOptions(q)
			source = q
		}
		return true
	})

	if err := k.makeIdentity(c.Identity == 'a', options); err != nil {
		return err
	}

	if source != nil {
		if err := m.s.copyValueKind(source, k.sequences[len(k.sequences)-1].oid); err != nil {
			return err
		}
	}

	return m.append(k.c)
}

// sequenceOptions returns the options that create a sequence with the same parameters as q. As in PostgreSQL, its
// type is bigint regardless of the type of q.
func sequenceOptions(q *engine.Sequence) []parser.SeqOption {
	p := q.Params
	text := fmt.Sprintf("CREATE SEQUENCE s AS bigint START %d INCREMENT %d MINVALUE %d MAXVALUE %d CACHE %d",
		p.Start, p.Increment, p.Min, p.Max, p.Cache)
	if p.Cycle {
		text += " CYCLE"
	}

	r, err := parser.Parse(text)
	if err != nil {
		return nil
	}

	return r.Stmts[0].Stmt.(*parser.CreateSequenceStmt).Options
}

// likeConstraints returns the checks and keys of another table, as if the statement had them.
func (m *tableMaker) likeConstraints(t *engine.Table, parts map[string]bool) (list []parser.Constraint, err error) {
	names := func(numbers []int16) (names []string) {
		for _, n := range numbers {
			names = append(names, t.Columns[n-1].Name)
		}
		return names
	}

	for i := range t.Constraints {
		c := &t.Constraints[i]
		made := parser.Constraint{Deferrable: c.Deferrable, Deferred: c.Deferred, NotEnforced: c.NotEnforced}
		switch {
		case c.Kind == engine.ConstraintCheck && parts["constraints"]:
			made.Kind = parser.ConstraintCheck
			made.Name = c.Name
			made.Text = c.Check
			made.NoInherit = c.NoInherit
			if made.Expr, err = query.ParseStored(m.s.Evaluator(), c.Check); err != nil {
				return nil, err
			}
		case (c.Kind == engine.ConstraintPrimary || c.Kind == engine.ConstraintUnique) && parts["indexes"]:
			made.Kind = parser.ConstraintUnique
			if c.Kind == engine.ConstraintPrimary {
				made.Kind = parser.ConstraintPrimaryKey
			}
			made.Columns = names(c.Columns)
			if index, ok := m.s.Database().IndexByOID(c.Index); ok {
				made.Include = names(index.Include)
				made.NullsNotDistinct = index.NullsNotDistinct
			}
		default:
			continue
		}

		list = append(list, made)
	}

	return list, nil
}

// copyRest copies the indexes and column comments of the tables that LIKE names.
func (m *tableMaker) copyRest() error {
	for _, l := range m.likes {
		if l.parts["indexes"] {
			if err := m.copyIndexes(l.Table); err != nil {
				return err
			}
		}

		if !l.parts["comments"] {
			continue
		}

		for i := range l.Columns {
			text, ok := m.s.Database().Comment(engine.ClassRelation, l.OID, int32(i+1))
			_, n := m.table.Column(l.Columns[i].Name)
			if !ok || n == 0 {
				continue
			}

			err := m.s.Changes().SetComment(&engine.Comment{
				Class:  engine.ClassRelation,
				OID:    m.table.OID,
				Column: int32(n),
				Text:   text,
			})
			if err != nil {
				return err
			}
		}
	}

	return nil
}

func (m *tableMaker) copyIndexes(t *engine.Table) (err error) {
	var list []*engine.Index
	m.s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		if t.ConstraintOf(i.OID) == nil {
			list = append(list, i)
		}
		return true
	})

	for _, i := range list {
		next := *i
		next.Table = m.table.OID
		next.Schema = m.table.Schema
		next.Version = 0
		next.Columns = slices.Clone(i.Columns)
		next.Include = slices.Clone(i.Include)
		var names []string

		here := func(n int16) int16 {
			names = append(names, t.Columns[n-1].Name)
			_, n = m.table.Column(t.Columns[n-1].Name)
			return n
		}
		for k := range next.Columns {
			if c := &next.Columns[k]; c.Number > 0 {
				c.Number = here(c.Number)
			} else {
				x, err := query.ParseStored(m.s.Evaluator(), c.Expression)
				if err != nil {
					return err
				}
				names = append(names, query.IndexColumnName(m.s.Evaluator(), x))
			}
		}

		for k := range next.Include {
			next.Include[k] = here(next.Include[k])
		}

		next.Name = m.choose(m.table.Name, joinIndexColumns(names), "idx")
		if next.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
			return err
		}
		if err := m.s.Changes().Put(&next); err != nil {
			return err
		}
	}

	return nil
}
