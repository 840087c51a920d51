package ddl

import (
	"seqd/protocol/sqlstate"
)

// Unserved is the error for a statement that PostgreSQL has and seqd does not serve.
func Unserved(tag string) error {
	err := sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support %s", tag)
	if hint, ok := hints[tag]; ok {
		return err.WithHint("%s", hint)
	}
	return err.WithHint("seqd implements a subset of PostgreSQL, including sequences, tables, views, schemas and roles. The seqd manual lists the differences.")
}

// hints say, by the command tag of an unserved statement, what to do instead.
var hints = map[string]string{
	"ALTER SYSTEM":     "The server's settings are its flags and its configuration file; SET changes those of a session.",
	"CREATE FUNCTION":  "seqd runs no procedural code: keep functions in your database, and call nextval from there.",
	"CREATE PROCEDURE": "seqd runs no procedural code: keep procedures in your database, and call nextval from there.",
	"DO":               "seqd runs no procedural code: send the statements one by one.",
	"CALL":             "seqd runs no procedural code: send the statements one by one.",
}
