package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// createSchema executes CREATE SCHEMA. The elements of the schema run after it like statements of their own, with the
// schema first in the search path.
func (s *executor) createSchema(c *parser.CreateSchemaStmt) (string, error) {
	const tag = "CREATE SCHEMA"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	owner := s.CurrentRole()
	if c.Authorization != nil {
		var err error
		if owner, err = s.role(*c.Authorization); err != nil {
			return "", err
		}
	}

	name := c.Name
	if name == "" {
		name = owner.Name
	}
	if err := s.CheckDatabasePrivilege(acl.Create, deniedDatabase); err != nil {
		return "", err
	}
	if err := s.mustBeMember(owner); err != nil {
		return "", err
	}
	if err := checkSchemaName(name); err != nil {
		return "", err
	}

	if _, taken := s.Database().Schema(name); taken {
		if c.IfNotExists {
			s.Notice(sqlstate.Noticef(sqlstate.DuplicateSchema, "schema \"%s\" already exists, skipping", name))
			return tag, nil
		}
		return "", engine.ErrExists(engine.ClassSchema, name)
	}

	oid, err := s.NewOID(engine.Permanent)
	if err != nil {
		return "", err
	}

	list, err := s.newACL(owner.OID, engine.InvalidOID, acl.Schema)
	if err != nil {
		return "", err
	}

	schema := &engine.Schema{OID: oid, Name: name, Owner: owner.OID, ACL: list}
	if err := s.Changes().Put(schema); err != nil {
		return "", err
	}
	if len(c.Elements) > 0 { // The elements belong to the schema's owner.
		defer s.ActAs(owner)()
	}

	return tag, s.createElements(c.Elements, oid, name)
}

// checkSchemaName rejects names that are reserved for the system.
func checkSchemaName(name string) error {
	if !strings.HasPrefix(name, "pg_") {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ReservedName, "unacceptable schema name \"%s\"", name).
		WithDetail("The prefix \"pg_\" is reserved for system schemas.")
}

// elementOrder returns the sort key of an element of CREATE SCHEMA. PostgreSQL creates the elements in this order,
// regardless of their order in the statement.
func elementOrder(stmt parser.Statement) int {
	switch stmt.(type) {
	case *parser.CreateSequenceStmt:
		return 1
	case *parser.CreateTableStmt:
		return 2
	case *parser.CreateIndexStmt:
		return 4
	case *parser.CreateTriggerStmt:
		return 5
	case *parser.GrantStmt:
		return 6
	}

	return 3
}

func (s *executor) createElements(elements []parser.RawStmt, schema engine.OID, name string) error {
	for _, e := range elements {
		if err := checkElementSchema(e.Stmt, name); err != nil {
			return err
		}
	}

	sorted := slices.Clone(elements)
	slices.SortStableFunc(sorted, func(a, b parser.RawStmt) int { return elementOrder(a.Stmt) - elementOrder(b.Stmt) })
	defer s.EnterSchema(schema)()

	for _, e := range sorted {
		if _, err := s.runDDL(e.Stmt); err != nil {
			return err
		}
	}

	return nil
}

// checkElementSchema rejects an element whose name is qualified with a schema other than the one being created.
func checkElementSchema(stmt parser.Statement, name string) error {
	var of string
	switch stmt := stmt.(type) {
	case *parser.CreateSequenceStmt:
		of = stmt.Name.Schema
	case *parser.CreateTableStmt:
		of = stmt.Name.Schema
	case *parser.ViewStmt:
		of = stmt.Name.Schema
	case *parser.CreateIndexStmt:
		of = stmt.Table.Schema
	case *parser.CreateTriggerStmt:
		of = stmt.Table.Schema
	}

	if of == "" || of == name {
		return nil
	}

	return sqlstate.Errorf(sqlstate.InvalidSchemaDefinition,
		"CREATE specifies a schema (%s) different from the one being created (%s)", of, name)
}

// schemaToChange finds the schema that an ALTER or DROP names.
func (s *executor) schemaToChange(name string) (*engine.Schema, error) {
	return namespace.WithRetry(s, func() (*engine.Schema, error) {
		if schema, ok := s.FindSchema(name); ok {
			return schema, nil
		}
		return nil, namespace.NoSchema(name)
	})
}

func (s *executor) renameSchema(r *parser.RenameStmt) (string, error) {
	const tag = "ALTER SCHEMA"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	schema, err := s.schemaToChange(r.Name.Name)
	if err != nil {
		return "", err
	}
	if _, taken := s.Database().Schema(r.NewName); taken {
		return "", engine.ErrExists(engine.ClassSchema, r.NewName)
	}
	if err := s.mustOwn(schema.Owner, "schema", schema.Name); err != nil {
		return "", err
	}
	if err := s.CheckDatabasePrivilege(acl.Create, deniedDatabase); err != nil {
		return "", err
	}
	if err := checkSchemaName(r.NewName); err != nil {
		return "", err
	}

	next := *schema
	next.Name = r.NewName
	return tag, s.Changes().Put(&next)
}

func (s *executor) setSchemaOwner(a *parser.AlterOwnerStmt) (string, error) {
	const tag = "ALTER SCHEMA"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	owner, err := s.role(a.Owner)
	if err != nil {
		return "", err
	}

	schema, err := s.schemaToChange(a.Name.Name)
	if err != nil {
		return "", err
	}
	if schema.Owner == owner.OID {
		return tag, nil
	}
	if err := s.mustOwn(schema.Owner, "schema", schema.Name); err != nil {
		return "", err
	}
	if err := s.mustBeMember(owner); err != nil {
		return "", err
	}
	if err := s.CheckDatabasePrivilege(acl.Create, deniedDatabase); err != nil {
		return "", err
	}

	next := *schema
	next.ACL = schema.ACL.NewOwner(schema.Owner, owner.OID)
	next.Owner = owner.OID
	return tag, s.Changes().Put(&next)
}
