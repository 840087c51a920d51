package bulk

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/session/copyio"
	"seqd/server/session/dump"
	"seqd/server/session/keyload"
	"seqd/server/sql/budget"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// The scenarios of package session compare the results and messages of COPY with PostgreSQL.

// session is a session outside dump mode. Its database has the table t (a, b), which accepts any text except "bad".
type session struct {
	Session // Nil, except for the methods below.
	client
	table
	db       *engine.Database
	t        *engine.Table
	denied   acl.Privileges // The privileges on t that the role lacks.
	readOnly bool
	notices  []string
}

func newSession(t *testing.T) *session {
	text := engine.OID(pgtypes.Text)
	s := &session{t: &engine.Table{
		OID:     engine.FirstNormalObjectID,
		Schema:  engine.PublicNamespace,
		Name:    "t",
		Owner:   engine.BootstrapSuperuser,
		Columns: []engine.Column{{Name: "a", Type: text}, {Name: "b", Type: text}},
	}}
	tx := engine.Begin(engine.NewCatalog(), engine.PostgresDatabase, nil)
	if err := tx.Put(s.t); err != nil {
		t.Fatal(err)
	}

	s.db = tx.Database()
	return s
}

func (s *session) Database() *engine.Database { return s.db }

func (s *session) Client() copyio.Client {
	return copyio.Client{Conn: &s.client, Statement: &s.client}
}

func (s *session) Restore() *dump.Restore                    { return nil }
func (s *session) KeyBatches(*engine.Table) *keyload.Batches { return nil }
func (s *session) CreateFailed(name parser.RangeVar) bool    { return name.Name == "failed" }
func (s *session) IsFresh(engine.OID) bool                   { return false }
func (s *session) Notice(n *sqlstate.Error)                  { s.notices = append(s.notices, n.Message) }
func (s *session) ClientError(err error) *sqlstate.Error     { return sqlstate.From(err) }
func (s *session) Plan(parser.Statement) (Query, error)      { return Query{}, nil }

func (s *session) RequireRelation(name parser.RangeVar) (engine.Relation, error) {
	if name.Name != s.t.Name {
		return nil, namespace.NoRelation("", name.Name)
	}
	return s.t, nil
}

func (s *session) CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error {
	if relation == s.t.OID && p&^s.denied == 0 {
		return namespace.Denied("permission denied")
	}
	return nil
}

func (s *session) CheckWritable(string) error {
	if s.readOnly {
		return sqlstate.New(sqlstate.ReadOnlySQLTransaction, "read-only")
	}
	return nil
}

func (s *session) Input(_ pgtypes.OID, data []byte, _ bool) (pgtypes.Value, error) {
	if string(data) == "bad" {
		return pgtypes.Null(), sqlstate.New(sqlstate.InvalidTextRepresentation, "invalid input")
	}
	return pgtypes.NewText(string(data)), nil
}

func (s *session) Insert(_ *parser.InsertStmt, columns []string, _ []pgtypes.OID, newTable bool) (Inserter, error) {
	s.table = table{row: make([]string, len(columns)), isNew: newTable}
	return &s.table, nil
}

func (s *session) DeclareTable(*parser.CreateTableAsStmt, []query.Column) (*engine.Table, error) {
	return s.t, nil
}

// client sends its data in one message.
type client struct {
	copyio.Conn
	copyio.Statement
	data  string
	asked bool // CopyInResponse was sent.
}

func (c *client) Receive() (pgproto3.FrontendMessage, error) {
	data := []byte(c.data)
	c.data = ""
	if len(data) == 0 {
		return &pgproto3.CopyDone{}, nil
	}
	return &pgproto3.CopyData{Data: data}, nil
}

func (c *client) Send(m pgproto3.BackendMessage) { _, c.asked = m.(*pgproto3.CopyInResponse) }
func (c *client) InputWaiting() bool             { return true }
func (c *client) Flush() error                   { return nil }
func (c *client) Interrupted() error             { return nil }
func (c *client) TimeSlice() *budget.TimeSlice   { return nil }
func (c *client) Budget() *budget.SessionAccount { return nil }
func (c *client) Encoding() *charset.Encoding    { return nil }

// table is an Inserter that keeps its rows as text.
type table struct {
	row, rows     []string
	isNew, closed bool
}

func (t *table) HasDefault() []bool { return make([]bool, len(t.row)) }

func (t *table) Set(i int, v pgtypes.Value) error {
	t.row[i] = v.Text()
	return nil
}

func (t *table) SetDefault(i int) error {
	t.row[i] = "default"
	return nil
}

func (t *table) SetOmitted() error { return nil }

func (t *table) InsertRow() error {
	t.rows = append(t.rows, strings.Join(t.row, "|"))
	return nil
}

func (t *table) Insert(v []pgtypes.Value) error {
	t.rows = append(t.rows, v[0].Text())
	return nil
}

func (t *table) Finish() (int, error) { return len(t.rows), nil }
func (t *table) Close()               { t.closed = true }

func parse[T any](t *testing.T, sql string) T {
	t.Helper()
	parsed, err := parser.Parse(sql)
	if err != nil {
		t.Fatal(err)
	}
	return parsed.Stmts[0].Stmt.(T)
}

func TestCopyFrom(t *testing.T) {
	const twoBad = "1,bad\n2,x\nbad,y\n"
	for _, c := range []struct {
		options, data, rows string
		where               string // CONTEXT of the error.
		notices             int
	}{
		{"", "1,x\n2,\n", "1|x 2|", "", 0},
		{"", "1,x\n2,bad\n", "1|x", `COPY t, line 2, column b: "bad"`, 0},
		{", ON_ERROR ignore", twoBad, "2|x", "", 1},
		{", ON_ERROR ignore, LOG_VERBOSITY verbose", twoBad, "2|x", "", 3},
		{", ON_ERROR ignore, REJECT_LIMIT 1", twoBad, "2|x", `COPY t, line 3, column a: "bad"`, 0},
	} {
		s := newSession(t)
		s.data = c.data

		n, err := Copy(s, parse[*parser.CopyStmt](t, "COPY t FROM STDIN (FORMAT csv"+c.options+")"))
		if (err == nil && (c.where != "" || int(n) != len(s.rows))) ||
			(err != nil && (c.where == "" || sqlstate.From(err).Where != c.where)) {
			t.Errorf("%+v: %d rows, error %#v", c, n, err)
		}
		if got := strings.Join(s.rows, " "); got != c.rows || len(s.notices) != c.notices || !s.closed {
			t.Errorf("%+v: rows %q, notices %q, closed: %v", c, got, s.notices, s.closed)
		}
	}
}

// psql runs the rows of a script as SQL unless it has been asked for them, so the order of the checks matters.
func TestRejectedCopy(t *testing.T) {
	for _, c := range []struct {
		sql             string
		code            sqlstate.Code
		denied          acl.Privileges
		readOnly, asked bool
	}{
		{sql: "COPY missing FROM STDIN", code: sqlstate.UndefinedTable},
		{sql: "COPY failed FROM STDIN", code: sqlstate.UndefinedTable, asked: true},
		{sql: "COPY t (c) FROM STDIN", code: sqlstate.UndefinedColumn},
		{sql: "COPY t FROM STDIN", code: sqlstate.InsufficientPrivilege, denied: acl.Insert},
		{sql: "COPY t FROM STDIN", code: sqlstate.ReadOnlySQLTransaction, readOnly: true},
		{sql: "COPY t FROM STDIN (FREEZE)", code: sqlstate.ObjectNotInPrerequisiteState, asked: true},
		{sql: "COPY t TO STDOUT", code: sqlstate.InsufficientPrivilege, denied: acl.Select},
		{sql: "COPY (DELETE FROM t) TO STDOUT", code: sqlstate.FeatureNotSupported},
	} {
		s := newSession(t)
		s.data = "1\t2\n"
		s.denied = c.denied
		s.readOnly = c.readOnly
		_, err := Copy(s, parse[*parser.CopyStmt](t, c.sql))
		if sqlstate.CodeOf(err) != c.code || s.asked != c.asked || s.rows != nil {
			t.Errorf("%+v: %v, asked: %v, rows %q", c, err, s.asked, s.rows)
		}
	}
}

type textRows []string

func (r *textRows) Next() (row []pgtypes.Value, err error) {
	if len(*r) > 0 {
		row = []pgtypes.Value{pgtypes.NewText((*r)[0])}
		*r = (*r)[1:]
	}
	return row, nil
}

func (r *textRows) Close() {}

func TestCreateTableAs(t *testing.T) {
	for sql, want := range map[string][]string{
		"CREATE TABLE t AS TABLE u":              {"x", "y"},
		"CREATE TABLE t AS TABLE u WITH NO DATA": nil,
	} {
		s := newSession(t)
		filled, n, err := CreateTableAs(s, parse[*parser.CreateTableAsStmt](t, sql),
			make([]query.Column, 2), &textRows{"x", "y"})
		stores := want != nil
		if err != nil || n != len(want) || !slices.Equal(s.rows, want) ||
			(filled != nil) != stores || s.isNew != stores {
			t.Errorf("%s: %d, %v, rows %q", sql, n, err, s.rows)
		}
	}
}
