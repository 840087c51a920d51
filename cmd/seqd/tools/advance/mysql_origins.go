package advance

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/cmd/seqd/tools/mysqlclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/cmd/seqd/tools/yamlfile"
)

// MySQL's plans do not show the origin of a column. The command therefore recognizes one form of query, and the file
// names the tables of any other. A table's AUTO_INCREMENT can be a surrogate ID that has nothing to do with the query's
// numbers, so it counts only if the query selects that column from that table, or the file names the column too.

// tableName is the name of a table in MySQL. The schema is "" for the connection's database.
type tableName struct{ schema, table string }

const (
	mysqlName  = "(`(?:[^`]|``)+`|[\\w$[:^ascii:]]+)"
	mysqlTable = `(?:` + mysqlName + `\.)?` + mysqlName
)

var (
	tableOnly = regexp.MustCompile(`^` + mysqlTable + `$`)
	// selectFrom matches a query that starts with SELECT column FROM table, with any other columns before that one. The
	// column can be qualified, or be the argument of max or min.
	selectFrom = regexp.MustCompile(`(?is)^\s*select\s(.*?,|\s*distinct\s)??\s*((?:max|min)\s*\(\s*)?` + mysqlTable +
		`(\s*\)\s*|\s+)from\s+` + mysqlTable + `(\s*$|\s*,|\s+(?:as\s+)?` + mysqlName + `)`)
	// readsTable matches a query that is not a constant.
	readsTable = regexp.MustCompile(`(?i)\b(from|table)\b`)
	// hasBranches matches a query whose numbers can come from several columns.
	hasBranches = regexp.MustCompile(`(?i)[\s)]union[\s(]`)
	// hidesStructure matches what could make the end of a query a comment, or a branch of a UNION.
	hidesStructure = regexp.MustCompile(`(?i)\b(select|union|from)\b|--|#|/\*`)
)

// unquote returns the name that a match of mysqlName stands for.
func unquote(name string) string {
	if strings.HasPrefix(name, "`") {
		return strings.ReplaceAll(name[1:len(name)-1], "``", "`")
	}
	return name
}

// parseTableNames implements database.parseTables.
func parseTableNames(node *yaml.Node) (*[]tableName, error) {
	var names []tableName
	if node.Kind == yaml.ScalarNode && node.Value == "none" {
		return &names, nil
	}

	const expected = "expected TABLE, DATABASE.TABLE, a list of them, or none"
	for _, element := range yamlfile.Elements(node) {
		match := tableOnly.FindStringSubmatch(element.Value)
		if match == nil {
			return nil, yamlfile.ErrorAt(element, expected+". Quote a name with special characters twice, as in table: \"`order-items`\"")
		}
		names = append(names, tableName{unquote(match[1]), unquote(match[2])})
	}
	if names == nil {
		return nil, yamlfile.ErrorAt(node, expected)
	}

	return &names, nil
}

// selection is the last column of a query, and the table from which it comes.
type selection struct {
	tableName
	column  string
	isPlain bool // whether the whole query has the form SELECT column FROM table
}

// selectedColumn returns the selection of a query that matches selectFrom.
func selectedColumn(sql pgsql.Text) (s selection, found bool) {
	match := selectFrom.FindStringSubmatch(sql.String())
	if match == nil || hasBranches.MatchString(sql.String()) {
		return s, false
	}

	others, opening, qualifier, closing := match[1], match[2], unquote(match[3]), match[5]
	rest, alias := match[8], unquote(match[9])
	s = selection{
		tableName: tableName{unquote(match[6]), unquote(match[7])},
		column:    unquote(match[4]),
		isPlain:   opening == "" && qualifier == "" && strings.TrimSpace(rest) == "",
	}

	isWholeColumn := (opening != "") == strings.Contains(closing, ")")
	isOfTable := qualifier == "" || qualifier == s.table || qualifier == alias
	return s, isWholeColumn && isOfTable && !hidesStructure.MatchString(others)
}

// untraceable formats the doubt about a query whose generator is unknown, given its line and the reason.
const untraceable = `seqd may return the IDs of deleted rows. The query on line %d cannot be traced to its generator, because %s. ` +
	`If the selected number is itself a column with AUTO_INCREMENT or a sequence, or a copy of one, write {query: "SELECT …", table: TABLE, column: COLUMN}. ` +
	`Otherwise, as for an invoice number beside a surrogate ID, write {query: "SELECT …", table: none}`

// trace doubts a query of unknown origin in every run, because no position in seqd shows that its generator was passed.
// The field "table" ends that doubt.
func (m *mysql) trace(ctx context.Context, e *evidence, q query, _ []resultColumn) (err error) {
	if q.tables != nil && len(*q.tables) == 0 {
		return nil
	}

	var selected *column
	reason := "it does not have the form SELECT column FROM table"
	if s, found := selectedColumn(q.sql); found && (s.isPlain || q.tables != nil) {
		if selected, reason, err = m.addSelected(ctx, e, q, s); err != nil {
			return err
		}
	}

	if q.tables != nil {
		for _, name := range *q.tables {
			if err := m.addNamed(ctx, e, q, name, selected); err != nil {
				return err
			}
		}
		return nil
	}

	if reason != "" && !e.followsClock() && readsTable.MatchString(q.sql.String()) {
		e.doubt(untraceable, q.line, reason)
	}

	return nil
}

// followsClock reports whether the IDs are time-ordered, and thus far above those of an old generator.
func (e *evidence) followsClock() bool {
	return e.result.sequence != nil && e.result.sequence.values == "time"
}

// addSelected adds the column that a query selects, and returns it if it belongs to a table. Otherwise it returns the
// reason for the doubt "untraceable".
func (m *mysql) addSelected(
	ctx context.Context, e *evidence, q query, s selection,
) (added *column, reason string, err error) {
	t, err := m.readTable(ctx, s.tableName)
	if err != nil {
		return nil, "", err
	}

	definition := t.column(s.column)
	switch {
	case t.isView():
		return nil, "it reads a view", nil
	case definition == nil:
		return nil, "it selects no column of its table", nil
	}

	added, err = m.addColumn(ctx, e, q, t, definition["Field"])
	return added, "", err
}

// addNamed adds the column of a table that the file names. The argument "selected" is a result of addSelected.
func (m *mysql) addNamed(ctx context.Context, e *evidence, q query, name tableName, selected *column) error {
	t, err := m.readTable(ctx, name)
	switch {
	case mysqlclient.HasNumber(err, mysqlclient.ErrNoTable):
		return refuse(`%v. Correct the field "table"`, err)
	case err != nil:
		return err
	case t.isView():
		return refuse(`%s is a view, which has no AUTO_INCREMENT. Name its table in the field "table"`, t.sql())
	}

	if selected != nil && t.tableName == (tableName{selected.schema, selected.table}) {
		meansThisTable := len(*q.tables) == 1 || t.column(q.column) != nil
		if q.column != "" && !strings.EqualFold(q.column, selected.column) && meansThisTable {
			return refuse(`the query selects %s, but the field "column" names %s. If the numbers are copies of %[2]s, add a query that selects it from %s, and remove the field "column". `+
				`Otherwise remove that table from the field "table", or write "table: none"`,
				pgsql.Backquoted(selected.column), pgsql.Backquoted(q.column), t.sql())
		}
		return nil
	}

	generated := t.autoIncrementColumn() // There is none once the move is complete.
	named := t.column(q.column)
	if named == nil && generated == nil && t.status["next_id"] != "" {
		// Either the column is hidden, or MySQL has kept the figure after its removal.
		if _, err := m.describe(ctx, "SELECT * FROM "+t.sql()); err != nil {
			return m.conn.Needs(err, "SELECT", t.sql())
		}
	}

	switch {
	case named != nil:
		_, err = m.addColumn(ctx, e, q, t, named["Field"])
		return err
	case generated == nil:
		m.checkEngine(e, t)
		return nil
	case q.column != "":
		return refuse(`the account sees no column %s in %s. Correct the field "column"`,
			pgsql.Backquoted(q.column), t.sql())
	}

	return refuse(`the AUTO_INCREMENT of %s belongs to the column %s, which may be unrelated to the query's numbers. `+
		`If they are the values of that column, add "column: %s". If it is a surrogate ID beside them, remove the table from the field "table", or write "table: none"`,
		t.sql(), pgsql.Backquoted(generated["Field"]), scalar(generated["Field"]))
}

// addColumn records a column as an origin of a query's IDs.
func (m *mysql) addColumn(ctx context.Context, e *evidence, q query, t *mysqlTableInfo, name string) (*column, error) {
	c := &column{columnName: columnName{t.schema, t.table, name}, query: q, dialect: mysqlDialect}
	described, err := m.describe(ctx, c.selectAll())
	if err != nil {
		return nil, m.conn.Needs(err, "SELECT", t.sql())
	}

	c.isNumber = described[0].isNumber
	c.lowest = described[0].lowest
	c.highest = described[0].highest
	e.columns = append(e.columns, c)

	if sequence, found := strings.CutPrefix(t.column(name)["Default"], "nextval("); found && !e.followsClock() {
		keys := strings.Repeat("'KEY', ", e.width-1)
		e.doubt(`seqd may return the IDs of deleted rows. The query on line %d reads a column whose default is a sequence. `+
			`Replace it with the list [{query: "SELECT …", table: none}, {query: %q, table: none}]`,
			q.line, "SELECT "+keys+"next_not_cached_value - 1 FROM "+strings.TrimSuffix(sequence, ")"))
	}

	m.checkEngine(e, t)
	return c, nil
}

// visibleEngines lists the storage engines whose transactions are in INNODB_TRX, or that have no transactions.
var visibleEngines = []string{"innodb", "myisam", "mrg_myisam", "aria", "memory", "archive", "csv"}

// checkEngine doubts a table that can have writers which the command does not see.
func (m *mysql) checkEngine(e *evidence, t *mysqlTableInfo) {
	if engine := t.status["engine"]; !e.run.Check && !slices.Contains(visibleEngines, strings.ToLower(engine)) {
		e.doubt("%s in database %s has the engine %s, whose open transactions the command cannot see. "+
			"If its rows are in another database, query that directly. Otherwise check that it has none, before the applications start",
			t.sql(), m.source.name, engine)
	}
}

// mysqlTableInfo is what the account can see of a table.
type mysqlTableInfo struct {
	tableName
	columns []mysqlclient.Row // the result of SHOW FULL COLUMNS
	status  mysqlclient.Row   // the result of tableStatusSQL
}

const tableStatusSQL = `SELECT TABLE_SCHEMA AS owner, TABLE_NAME AS name, TABLE_TYPE AS kind, ENGINE AS engine,
  AUTO_INCREMENT AS next_id
FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?`

func (n tableName) sql() pgsql.Text {
	return pgsql.Backquoted(n.schema) + "." + pgsql.Backquoted(n.table)
}

func (t *mysqlTableInfo) isView() bool { return strings.Contains(t.status["kind"], "VIEW") }

// column returns nil if the account sees no column of that name.
func (t *mysqlTableInfo) column(name string) mysqlclient.Row {
	for _, c := range t.columns {
		if strings.EqualFold(c["Field"], name) {
			return c
		}
	}
	return nil
}

// autoIncrementColumn returns nil if the account sees no such column.
func (t *mysqlTableInfo) autoIncrementColumn() mysqlclient.Row {
	for _, c := range t.columns {
		if strings.Contains(c["Extra"], "auto_increment") {
			return c
		}
	}
	return nil
}

// readTable looks a table up. The server decides whether the case of its name matters.
func (m *mysql) readTable(ctx context.Context, name tableName) (t *mysqlTableInfo, err error) {
	t = &mysqlTableInfo{tableName: tableName{cmp.Or(name.schema, m.conn.Database), name.table}}
	if t.columns, err = m.conn.Rows(ctx, "SHOW FULL COLUMNS FROM "+t.sql()); err != nil {
		return nil, m.conn.Needs(err, "SELECT", t.sql())
	}

	found, err := m.conn.Rows(ctx, tableStatusSQL, t.schema, t.table)
	if err != nil {
		return nil, err
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("information_schema does not show the table %s. %s",
			t.sql(), m.conn.HowToGrant("SELECT", t.sql()))
	}

	t.status = found[0]
	t.tableName = tableName{t.status["owner"], t.status["name"]}
	return t, nil
}

func (m *mysql) generators(ctx context.Context, _ *evidence, c *column, isNew func(string) bool) ([]*generator, error) {
	t, err := m.readTable(ctx, tableName{c.schema, c.table})
	if err != nil {
		return nil, err
	}

	definition := t.autoIncrementColumn()
	if definition["Field"] != c.column || !isNew(t.sql().String()) {
		return nil, nil
	}

	g := &generator{
		kind:       "AUTO_INCREMENT",
		name:       "of " + t.sql().String(),
		column:     c,
		start:      1,
		limit:      c.highest,
		ascending:  true,
		step:       1,
		follows:    true,
		direct:     true,
		retirement: m.removeAutoIncrement(t.tableName, definition),
	}

	next, err := strconv.ParseUint(cmp.Or(t.status["next_id"], "1"), 10, 64) // MySQL has NULL until the first insert.
	if err != nil {
		return nil, err
	}
	if next > 1<<63 {
		return nil, refuse("the AUTO_INCREMENT of %s is %d, which does not fit in bigint, so no sequence can continue after it. seqd's values are below 2^63. "+
			`If it has only followed an ID of another origin, write the query as {query: "SELECT …", table: none}, and add a query for the last ID that it has generated`,
			t.sql(), next)
	}

	g.used = next > 1
	g.last = int64(max(next, 1) - 1)
	if next == uint64(c.highest) && c.highest < math.MaxInt64 && !m.conn.IsMariaDB { // MySQL stops there.
		g.last = c.highest
	}

	g.poolEnd = g.last
	return []*generator{g}, nil
}

// removeAutoIncrement implements generator.retirement. The server would refuse to change a column that a foreign key
// references, although its type stays the same.
func (m *mysql) removeAutoIncrement(table tableName, column mysqlclient.Row) string {
	definition := fmt.Sprintf("%s %s NOT NULL", pgsql.Backquoted(column["Field"]), column["Type"])
	if strings.Contains(column["Extra"], "INVISIBLE") {
		if m.conn.IsMariaDB { // It requires a default for such a column.
			definition += " DEFAULT 0"
		}
		definition += " INVISIBLE"
	}
	if comment := column["Comment"]; comment != "" {
		definition += " COMMENT '" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(comment) + "'"
	}

	return fmt.Sprintf("SET foreign_key_checks = 0; ALTER TABLE %s MODIFY %s; SET foreign_key_checks = 1",
		table.sql(), definition)
}

// relatives returns nothing, because a query reads all partitions, and another database is often a copy for tests.
func (m *mysql) relatives(*column) []*column { return nil }

func (m *mysql) findBetween(ctx context.Context, c *column, lowest, highest int64) (*int64, error) {
	found, err := m.conn.Rows(ctx, pgsql.Format("SELECT ROUND(v) AS id FROM %s WHERE v BETWEEN (%d) AND (%d) LIMIT 1",
		mysqlDialect.numbers(c.selectAll()), lowest, highest))
	if len(found) == 0 {
		return nil, err
	}

	id, err := strconv.ParseInt(found[0]["id"], 10, 64)
	return &id, err
}
