package advance

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sql/parser"
	"seqd/protocol/connstring"
)

// File says where the IDs of each sequence are stored. docs/advance.md describes its syntax.
type File struct {
	seqd      string            // connection string of seqd
	database  string            // the database in that string
	databases map[string]string // connection strings of the application's databases, by the file's names
	sequences []sequenceEntry
	rows      []rowEntry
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
}

// Parse parses a file, which is YAML or JSON in UTF-8.
func Parse(text []byte) (*File, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var document, next yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return nil, errors.New("the file is empty; seqd advance --draft DSN prints a first draft")
	} else if err != nil {
		return nil, fmt.Errorf(`%s; indent with spaces, and if a query has special characters, write "|" after the colon and the query on the next line`,
			pgsql.Printable(strings.TrimPrefix(err.Error(), "yaml: ")))
	}
	if err := decoder.Decode(&next); !errors.Is(err, io.EOF) && (err != nil || !isNull(next.Content[0])) {
		return nil, errors.New("the file has a second YAML document, after ---")
	}
	top, err := fields(document.Content[0], "seqd", "databases", "sequences", "rows")
	if err != nil {
		return nil, err
	}
	f := &File{databases: map[string]string{}}
	if top["seqd"] == nil {
		return nil, errors.New(`the file does not name the server; add a line such as "seqd: host=127.0.0.1 port=5433 dbname=ids user=postgres"`)
	}
	if f.seqd, f.database, err = connectionString(top["seqd"]); err != nil {
		return nil, err
	}
	err = eachPair(top["databases"], func(key, value *yaml.Node) (err error) {
		if strings.ContainsAny(key.Value, ",=/") {
			return errorAt(key, `expected a short name, a colon and a connection string, as in "shop: host=db1 dbname=shop"`)
		}
		f.databases[key.Value], _, err = connectionString(value)
		return err
	})
	if err == nil {
		err = eachPair(top["sequences"], f.addSequence)
	}
	if err == nil {
		err = eachPair(top["rows"], f.addRows)
	}
	if err == nil {
		err = f.checkEntries()
	}
	return f, err
}

func (f *File) checkEntries() error {
	if len(f.sequences)+len(f.rows) == 0 {
		return errors.New(`the file has no entry under "sequences" or "rows"`)
	}
	seen := map[string]bool{}
	var labels []string
	for _, s := range f.sequences {
		labels = append(labels, f.label(s.objectName))
	}
	for _, r := range f.rows {
		labels = append(labels, f.label(r.objectName)+", column "+pgsql.Identifier(r.column).String()+",")
	}
	for _, label := range labels {
		if seen[label] {
			return fmt.Errorf("%s is listed twice; put all its queries in one entry", label)
		}
		seen[label] = true
	}
	return nil
}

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
		return errorAt(key, `%s needs "keys: none", "keys: counters" or "keys: gapless"`, f.label(name))
	}
	queries, err := f.parseQueries(key, field["queries"])
	without := field["queries-without-key"]
	switch {
	case err != nil:
	case s.keys == noKeys && without != nil:
		err = errorAt(without, `a sequence without keys needs only "queries"`)
	case s.keys == noKeys:
		s.ordinary = queries
	case without == nil || isNull(without): // Resuming releases the calls without a key too.
		err = errorAt(key, `%s needs "queries-without-key: none" if the application always passes a key, and otherwise queries in that field`, f.label(name))
	default:
		s.withKey = queries
		s.ordinary, err = f.parseQueries(key, without)
	}
	f.sequences = append(f.sequences, s)
	return err
}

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
		return errorAt(key, `the entry needs the columns that identify a row, as in "key: name" or "key: [tenant, year]". For a table with one row, write "key: []"`)
	}
	r := rowEntry{objectName: name, column: column}
	for _, node := range elements(field["key"]) {
		parts, err := parser.ParseNameList(node.Value)
		if err != nil || len(parts) != 1 || parts[0] == column || slices.Contains(r.key, parts[0]) {
			return errorAt(node, "expected the name of another column")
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
			parts, column = parts[:len(parts)-1], parts[len(parts)-1]
		}
	}
	if err != nil || len(parts) < 1 || len(parts) > 3 {
		return name, "", errorAt(node, "expected a name in the form %s", expected)
	}
	full := append([]string{f.database, "public"}[:3-len(parts)], parts...)
	return objectName{full[0], full[1], full[2]}, column, nil
}

// spell returns the shortest text that parseName accepts for a name.
func (f *File) spell(name objectName) string {
	parts := []string{parser.QuoteIdent(name.database), parser.QuoteIdent(name.schema), parser.QuoteIdent(name.name)}
	switch {
	case name.database != f.database:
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
	// sqlComment matches a query with a comment that runs to the end of its line.
	sqlComment = regexp.MustCompile(`^([^'"]|'[^']*'|"[^"]*")*?--`)
)

// checkQuery rejects a node unless it holds the whole query. Except in the literal style, YAML joins lines, and an SQL
// comment would then hide the following ones.
func checkQuery(sql *yaml.Node) error {
	if sql.Kind != yaml.ScalarNode || isNull(sql) || operatorAsComment.MatchString(sql.LineComment) ||
		sql.Style != yaml.LiteralStyle && sqlComment.MatchString(sql.Value) {
		return errorAt(sql, `expected a query. If it contains ": ", " #" or a comment, write "|" after the colon and the query on the next line`)
	}
	return nil
}

// parseQueries parses the queries of an entry. The node is nil if the entry has no such field.
func (f *File) parseQueries(entry, node *yaml.Node) (queries []query, err error) {
	if node != nil && node.Kind == yaml.ScalarNode && node.Value == "none" {
		return nil, nil
	}
	err = eachPair(node, func(key, value *yaml.Node) error {
		for database := range strings.SplitSeq(key.Value, ",") {
			if database = strings.TrimSpace(database); f.databases[database] == "" {
				return errorAt(key, `%q is not listed under "databases"`, connstring.Hide(database))
			}
			if len(elements(value)) == 0 {
				return errorAt(key, "expected a query after the colon")
			}
			for _, sql := range elements(value) {
				if err := checkQuery(sql); err != nil {
					return err
				}
				queries = append(queries, query{database, pgsql.Written(sql.Value), sql.Line})
			}
		}
		return nil
	})
	if err == nil && len(queries) == 0 {
		err = errorAt(entry, `%s has no queries. Add a line such as "shop: SELECT id FROM orders" under "queries". If no IDs are stored, write "queries: none"`,
			pgsql.Printable(entry.Value))
	}
	return queries, err
}

func connectionString(node *yaml.Node) (dsn, database string, err error) {
	if node.Kind != yaml.ScalarNode || isNull(node) || strings.TrimSpace(node.Value) == "" {
		return "", "", errorAt(node, "expected a connection string, such as host=db1 dbname=shop user=watcher")
	}
	if database, err = pgclient.DatabaseOf(node.Value); err != nil {
		return "", "", errorAt(node, "%v", err)
	}
	return node.Value, database, nil
}

// fields returns the values of a mapping. Each key must be among the known ones.
func fields(node *yaml.Node, known ...string) (map[string]*yaml.Node, error) {
	values := map[string]*yaml.Node{}
	return values, eachPair(node, func(key, value *yaml.Node) error {
		if !slices.Contains(known, key.Value) {
			return errorAt(key, "unknown field %q; expected one of: %s", connstring.Hide(key.Value), strings.Join(known, ", "))
		}
		values[key.Value] = value
		return nil
	})
}

// eachPair calls visit for each key and value of a mapping. A missing or null node is an empty mapping.
func eachPair(node *yaml.Node, visit func(key, value *yaml.Node) error) error {
	if node == nil || isNull(node) {
		return nil
	}
	if node.Kind != yaml.MappingNode {
		return errorAt(node, `expected indented lines in the form "name: value". docs/advance.md has an example`)
	}
	lines := map[string]int{}
	for pair := range slices.Chunk(node.Content, 2) {
		key := resolve(pair[0])
		if line, twice := lines[key.Value]; twice {
			return errorAt(key, "this name already appears on line %d. Combine the two; several queries for one database go in a list", line)
		}
		lines[key.Value] = key.Line
		if err := visit(key, resolve(pair[1])); err != nil {
			return err
		}
	}
	return nil
}

// elements returns the elements of a list. Any other node counts as a list of itself.
func elements(node *yaml.Node) (list []*yaml.Node) {
	if node.Kind != yaml.SequenceNode {
		return []*yaml.Node{node}
	}
	for _, element := range node.Content {
		list = append(list, resolve(element))
	}
	return list
}

func resolve(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

func isNull(node *yaml.Node) bool { return node.Tag == "!!null" }

func errorAt(node *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", node.Line, fmt.Sprintf(format, args...))
}
