package ddl

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// runDDL executes a statement that changes the catalog.
func (s *executor) runDDL(stmt parser.Statement) (string, error) {
	switch stmt := stmt.(type) {
	case *parser.CreateSequenceStmt:
		return s.createSequence(stmt)
	case *parser.AlterSequenceStmt:
		return s.alterSequence(stmt)
	case *parser.CreateSchemaStmt:
		return s.createSchema(stmt)
	case *parser.CommentStmt:
		return s.comment(stmt)
	case *parser.RenameStmt:
		return s.renameAny(stmt)
	case *parser.AlterOwnerStmt:
		return s.setOwnerOfAny(stmt)
	case *parser.AlterObjectSchemaStmt:
		if stmt.Object == parser.ObjectOfType || stmt.Object == parser.ObjectDomain {
			return s.setTypeSchema(stmt)
		}
		return s.setSchema(stmt)
	case *parser.AlterPersistenceStmt:
		return s.setPersistence(stmt)
	case *parser.DropOtherStmt:
		return s.dropOther(stmt)
	case *parser.DropStmt:
		return s.drop(stmt)
	case *parser.CreateTableStmt:
		return s.createTable(stmt)
	case *parser.ViewStmt:
		return s.createView(stmt)
	case *parser.AlterTableStmt:
		if err := s.resetIncomplete(stmt); err != nil {
			return "", err
		}
		return s.alterTable(stmt)
	case *parser.RenamePartStmt:
		return s.renamePart(stmt)
	case *parser.CreateIndexStmt:
		return s.createIndex(stmt)
	case *parser.TruncateStmt:
		if err := s.rejectKeyTables(stmt); err != nil {
			return "", err
		}
		return s.truncate(stmt)
	case *parser.SecLabelStmt:
		return s.securityLabel(stmt)
	case *parser.ReindexStmt:
		return s.reindex(stmt)
	case *parser.ClusterStmt:
		return s.cluster(stmt)
	case *parser.RefreshMatViewStmt:
		return s.refreshMatView(stmt)
	case *parser.LoadStmt:
		return s.load(stmt)
	case *parser.CreateExtensionStmt:
		return s.createExtension(stmt)
	case *parser.AlterExtensionStmt:
		return s.alterExtension(stmt)
	}

	return s.runDefinitionDDL(stmt)
}

// runDefinitionDDL executes a statement on functions, triggers or types.
func (s *executor) runDefinitionDDL(stmt parser.Statement) (string, error) {
	switch stmt := stmt.(type) {
	case *parser.CreateFunctionStmt:
		return s.createFunction(stmt)
	case *parser.AlterFunctionStmt:
		return s.alterFunction(stmt)
	case *parser.DropFunctionStmt:
		return s.dropFunctions(stmt)
	case *parser.CreateTriggerStmt:
		return s.createTrigger(stmt)
	case *parser.RenameTriggerStmt:
		return s.renameTrigger(stmt)
	case *parser.CreateEnumStmt:
		return s.createEnum(stmt)
	case *parser.AlterEnumStmt:
		return s.alterEnum(stmt)
	case *parser.CreateDomainStmt:
		return s.createDomain(stmt)
	case *parser.AlterDomainStmt:
		return s.alterDomain(stmt)
	}

	return s.runSharedDDL(stmt)
}

// runSharedDDL executes a statement on databases, roles or privileges.
func (s *executor) runSharedDDL(stmt parser.Statement) (string, error) {
	switch stmt := stmt.(type) {
	case *parser.CreateDatabaseStmt:
		return s.createDatabase(stmt)
	case *parser.DropDatabaseStmt:
		return s.dropDatabase(stmt)
	case *parser.AlterDatabaseStmt:
		return s.alterDatabase(stmt)
	case *parser.AlterDatabaseRefreshStmt:
		return s.refreshDatabase(stmt)
	case *parser.AlterRoleSetStmt:
		return s.setOfRole(stmt)
	case *parser.AlterDatabaseSetStmt:
		return s.setOfDatabase(stmt)
	case *parser.AlterDefaultPrivilegesStmt:
		return s.alterDefaultPrivileges(stmt)
	case *parser.DropOwnedStmt:
		return s.dropOwned(stmt)
	case *parser.ReassignOwnedStmt:
		return s.reassignOwned(stmt)
	case *parser.CreateRoleStmt:
		return s.createRole(stmt)
	case *parser.AlterRoleStmt:
		return s.alterRole(stmt)
	case *parser.DropRoleStmt:
		return s.dropRole(stmt)
	case *parser.GrantRoleStmt:
		return s.grantRole(stmt)
	case *parser.GrantStmt:
		return s.grant(stmt)
	case *parser.UnsupportedStmt: // An element of CREATE SCHEMA.
		return "", Unsupported(stmt.Tag)
	}

	return "", Unsupported("this statement")
}

func (s *executor) renameAny(r *parser.RenameStmt) (string, error) {
	switch r.Object {
	case parser.ObjectSchema:
		return s.renameSchema(r)
	case parser.ObjectDatabase:
		return s.renameDatabase(r)
	case parser.ObjectRole:
		return s.renameRole(r)
	case parser.ObjectOfType, parser.ObjectDomain:
		return s.renameType(r)
	}

	return s.rename(r)
}

func (s *executor) setOwnerOfAny(a *parser.AlterOwnerStmt) (string, error) {
	switch a.Object {
	case parser.ObjectSchema:
		return s.setSchemaOwner(a)
	case parser.ObjectDatabase:
		return s.setDatabaseOwner(a)
	case parser.ObjectOfType, parser.ObjectDomain:
		return s.setTypeOwner(a)
	}

	return s.setOwner(a)
}

// Unsupported returns the error for a PostgreSQL statement that seqd does not support.
func Unsupported(tag string) error {
	err := sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s", tag)
	if hint, ok := hints[tag]; ok {
		return err.WithHint("%s", hint)
	}
	return err.WithHint("seqd implements a subset of PostgreSQL, including sequences, tables, views, schemas and roles. The seqd manual lists the differences.")
}

// hints maps the command tag or description of an unsupported statement to a hint that suggests an alternative.
var hints = map[string]string{
	"ALTER SYSTEM": "Configure the server with command-line flags or its configuration file. Use SET to change a setting for the current session.",

	"CREATE CONSTRAINT TRIGGER":     "Use an AFTER trigger, which fires at the end of the statement and cannot be deferred.",
	"CREATE EVENT TRIGGER":          "Only tables can have triggers. To record DDL statements, use the audit log.",
	"INSTEAD OF triggers":           "Write to the view's tables directly, or call a function that does so. Simple views are updatable without a trigger.",
	"triggers on views":             "Create the trigger on the view's table. A trigger on the table also fires for writes through the view.",
	"transition tables in triggers": "Remove the REFERENCING clause, and use OLD and NEW in a trigger FOR EACH ROW.",

	"user-defined base types":      "CREATE TYPE can create only enum types. To restrict a built-in type, use CREATE DOMAIN.",
	"user-defined composite types": "CREATE TYPE can create only enum types. Store the fields in separate columns, or as jsonb.",
	"user-defined range types":     "CREATE TYPE can create only enum types. Store the bounds in separate columns.",
}
