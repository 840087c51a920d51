package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// tableMaker is the state of a CREATE TABLE or ALTER TABLE.
type tableMaker struct {
	s     *executor
	table *engine.Table
	// sequences lists the sequences of serial and identity columns. They are created before the table, and are linked
	// to their columns once the table exists.
	sequences   []madeSequence
	indexes     []*engine.Index
	generations []generation
	likes       []likeness
	inherited   map[string]*engine.Column // columns of the parent tables, by name
	alter       *alteration               // nil unless the statement is ALTER TABLE on a table
	taken       map[string]bool           // names of relations that are about to be created
	nullColumn  bool                      // whether the expression of a generated column was skipped
}

type madeSequence struct {
	oid   engine.OID
	owner engine.OwnedBy
}

// createTable executes CREATE TABLE (PostgreSQL's transformCreateStmt and DefineRelation).
func (s *executor) createTable(c *parser.CreateTableStmt) (string, error) {
	const tag = "CREATE TABLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	if c.Unsupported != "" {
		err := sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support tables with %s", c.Unsupported).
			WithHint("Create a plain table instead.")
		if c.Unsupported == "OF" {
			return "", err // The columns would come from a composite type, which does not exist.
		}
		if err := s.Omit(OmitTable, err); err != nil {
			return "", err
		}
	}

	schema, persistence, err := s.CreationSchema(c.Name, c.Persistence)
	if err != nil {
		return "", sqlstate.From(err).At(int(c.Name.Pos))
	}
	if err := rejectSystemSchema(schema, c.Name.Name); err != nil {
		return "", err
	}

	_, taken := s.Database().Relation(schema, c.Name.Name)
	switch {
	case taken && c.IfNotExists:
		s.Notice(skipping(c.Name.Name))
		return tag, nil
	case c.OnCommit != parser.OnCommitNone && persistence != engine.Temporary:
		return "", errOnCommit()
	case taken:
		return "", engine.ErrRelationExists(c.Name.Name)
	}

	if err := s.rejectTypeName(schema, c.Name.Name); err != nil {
		return "", err
	}

	if err := s.LockName(schema, c.Name.Name); err != nil {
		if c.IfNotExists && sqlstate.CodeOf(err) == sqlstate.UniqueViolation {
			s.Notice(skipping(c.Name.Name))
			return tag, nil
		}
		return "", err
	}

	m := &tableMaker{
		s:     s,
		taken: map[string]bool{c.Name.Name: true},
		table: &engine.Table{
			Schema:      schema,
			Name:        c.Name.Name,
			Owner:       s.CurrentRole().OID,
			Persistence: persistence,
		},
	}
	if m.table.ACL, err = s.newACL(m.table.Owner, schema, acl.Relation); err != nil {
		return "", err
	}

	elements, err := m.inherit(c)
	if err != nil {
		return "", err
	}
	if err := m.create(elements); err != nil {
		return "", err
	}

	s.SetOnCommit(m.table.OID, c.OnCommit)
	return tag, s.keepClosed(m.table, c.RelOptions)
}

func errOnCommit() error {
	return sqlstate.New(sqlstate.InvalidTableDefinition, "ON COMMIT can only be used on temporary tables")
}

// create adds the elements to the table: first the columns, then the constraints.
func (m *tableMaker) create(elements []parser.TableElement) error {
	constraints, err := m.columns(elements)
	if err != nil {
		return err
	}
	if err := m.generate(); err != nil {
		return err
	}
	if m.table.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
		return err
	}

	for i := range m.sequences {
		m.sequences[i].owner.Table = m.table.OID
	}

	// Constraints can refer to the table by name, so the table must be in the catalog before they are added.
	if len(constraints) > 0 {
		if err := m.s.Changes().Put(m.table.Clone()); err != nil {
			return err
		}
		stored, _ := m.s.Database().TableByOID(m.table.OID)
		m.table.Version = stored.Version
	}

	if err := m.constraints(constraints); err != nil {
		return err
	}
	if err := m.finish(); err != nil {
		return err
	}
	if err := m.markNullColumn(); err != nil {
		return err
	}

	return m.copyRest()
}

// finish adds the table and its indexes to the transaction. The sequences were added earlier, and finish links them to
// the columns that own them.
func (m *tableMaker) finish() error {
	tx := m.s.Changes()
	if err := tx.Put(m.table); err != nil {
		return err
	}

	for _, i := range m.indexes {
		if err := tx.Put(i); err != nil {
			return err
		}
	}

	for _, made := range m.sequences {
		seq, _ := m.s.Database().SequenceByOID(made.oid)
		next := *seq
		next.OwnedBy = made.owner
		if err := tx.Put(&next); err != nil {
			return err
		}
	}

	if m.alter != nil {
		m.alter.checkRows = true
	}
	if err := m.s.fitRanges(m.table); err != nil {
		return err
	}

	return m.s.checkSequencesFit(m.table)
}

// columns adds the columns. It returns all constraints, those of columns included, in the order of
// the statement.
func (m *tableMaker) columns(elements []parser.TableElement) (constraints []parser.Constraint, err error) {
	for _, e := range elements {
		switch {
		case e.Column != nil && m.inherited[e.Column.Name] != nil:
			of, err := m.addInherited(e.Column, m.inherited[e.Column.Name])
			if err != nil {
				return nil, err
			}
			constraints = append(constraints, of...)
		case e.Column != nil:
			of, err := m.addColumn(e.Column)
			if err != nil {
				return nil, err
			}
			constraints = append(constraints, of...)
		case e.Constraint != nil:
			constraints = append(constraints, *e.Constraint)
		case e.Like != nil:
			of, err := m.like(e.Like)
			if err != nil {
				return nil, err
			}
			constraints = append(constraints, of...)
		}
	}

	if len(m.table.Columns) > maxColumns {
		return nil, sqlstate.Errorf(sqlstate.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}

	return constraints, nil
}

// maxColumns is PostgreSQL's MaxHeapAttributeNumber.
const maxColumns = 1600

// copyColumn adds a copy of another table's column.
func (m *tableMaker) copyColumn(c *engine.Column, withDefault bool) error {
	next := engine.Column{
		Name:      c.Name,
		Type:      c.Type,
		Typmod:    c.Typmod,
		Dims:      c.Dims,
		NotNull:   c.NotNull,
		Collation: c.Collation,
		Domain:    c.Domain,
	}
	if withDefault && c.Default != nil {
		d := *c.Default
		var err error
		if d.OID, err = m.s.NewOID(m.table.Persistence); err != nil {
			return err
		}
		next.Default = &d
	}

	return m.append(next)
}

func (m *tableMaker) append(c engine.Column) error {
	if old, _ := m.table.Column(c.Name); old != nil {
		return sqlstate.Errorf(sqlstate.DuplicateColumn, "column \"%s\" specified more than once", c.Name)
	}
	if isSystemColumn(c.Name) {
		return errSystemColumnName(c.Name)
	}

	m.table.Columns = append(m.table.Columns, c)
	return nil
}

// choose finds a free name in the table's schema (PostgreSQL's ChooseRelationName).
func (m *tableMaker) choose(name1, name2, label string) string {
	for pass := 0; ; pass++ {
		name := objectName(name1, name2, numbered(label, pass))
		if _, taken := m.s.Database().Relation(m.table.Schema, name); !taken && !m.taken[name] {
			m.taken[name] = true
			return name
		}
	}
}

// rejectTypeName rejects a table or view whose row type would have the same name as an existing type.
func (s *executor) rejectTypeName(schema engine.OID, name string) error {
	if _, taken := s.Database().Type(schema, name); taken {
		return engine.ErrExists(engine.ClassType, name).
			WithHint("A relation has an associated type of the same name, so you must use a name that doesn't conflict with any existing type.")
	}
	return nil
}
