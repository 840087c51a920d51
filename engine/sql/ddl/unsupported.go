package ddl

import (
	"seqd/protocol/sqlstate"
)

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
