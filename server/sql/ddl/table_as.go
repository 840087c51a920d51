package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// placeAs returns the schema and the persistence of the table of CREATE TABLE AS. It fails if the name is taken.
func (s *executor) placeAs(c *parser.CreateTableAsStmt) (engine.OID, engine.Persistence, error) {
	schema, persistence, err := s.CreationSchema(c.Name, c.Persistence)
	if err != nil {
		return schema, persistence, sqlstate.From(err).At(int(c.Name.Pos))
	}
	if _, taken := s.Database().Relation(schema, c.Name.Name); taken {
		return schema, persistence, engine.ErrRelationExists(c.Name.Name)
	}

	return schema, persistence, nil
}

// skipsAs implements SkipsTableAs.
func (s *executor) skipsAs(c *parser.CreateTableAsStmt) (bool, error) {
	_, _, err := s.placeAs(c)
	if c.IfNotExists && sqlstate.CodeOf(err) == sqlstate.DuplicateTable {
		s.Notice(skipping(c.Name.Name))
		return true, nil
	}

	return false, err
}

// declareAs implements DeclareTableAs.
func (s *executor) declareAs(c *parser.CreateTableAsStmt, columns []query.Column) (*engine.Table, error) {
	schema, persistence, err := s.placeAs(c)
	if err != nil {
		return nil, err
	}

	if c.OnCommit != parser.OnCommitNone && persistence != engine.Temporary {
		return nil, errOnCommit()
	}
	if err := s.LockName(schema, c.Name.Name); err != nil {
		return nil, err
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
		return nil, err
	}

	for i, column := range columns {
		name := column.Name
		typ := column.Type
		if i < len(c.Columns) {
			name = c.Columns[i]
		}
		if pgtypes.IsPseudo(typ) {
			return nil, sqlstate.Errorf(sqlstate.InvalidTableDefinition, "column \"%s\" has pseudo-type %s",
				name, pgtypes.Format(typ))
		}
		if err := namespace.RejectRowType(s.Evaluator(), typ); err != nil {
			return nil, err
		}

		column.Name = name
		if err := m.append(column.Definition(s.Evaluator())); err != nil {
			return nil, err
		}
	}

	if m.table.OID, err = s.NewOID(persistence); err != nil {
		return nil, err
	}

	s.SetOnCommit(m.table.OID, c.OnCommit)
	return m.table, m.finish()
}
