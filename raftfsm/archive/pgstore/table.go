package pgstore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"seqd/protocol/conninfo"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
)

// table describes the archive's table, or the place to create it.
type table struct {
	name     string // Qualified and quoted name.
	fileNode uint64 // Result of pg_relation_filenode, or 0 if the table does not exist.
	history  string // The system identifier and the hexadecimal timeline, separated by a space.
	origin   attachment.Origin

	standby  bool // The server is in recovery.
	readOnly bool // The role's transactions are read-only.
	fsync    bool // The server runs with fsync=on.
	mayWrite bool // The role has the privileges to append to the table, or to create it.
}

// unwritable returns the reason why an append would fail, or nil.
func (t table) unwritable() error {
	switch {
	case t.standby:
		return standbyError()
	case t.readOnly:
		return rejected(sqlstate.ReadOnlySQLTransaction, "the server is read-only for this role")
	case !t.fsync:
		return unsuitable("PostgreSQL runs with fsync=off, so a crash could lose the archive").
			WithHint("Set fsync=on, or use another server.")
	case !t.mayWrite && t.exists():
		return rejected(sqlstate.InsufficientPrivilege, "permission denied for table "+t.name)
	case !t.mayWrite:
		schemaName := strings.TrimSuffix(t.name, ".seqd_archive")
		return rejected(sqlstate.InsufficientPrivilege, "permission denied for schema "+schemaName)
	}

	return nil
}

func (t table) exists() bool { return t.fileNode != 0 }

// schema describes a schema, and its relation seqd_archive if it has one.
type schema struct {
	name     string
	table    table
	usable   bool // The role has USAGE.
	occupied bool // The relation exists.
	logged   bool
	matches  bool // The relation has the columns and the primary key of an archive.
}

// schemasQuery lists the named schemas and every schema with an archive. It reads the catalogs, because name
// resolution silently skips a schema that the role cannot use. The placeholder is for conn.origin.
const schemasQuery = `SELECT n.nspname, quote_ident(n.nspname), pg_relation_filenode(c.oid)::int8,
	current_setting('fsync') = 'on', has_schema_privilege(n.oid, 'USAGE'), c.oid IS NOT NULL, c.relpersistence = 'p',
	c.relkind = 'r' AND 4 = (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND CASE attname
		WHEN 'number' THEN atttypid = 'int8'::regtype
			AND EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p' AND conkey = ARRAY[attnum])
		WHEN 'checksum' THEN atttypid = 'bytea'::regtype
		WHEN 'written' THEN atttypid = 'timestamptz'::regtype
		WHEN 'data' THEN atttypid = 'bytea'::regtype END),
	pg_is_in_recovery(), current_setting('transaction_read_only') = 'on',
	coalesce(has_any_column_privilege(c.oid, 'INSERT') AND has_any_column_privilege(c.oid, 'UPDATE'), ` +
	`has_schema_privilege(n.oid, 'CREATE')),
	%s, (SELECT oid::int8 FROM pg_database WHERE datname = current_database()), c.oid::int8
	FROM pg_namespace n LEFT JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = 'seqd_archive'
	WHERE c.relpersistence <> 't' OR n.nspname IN (SELECT json_array_elements_text($1)) ORDER BY 1`

// decodeSchema decodes a row of schemasQuery.
func decodeSchema(v [][]byte) (schema, error) {
	t := table{
		name:     string(v[1]) + ".seqd_archive",
		fileNode: decodeInt(v[2]),
		fsync:    decodeBool(v[3]),
		standby:  decodeBool(v[8]),
		readOnly: decodeBool(v[9]),
		mayWrite: decodeBool(v[10]),
		history:  string(v[11]),
	}

	var system int64
	_, err := fmt.Sscanf(t.history, "%d %x", &system, &t.origin.Timeline)
	t.origin.System = uint64(system)
	t.origin.Database = decodeInt(v[12])
	t.origin.Table = decodeInt(v[13])

	return schema{
		name:     string(v[0]),
		table:    t,
		usable:   decodeBool(v[4]),
		occupied: decodeBool(v[5]),
		logged:   decodeBool(v[6]),
		matches:  decodeBool(v[7]),
	}, err
}

// locate sets c.table to the archive's table, or to the place for creating it. It reports a table as missing only if
// the role would have seen it. It fails, and leaves c.table unchanged, if the role cannot use the schema, or the table
// is unlogged or has another definition.
func (c *conn) locate(ctx context.Context) error {
	names, err := json.Marshal(append([]string{c.user}, c.path...))
	if err != nil {
		return err
	}

	var schemas []schema
	err = c.transact(ctx, otherSettings, statement{
		sql:  fmt.Sprintf(schemasQuery, c.origin),
		args: [][]byte{names},
		each: func(values [][]byte) error {
			s, err := decodeSchema(values)
			schemas = append(schemas, s)
			return err
		},
	})
	if err != nil {
		return err
	}

	s, err := c.choose(schemas)
	switch {
	case err != nil:
		return err
	case !s.usable:
		return rejected(sqlstate.InsufficientPrivilege, "permission denied for schema "+quote(s.name)).
			WithHint("Run: GRANT USAGE ON SCHEMA %s TO %s", quote(s.name), quote(c.user))
	case s.occupied && !s.matches:
		return unsuitable("%s does not have the columns and the primary key of a seqd archive", s.table.name).
			WithHint("If a dump is being loaded, wait for it. " +
				"Otherwise select another schema with search_path=NAME in the URL.")
	case s.occupied && !s.logged:
		return unsuitable("table %s is unlogged, so a crash would empty it", s.table.name).
			WithHint("Run: ALTER TABLE %s SET LOGGED", s.table.name)
	}

	c.table = s.table
	return nil
}

// choose returns the first schema of the search path that has the table, or else the first schema of the path. In the
// second case, it fails if that schema is missing, or if the role only defaults to public while another schema has an
// archive.
func (c *conn) choose(schemas []schema) (schema, error) {
	byName := map[string]schema{}
	for _, s := range schemas {
		byName[s.name] = s
	}

	path := slices.Clone(c.path)
	if own, ok := byName[c.user]; ok {
		byName["$user"] = own
	} else {
		path = slices.DeleteFunc(path, func(name string) bool { return name == "$user" })
	}

	for _, name := range path {
		if byName[name].occupied {
			return byName[name], nil
		}
	}

	if len(path) == 0 {
		return schema{}, rejected(sqlstate.InvalidSchemaName, "no schema has been selected for the archive").
			WithHint("Add search_path=NAME to the URL.")
	}

	first, ok := byName[path[0]]
	if !ok {
		return schema{}, rejected(sqlstate.InvalidSchemaName, "schema "+quote(path[0])+" does not exist").
			WithHint("Check the database and search_path in the URL. For a new archive, create the schema.")
	}

	// A role that merely defaults to public may have been meant to use the archive of another role.
	other := slices.IndexFunc(schemas, func(s schema) bool { return s.matches })
	defaultsToPublic := !c.pathGiven && first.name == "public"
	if other >= 0 && defaultsToPublic {
		return schema{}, unsuitable("the archive %s is not in the search path of role %s",
			schemas[other].table.name, quote(c.user)).
			WithHint("Add search_path=%s to the URL to use it, or search_path=public for a separate archive.",
				conninfo.Escape(quote(schemas[other].name)))
	}

	return first, nil
}

// create creates the table, unless another process creates it first, and updates c.table. EXTERNAL storage saves the
// time for compression.
func (c *conn) create(ctx context.Context) error {
	name := c.table.name
	failure := c.transact(ctx, otherSettings,
		statement{sql: `CREATE TABLE ` + name + ` (number bigint PRIMARY KEY, checksum bytea NOT NULL,
			written timestamptz NOT NULL, data bytea NOT NULL)`},
		statement{sql: `ALTER TABLE ` + name + ` ALTER data SET STORAGE EXTERNAL`})

	err := c.locate(ctx)
	if failure != nil && !c.table.exists() {
		return failure
	}

	return err
}
