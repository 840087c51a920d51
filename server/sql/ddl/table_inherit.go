package ddl

import (
	"fmt"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// seqd does not support inheritance or partitioning. While a dump is being restored, it creates each child as an
// independent table with all its columns, and records the child's parents. The setval guard uses that record to detect
// that a query on a parent would miss rows (see dumprules.Tables.WhyIncomplete).

// inherit returns the elements of a table in PostgreSQL's column order: the columns of its parents come first. It
// stores those columns in m.inherited. An element without a type stands for a column that only a parent defines.
// The inherited constraints come last.
func (m *tableMaker) inherit(c *parser.CreateTableStmt) ([]parser.TableElement, error) {
	var elements []parser.TableElement
	own := slices.Clone(c.Elements)
	m.inherited = map[string]*engine.Column{}
	for _, name := range c.Parents {
		parent, err := m.s.RequireTableOID(name)
		if err == nil {
			err = m.s.CheckRelationPrivilege(parent, acl.Select)
		}

		if err != nil {
			if err = m.s.Omit(OmitMissing, err); err != nil {
				return nil, err
			}
			continue
		}

		t, ok := m.s.Database().TableByOID(parent)
		if !ok {
			continue
		}
		if own, err = m.inheritConstraints(own, t, c.Unsupported == "PARTITION OF"); err != nil {
			return nil, err
		}

		for i := range t.Columns {
			column := &t.Columns[i]
			if column.Dropped || m.inherited[column.Name] != nil {
				continue
			}

			m.inherited[column.Name] = column
			at := slices.IndexFunc(own, func(e parser.TableElement) bool {
				return e.Column != nil && e.Column.Name == column.Name
			})
			if at < 0 {
				elements = append(elements, parser.TableElement{Column: &parser.TableColumn{Name: column.Name}})
				continue
			}

			elements = append(elements, own[at])
			own = slices.Delete(own, at, at+1)
		}
	}

	return append(elements, own...), nil
}

// inheritConstraints appends the check constraints of a parent to the elements of its child. A partition also gets the
// parent's keys and indexes. As in PostgreSQL, check constraints with the same name are merged.
func (m *tableMaker) inheritConstraints(
	elements []parser.TableElement, parent *engine.Table, partition bool,
) ([]parser.TableElement, error) {
	parts := map[string]bool{"constraints": true, "indexes": partition}
	m.likes = append(m.likes, likeness{parent, parts})
	list, err := m.likeConstraints(parent, parts)
	for i := range list {
		named := func(c parser.Constraint) bool { return c.Name != "" && c.Name == list[i].Name }
		if !list[i].NoInherit && !slices.ContainsFunc(elements, func(e parser.TableElement) bool {
			return (e.Constraint != nil && named(*e.Constraint)) ||
				(e.Column != nil && slices.ContainsFunc(e.Column.Constraints, named))
		}) {
			elements = append(elements, parser.TableElement{Constraint: &list[i]})
		}
	}

	return elements, err
}

// addInherited adds a column that a parent has too. d is the child's own definition, which has no type if the child
// only inherits the column. The column gets the parent's default or generation expression unless it has its own.
func (m *tableMaker) addInherited(
	d *parser.TableColumn, parent *engine.Column,
) (constraints []parser.Constraint, err error) {
	if d.Type.Names == nil {
		err = m.copyColumn(parent, false)
	} else {
		constraints, err = m.addColumn(d)
	}

	if err != nil {
		return nil, err
	}

	number := len(m.table.Columns)
	c := &m.table.Columns[number-1]
	if parent.Default == nil || c.Default != nil || c.Generated || c.Identity != 0 {
		return constraints, nil
	}

	if parent.Generated {
		text := parent.Default.Pieces[0]
		x, err := query.ParseStored(m.s.Evaluator(), text)
		c.Generated = true
		c.Virtual = parent.Virtual
		m.generations = append(m.generations, generation{int16(number), &parser.Constraint{Expr: x, Text: text}})
		return constraints, err
	}

	next := *parent.Default
	c.Default = &next
	next.OID, err = m.s.NewOID(m.table.Persistence)
	return constraints, err
}

// RecordInheritance records the parents that a statement of a dump gives to a table. Call it after the statement
// has run or was skipped.
func RecordInheritance(session Session, stmt parser.Statement) error {
	s := newExecutor(session)
	var links []parser.Inheritance
	switch stmt := stmt.(type) {
	case *parser.CreateTableStmt:
		links = append(links, parser.Inheritance{
			Child:     stmt.Name,
			Parents:   stmt.Parents,
			Partition: stmt.Unsupported == "PARTITION OF",
		})
	case *parser.UnsupportedStmt:
		if stmt.Inherits != nil {
			links = append(links, *stmt.Inherits)
		}
	case *parser.AlterTableStmt:
		for i := range stmt.Commands {
			if parent := stmt.Commands[i].Parent; parent != nil {
				links = append(links, parser.Inheritance{Child: stmt.Name, Parents: []parser.RangeVar{*parent}})
			}
		}
	}

	for _, link := range links {
		for _, parent := range link.Parents {
			if err := s.recordParent(link, parent); err != nil {
				return err
			}
		}
	}

	return nil
}

// recordParent records one parent of a table. If the table itself was skipped, the parent is marked as missing rows.
func (s *executor) recordParent(link parser.Inheritance, name parser.RangeVar) error {
	parent, err := s.ownedTable(name)
	if parent == nil {
		return err
	}

	child, err := s.ownedTable(link.Child)
	if err != nil {
		return err
	}
	if child == nil {
		return s.putMarker(engine.RowsMissing(parent.OID, fmt.Sprintf("its partition or child table \"%s\" was skipped",
			link.Child.Name)))
	}
	if err := s.putMarker(engine.HasChildrenMarker(parent.OID)); err != nil {
		return err
	}

	return s.Changes().AddParent(child.OID, parent.OID, link.Partition)
}

// ownedTable returns the table with the given name, or nil if there is none. It fails unless the current role owns
// the table and the transaction can write.
func (s *executor) ownedTable(name parser.RangeVar) (*engine.Table, error) {
	found, _ := s.LookUpRelation(name)
	t, ok := found.(*engine.Table)
	if !ok || t.View != nil {
		return nil, nil
	}
	if err := s.CheckWritable("ALTER TABLE"); err != nil {
		return nil, err
	}
	if err := s.mustOwnRelation(t); err != nil {
		return nil, err
	}

	return t, nil
}

func (s *executor) putMarker(marker *engine.Comment) error {
	if s.Database().HasMarker(marker) {
		return nil
	}
	return s.Changes().SetComment(marker)
}

// resetIncomplete implements ALTER TABLE … RESET (seqd.incomplete), with which the owner declares that a table has
// all its rows. It does nothing for other forms of ALTER TABLE.
func (s *executor) resetIncomplete(a *parser.AlterTableStmt) error {
	if !slices.ContainsFunc(a.Commands, func(c parser.AlterTableCmd) bool {
		return c.Action == "RESET" && c.Name == "" &&
			slices.Contains(c.RelOptions, parser.RelOption{Namespace: "seqd", Name: "incomplete"})
	}) {
		return nil
	}

	t, err := s.ownedTable(a.Name)
	if t == nil {
		return err
	}

	for _, marker := range []*engine.Comment{
		engine.RowsMissing(t.OID, engine.DefaultReason),
		engine.HasChildrenMarker(t.OID),
		engine.NullColumnMarker(t.OID),
	} {
		if err := s.Changes().DropMarker(marker); err != nil {
			return err
		}
	}

	// A partition no longer depends on its parent's rows. The parent still depends on the partition's rows.
	if err := s.Changes().DemotePartition(t.OID); err != nil {
		return err
	}

	return s.putMarker(engine.HadRowsMarker(t.OID))
}
