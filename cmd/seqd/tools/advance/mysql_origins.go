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
// names the tables of any other.

// tableName is the name of a table in MySQL. The schema is "" for the connection's database.
type tableName struct{ schema, table string }

const (
	mysqlName  = "(`(?:[^`]|``)+`|[\\w$[:^ascii:]]+)"
	mysqlTable = `(?:` + mysqlName + `\.)?` + mysqlName
)

var (
	tableOnly = regexp.MustCompile(`^` + mysqlTable + `$`)
	// plainSelect matches SELECT column FROM table, with any other columns before that one. Its submatches are those
	// columns, and the three names.
	plainSelect = regexp.MustCompile(`(?is)^\s*select\s(.*,)?\s*` + mysqlName + `\s+from\s+` + mysqlTable + `\s*$`)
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

	for _, element := range yamlfile.Elements(node) {
		match := tableOnly.FindStringSubmatch(element.Value)
		if match == nil {
			return nil, yamlfile.ErrorAt(element, "expected TABLE, DATABASE.TABLE, a list of them, or none")
		}
		names = append(names, tableName{unquote(match[1]), unquote(match[2])})
	}

	return &names, nil
}

// selectedColumn returns the last column of a query that has the form of plainSelect.
func selectedColumn(sql pgsql.Text) (table tableName, column string, found bool) {
	match := plainSelect.FindStringSubmatch(sql.String())
	if match == nil || hidesStructure.MatchString(match[1]) {
		return tableName{}, "", false
	}
	return tableName{unquote(match[3]), unquote(match[4])}, unquote(match[2]), true
}

const nameTheTable = `write the query as {query: "SELECT …", table: TABLE}, with the table whose AUTO_INCREMENT has generated its IDs, ` +
	`or with "table: none", and run the command again`

func (m *mysql) trace(ctx context.Context, e *evidence, q query, result []resultColumn) error {
	if q.tables != nil {
		for _, name := range *q.tables {
			if err := m.addNamed(ctx, e, q, name); err != nil {
				return err
			}
		}
		return nil
	}

	reason := "it does not have the form SELECT column FROM table"
	if name, column, found := selectedColumn(q.sql); found {
		var err error
		if reason, err = m.addSelected(ctx, e, q, name, column); reason == "" {
			return err
		}
	}

	if selectList.MatchString(q.sql.String()) { // Otherwise it is a constant.
		e.unnamed = append(e.unnamed, fmt.Sprintf(
			"seqd may return the IDs of deleted rows, because it cannot find the generator behind the query on line %d: %s. To resolve this, %s",
			q.line, reason, nameTheTable))
	}

	return nil
}

// addSelected adds the column that a query selects. If that does not show the origin of its IDs, it returns the reason.
func (m *mysql) addSelected(ctx context.Context, e *evidence, q query, name tableName, column string) (string, error) {
	t, err := m.readTable(ctx, name)
	if err != nil {
		return "", err
	}

	i := slices.IndexFunc(t.columns, func(c mysqlclient.Row) bool { return strings.EqualFold(c["Field"], column) })
	switch {
	case t.isView():
		return "it reads a view", nil
	case i < 0:
		return "it selects no column of its table", nil
	case strings.HasPrefix(t.columns[i]["Default"], "nextval("):
		return "its column has the default " + t.columns[i]["Default"] +
			`, so add the query "SELECT next_not_cached_value - 1 FROM" that sequence, and give both "table: none"`, nil
	}

	return "", m.addColumn(ctx, e, q, t, t.columns[i]["Field"])
}

// addNamed adds the AUTO_INCREMENT column of a table that the file names. It has none once the move is complete.
func (m *mysql) addNamed(ctx context.Context, e *evidence, q query, name tableName) error {
	t, err := m.readTable(ctx, name)
	switch {
	case mysqlclient.HasNumber(err, mysqlclient.ErrNoTable):
		return refuse(`%v. Correct the field "table"`, err)
	case err != nil:
		return err
	case t.isView():
		return refuse(`%s is a view, which has no AUTO_INCREMENT. Name its table in the field "table"`, t.sql())
	}

	if c := t.autoIncrementColumn(); c != nil {
		return m.addColumn(ctx, e, q, t, c["Field"])
	}
	if t.status["next_id"] != "" { // Either the column is hidden, or MySQL has kept the figure after its removal.
		if _, err := m.describe(ctx, "SELECT * FROM "+t.sql()); err != nil {
			return m.conn.Needs(err, "SELECT", t.sql())
		}
	}

	m.checkEngine(e, t)
	return nil
}

// addColumn records a column as an origin of a query's IDs.
func (m *mysql) addColumn(ctx context.Context, e *evidence, q query, t *mysqlTableInfo, name string) error {
	c := &column{columnName: columnName{t.schema, t.table, name}, query: q, dialect: mysqlDialect}
	described, err := m.describe(ctx, c.selectAll())
	if err != nil {
		return m.conn.Needs(err, "SELECT", t.sql())
	}

	c.isNumber = described[0].isNumber
	c.lowest = described[0].lowest
	c.highest = described[0].highest
	e.columns = append(e.columns, c)

	m.checkEngine(e, t)
	return nil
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
		retirement: removeAutoIncrement(t.tableName, definition),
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
func removeAutoIncrement(table tableName, column mysqlclient.Row) string {
	definition := fmt.Sprintf("%s %s NOT NULL", pgsql.Backquoted(column["Field"]), column["Type"])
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
