package advance

import (
	"context"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// store is a database that stores IDs. It is all that differs between PostgreSQL (postgres*.go) and MySQL (mysql*.go),
// apart from the dialect.
type store interface {
	// connect opens a connection, and checks that it is safe to read from it.
	connect(context.Context) error
	isConnected() bool
	close()

	// describe returns the columns of a query, and reads none of its rows.
	describe(context.Context, pgsql.Text) ([]resultColumn, error)
	// stream runs a query whose last column is a number. Any columns before it are a key and a request ID, as bytes.
	stream(context.Context, pgsql.Text) (rows, error)
	// checkKeys returns a refusal if the database has keys that seqd would not tell apart in the same way. All queries
	// of k are for this database. The function returns the records of all databases, or none if there is no other.
	checkKeys(ctx context.Context, e *evidence, k keyedQueries, all func() (*changes, error)) error

	// trace adds the columns from which a query takes its IDs to the evidence.
	trace(ctx context.Context, e *evidence, q query, result []resultColumn) error
	// generators reads the generators of a column, except those that isNew rejects.
	generators(ctx context.Context, e *evidence, c *column, isNew func(name string) bool) ([]*generator, error)
	// relatives returns the columns that probably hold the same kind of IDs as c, and that no query reads.
	relatives(c *column) []*column
	// findBetween returns any number of a column that is within a range, or nil.
	findBetween(ctx context.Context, c *column, lowest, highest int64) (*int64, error)

	// writers lists the transactions that were changing any table, at some moment since the given time.
	writers(ctx context.Context, since time.Time) ([]writer, error)
	// footprint finds what the queries of a job read in this database. It can run them.
	footprint(context.Context, *evidence) *footprint
}

// rows is the result of a query. The connection is busy until it is closed.
type rows interface {
	// next reads a row, and reports whether there was one.
	next(*resultRow) (bool, error)
	close()
}

// resultRow is a row of a result, which is valid until the next one is read.
type resultRow struct {
	key, request []byte // nil for NULL
	number       int64
	hasNumber    bool
}

// resultColumn describes a column of a query's result.
type resultColumn struct {
	name             string
	isText, isNumber bool
	lowest, highest  int64 // the numbers that its type can store
}

// dialect holds the SQL that differs between the systems. The jobs build their queries from it.
type dialect struct {
	quote    func(name string) pgsql.Text
	subquery pgsql.Template // a FROM item named q, given a query and the names for its columns
	table    pgsql.Template // a FROM item with only the table's own rows

	max, min pgsql.Text
	bigint   pgsql.Template // rounds a number
	exact    pgsql.Template // converts a number, so that subtracting from it cannot overflow

	bytes     pgsql.Template // converts text to its bytes in UTF-8
	fromHex   pgsql.Template
	noBytes   pgsql.Text
	joinBytes func(parts []pgsql.Text) pgsql.Text // separates them with NUL bytes

	selectGroups pgsql.Text     // starts a query that can have millions of groups
	nullsFirst   pgsql.Template // sorts by the third column, v, in the given direction

	// These tell the user how to give a column the right type.
	toText, toNumber string
}

// furthest returns the aggregate that finds the value that a sequence reaches last.
func (d *dialect) furthest(increment int64) pgsql.Text {
	if increment < 0 {
		return d.min
	}
	return d.max
}

// numbers returns a query as a FROM item whose only column is v.
func (d *dialect) numbers(sql pgsql.Text) pgsql.Text {
	return pgsql.Format(d.subquery, sql, pgsql.Text("v"))
}

// selectFurthest returns a query for the furthest number v of a FROM item.
func (d *dialect) selectFurthest(increment int64, from pgsql.Text) pgsql.Text {
	return pgsql.Format("SELECT %s FROM %s", pgsql.Format(d.bigint, d.furthest(increment)+"(v)"), from)
}

// selectAll returns a query for all numbers v of a FROM item.
func (d *dialect) selectAll(from pgsql.Text) pgsql.Text {
	return pgsql.Format("SELECT %s FROM %s", pgsql.Format(d.bigint, pgsql.Text("v")), from)
}

// textAdvice explains why a cast of the aggregate is no remedy for a column of text.
func (d *dialect) textAdvice() string {
	return "max() and min() compare text by its characters, so '999' is after '1000'. Remove the aggregate, and " +
		d.toNumber + " to the column"
}
