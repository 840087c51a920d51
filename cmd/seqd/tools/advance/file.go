package advance

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/seqd/tools/mysqlclient"
	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/cmd/seqd/tools/yamlfile"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
	"seqd/protocol/textfile"
	"seqd/server/sql/parser"
)

// File says where the IDs of each sequence are stored. docs/advance.md describes its syntax.
type File struct {
	seqd      string               // connection string of seqd
	database  string               // the database in that string
	databases map[string]*database // the application's databases, by the file's names
	sequences []sequenceEntry
	rows      []rowEntry
	yaml      string // the text of the file, unless it is JSON
}

// objectName is the full name of a sequence or a table in seqd.
type objectName struct{ database, schema, name string }

// The values of a sequence's field "keys".
const (
	noKeys      = "none"
	counterKeys = "counters"
	gaplessKeys = "gapless"
)

// sequenceEntry is an entry of the section "sequences".
type sequenceEntry struct {
	objectName
	keys              string
	ordinary, withKey []query // the queries for nextval without and with a key
}

// rowEntry is an entry of the section "rows", which describes counters in the rows of a table.
type rowEntry struct {
	objectName
	column  string   // column that holds the last number
	key     []string // columns that identify the row
	queries []query
}

// query is one query for one of the application's databases.
type query struct {
	database string
	sql      pgsql.Text
	line     int
	optional bool // whether the command has made the query up, and ignores its errors
	// tables lists the tables whose AUTO_INCREMENT has generated the IDs. It is nil unless the file has that field.
	tables *[]tableName
	column string // the column of those tables that holds the IDs; "" unless the file has that field
}

// Parse parses a file, which is YAML or JSON.
func Parse(content []byte) (*File, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}

	root, err := yamlfile.Parse(text)
	if err != nil {
		return nil, errors.New(pgsql.Printable(err.Error()))
	}
	if root == nil {
		return nil, errors.New("the file is empty; seqd advance --draft DSN prints a first draft")
	}

	top, err := fields(root, "seqd", "databases", "sequences", "rows")
	if err != nil {
		return nil, err
	}

	f := &File{databases: map[string]*database{}}
	if !json.Valid(text) {
		f.yaml = string(text)
	}

	if top["seqd"] == nil {
		return nil, errors.New(`the file does not name the server; add a line such as "seqd: host=127.0.0.1 port=5433 dbname=ids user=postgres"`)
	}
	if f.seqd, f.database, err = connectionString(top["seqd"]); err != nil {
		return nil, err
	}

	if err := eachPair(top["databases"], f.addDatabase); err != nil {
		return f, err
	}
	if err := eachPair(top["sequences"], f.addSequence); err != nil {
		return f, err
	}
	if err := eachPair(top["rows"], f.addRows); err != nil {
		return f, err
	}

	return f, f.checkEntries()
}

// checkEntries returns an error if the file has no entry, or lists one twice.
func (f *File) checkEntries() error {
	if len(f.sequences)+len(f.rows) == 0 {
		return errors.New(`the file has no entry under "sequences" or "rows"`)
	}

	var labels []string
	for _, s := range f.sequences {
		labels = append(labels, f.label(s.objectName))
	}

	for _, r := range f.rows {
		labels = append(labels, f.label(r.objectName)+", column "+pgsql.Identifier(r.column).String()+",")
	}

	seen := map[string]bool{}
	for _, label := range labels {
		if seen[label] {
			return fmt.Errorf("%s is listed twice; put all its queries in one entry", label)
		}
		seen[label] = true
	}

	return nil
}

// addDatabase parses an entry of the section "databases".
func (f *File) addDatabase(key, value *yaml.Node) error {
	if strings.ContainsAny(key.Value, ",=/") {
		return yamlfile.ErrorAt(key,
			`expected a short name, a colon and a connection string, as in "shop: host=db1 dbname=shop"`)
	}

	if conninfo.IsMySQLURL(value.Value) {
		address, err := mysqlclient.ParseURL(value.Value)
		if err != nil {
			return yamlfile.ErrorAt(value, "%v", err)
		}

		f.databases[key.Value] = inMySQL(address)
		return nil
	}

	dsn, _, err := connectionString(value)
	f.databases[key.Value] = inPostgres(dsn)
	return err
}

// addSequence parses an entry of the section "sequences".
func (f *File) addSequence(key, value *yaml.Node) error {
	name, _, err := f.parseName(key, false)
	if err != nil {
		return err
	}

	field, err := fields(value, "keys", "queries", "queries-without-key")
	if err != nil {
		return err
	}

	s := sequenceEntry{objectName: name}
	if field["keys"] != nil {
		s.keys = field["keys"].Value
	}
	if !slices.Contains([]string{noKeys, counterKeys, gaplessKeys}, s.keys) {
		return yamlfile.ErrorAt(key, `%s needs "keys: none", "keys: counters" or "keys: gapless"`, f.label(name))
	}

	err = f.parseSequenceQueries(&s, key, field)
	f.sequences = append(f.sequences, s)
	return err
}

// parseSequenceQueries sets the queries of s from the fields of its entry.
func (f *File) parseSequenceQueries(s *sequenceEntry, entry *yaml.Node, field map[string]*yaml.Node) error {
	queries, err := f.parseQueries(entry, field["queries"])
	if err != nil {
		return err
	}

	without := field["queries-without-key"]
	if s.keys == noKeys {
		if without != nil {
			return yamlfile.ErrorAt(without, `a sequence without keys needs only "queries"`)
		}
		s.ordinary = queries
		return nil
	}

	if yamlfile.IsNull(without) { // Resuming releases the calls without a key too.
		return yamlfile.ErrorAt(entry,
			`%s needs "queries-without-key: none" if the application always passes a key, and otherwise queries in that field`,
			f.label(s.objectName))
	}

	s.withKey = queries
	s.ordinary, err = f.parseQueries(entry, without)
	return err
}

// addRows parses an entry of the section "rows".
func (f *File) addRows(key, value *yaml.Node) error {
	name, column, err := f.parseName(key, true)
	if err != nil {
		return err
	}

	field, err := fields(value, "key", "queries")
	if err != nil {
		return err
	}
	if field["key"] == nil {
		return yamlfile.ErrorAt(key,
			`the entry needs the columns that identify a row, as in "key: name" or "key: [tenant, year]". For a table with one row, write "key: []"`)
	}

	r := rowEntry{objectName: name, column: column}
	for _, node := range yamlfile.Elements(field["key"]) {
		parts, err := parser.ParseNameList(node.Value)
		if err != nil || len(parts) != 1 || parts[0] == column || slices.Contains(r.key, parts[0]) {
			return yamlfile.ErrorAt(node, "expected the name of another column")
		}
		r.key = append(r.key, parts[0])
	}

	r.queries, err = f.parseQueries(key, field["queries"])
	f.rows = append(f.rows, r)
	return err
}

// parseName parses [[DATABASE.]SCHEMA.]NAME, followed by .COLUMN if withColumn is set.
func (f *File) parseName(node *yaml.Node, withColumn bool) (name objectName, column string, err error) {
	parts, err := parser.ParseNameList(node.Value)
	expected := "SEQUENCE, SCHEMA.SEQUENCE or DATABASE.SCHEMA.SEQUENCE"
	if withColumn {
		expected = "TABLE.COLUMN, SCHEMA.TABLE.COLUMN or DATABASE.SCHEMA.TABLE.COLUMN"
		if len(parts) > 0 {
			column = parts[len(parts)-1]
			parts = parts[:len(parts)-1]
		}
	}

	if err != nil || len(parts) < 1 || len(parts) > 3 {
		return name, "", yamlfile.ErrorAt(node, "expected a name in the form %s", expected)
	}

	defaults := []string{f.database, "public"}
	full := append(defaults[:3-len(parts)], parts...)
	return objectName{full[0], full[1], full[2]}, column, nil
}

// spell returns the shortest text that parseName accepts for a name.
func (f *File) spell(name objectName) string {
	parts := []string{parser.QuoteIdent(name.database), parser.QuoteIdent(name.schema), parser.QuoteIdent(name.name)}
	switch {
	case name.database != f.database:
		// All three parts are needed.
	case name.schema != "public":
		parts = parts[1:]
	default:
		parts = parts[2:]
	}

	return strings.Join(parts, ".")
}

// label returns a name for use in messages.
func (f *File) label(name objectName) string { return pgsql.Printable(f.spell(name)) }

var (
	// operatorAsComment matches a YAML comment that is probably the rest of a query, after the operator #> or #-.
	operatorAsComment = regexp.MustCompile(`^#[>-]`)
	// quotedOrComment matches a literal, a quoted name, or an SQL comment that runs to the end of its line.
	quotedOrComment = regexp.MustCompile(`'[^']*'|"[^"]*"|--.*`)
)

// checkQuery rejects a node unless it holds the whole query.
func (f *File) checkQuery(sql *yaml.Node) error {
	isText := sql.Kind == yaml.ScalarNode && !yamlfile.IsNull(sql)
	isCutOff := operatorAsComment.MatchString(sql.LineComment)
	hidesLines := slices.ContainsFunc(quotedOrComment.FindAllString(sql.Value, -1), f.isJoinedComment)

	if !isText || isCutOff || hidesLines {
		return yamlfile.ErrorAt(sql,
			`expected a query. If it contains ": ", " #" or a comment, write "|" after the colon and the query on the next line`)
	}
	return nil
}

// isJoinedComment reports whether a part of a query is a comment that no single line of the file has. YAML has then
// joined it with the following lines, which it hides.
func (f *File) isJoinedComment(part string) bool {
	return f.yaml != "" && strings.HasPrefix(part, "--") && !strings.Contains(f.yaml, part)
}

// parseQuery parses a query, which is either text, or a mapping with the fields "query", "table" and "column".
func (f *File) parseQuery(database string, node *yaml.Node) (q query, err error) {
	isQueryField := func(n *yaml.Node) bool { return n.Value == "query" }
	if node.Kind == yaml.MappingNode && slices.ContainsFunc(node.Content, isQueryField) {
		field, err := fields(node, "query", "table", "column")
		if err != nil {
			return q, err
		}

		if tables := field["table"]; tables != nil {
			if q.tables, err = f.databases[database].parseTables(tables); err != nil {
				return q, err
			}
		}
		if column := field["column"]; column != nil {
			if q.column = column.Value; q.column == "" || q.tables == nil || len(*q.tables) == 0 {
				return q, yamlfile.ErrorAt(column, `"column" needs one name, and a table in the field "table"`)
			}
		}
		node = cmp.Or(field["query"], node)
	}

	q.database = database
	q.sql = pgsql.Written(node.Value)
	q.line = node.Line
	return q, f.checkQuery(node)
}

// parseQueries parses the queries of an entry. The node is nil if the entry has no such field.
func (f *File) parseQueries(entry, node *yaml.Node) (queries []query, err error) {
	if node != nil && node.Kind == yaml.ScalarNode && node.Value == "none" {
		return nil, nil
	}

	err = eachPair(node, func(key, value *yaml.Node) error {
		for database := range strings.SplitSeq(key.Value, ",") {
			database = strings.TrimSpace(database)
			if f.databases[database] == nil {
				return yamlfile.ErrorAt(key, `%q is not listed under "databases"`, connstring.Hide(database))
			}
			if len(yamlfile.Elements(value)) == 0 {
				return yamlfile.ErrorAt(key, "expected a query after the colon")
			}

			for _, element := range yamlfile.Elements(value) {
				q, err := f.parseQuery(database, element)
				if err != nil {
					return err
				}
				queries = append(queries, q)
			}
		}

		return nil
	})
	if err != nil {
		return queries, err
	}

	if len(queries) == 0 {
		return nil, yamlfile.ErrorAt(entry,
			`%s has no queries. Add a line such as "shop: SELECT id FROM orders" under "queries". If no IDs are stored, write "queries: none"`,
			pgsql.Printable(entry.Value))
	}

	return queries, nil
}

// connectionString returns the connection string in a node, and the database that it names.
func connectionString(node *yaml.Node) (dsn, database string, err error) {
	if node.Kind != yaml.ScalarNode || yamlfile.IsNull(node) || strings.TrimSpace(node.Value) == "" {
		return "", "", yamlfile.ErrorAt(node, "expected a connection string, such as host=db1 dbname=shop user=watcher")
	}
	if database, err = pgclient.DatabaseOf(node.Value); err != nil {
		return "", "", yamlfile.ErrorAt(node, "%v", err)
	}

	return node.Value, database, nil
}

// fields returns the values of a mapping. Each key must be among the known ones.
func fields(node *yaml.Node, known ...string) (map[string]*yaml.Node, error) {
	values := map[string]*yaml.Node{}
	err := eachPair(node, func(key, value *yaml.Node) error {
		if !slices.Contains(known, key.Value) {
			return yamlfile.ErrorAt(key, "unknown field %q; expected one of: %s",
				connstring.Hide(key.Value), strings.Join(known, ", "))
		}
		values[key.Value] = value
		return nil
	})

	return values, err
}

// eachPair calls visit for each key and value of a mapping. A missing or null node is an empty mapping.
func eachPair(node *yaml.Node, visit func(key, value *yaml.Node) error) error {
	if yamlfile.IsNull(node) {
		return nil
	}
	if node.Kind != yaml.MappingNode {
		return yamlfile.ErrorAt(node,
			`expected indented lines in the form "name: value". docs/advance.md has an example`)
	}

	pairs, err := yamlfile.Pairs(node)
	if errors.As(err, new(*yamlfile.DuplicateError)) {
		return fmt.Errorf("%w. Combine the two; several queries for one database go in a list", err)
	}
	if err != nil {
		return err
	}

	for _, p := range pairs {
		if err := visit(p.Key, p.Value); err != nil {
			return err
		}
	}

	return nil
}
