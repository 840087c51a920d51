// Package mysqlclient reads from MySQL and MariaDB, for seqd advance. Its sessions are read-only, and each statement is
// a transaction of its own. It runs only SQL that package pgsql has built. Literals have another syntax here, so pass
// text as an argument, and quote names with pgsql.Backquoted.
package mysqlclient

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// driverConn is the part of the driver's connection that Conn uses. The pool of database/sql could replace a session.
type driverConn interface {
	driver.Conn
	driver.QueryerContext
	driver.Validator
}

// Conn is a session in MySQL or MariaDB.
type Conn struct {
	IsMariaDB     bool
	Database      string // the default database, or ""
	MaxQueryBytes int

	conn    driverConn
	account pgsql.Text // as GRANT names it

	mayHideWarnings bool // whether the session has the server's max_error_count

	trxReadable time.Time // when this session no longer keeps the server from renewing INNODB_TRX
}

// IsClosed reports whether the connection was closed or has failed.
func (c *Conn) IsClosed() bool { return !c.conn.IsValid() }

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() } // The server ends the session in any case.

// statementTimeout limits the statements that contain none of the user's SQL. It exceeds lock_wait_timeout, whose error
// says more.
const statementTimeout = 90 * time.Second

// Row holds the values of a row by the names of their columns. NULL is "".
type Row map[string]string

// Rows runs a statement whose result is small. Each "?" stands for an argument.
func (c *Conn) Rows(ctx context.Context, sql pgsql.Text, args ...string) (all []Row, err error) {
	err = c.withTimeout(ctx, sql, args, func(s *Stream) error {
		for {
			values, err := s.next()
			if values == nil {
				return err
			}

			row := Row{}
			for i, name := range s.rows.Columns() {
				row[name] = Text(values[i])
			}
			all = append(all, row)
		}
	})
	return all, err
}

// Row is like Rows for a query that returns one row.
func (c *Conn) Row(ctx context.Context, sql pgsql.Text, args ...string) (Row, error) {
	rows, err := c.Rows(ctx, sql, args...)
	if len(rows) == 0 {
		return nil, cmp.Or(err, errors.New("the server has returned no row"))
	}
	return rows[0], err
}

// read runs a statement, and passes its result to visit.
func (c *Conn) read(ctx context.Context, sql pgsql.Text, args []string, visit func(*Stream) error) error {
	s, err := c.Stream(ctx, sql, args...)
	if err != nil {
		return err
	}
	defer s.Close()

	return visit(s)
}

// withTimeout is like read, but is limited to statementTimeout.
func (c *Conn) withTimeout(ctx context.Context, sql pgsql.Text, args []string, visit func(*Stream) error) error {
	limited, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()

	err := c.read(limited, sql, args, visit)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("the server has not answered for %v", statementTimeout)
	}

	return err
}

// Text returns a value of a row as text.
func Text(value driver.Value) string {
	switch value := value.(type) {
	case nil:
		return ""
	case []byte:
		return string(value)
	}

	return fmt.Sprint(value)
}

// Column describes a column of a query's result.
type Column struct {
	Name             string
	IsText, IsNumber bool  // A binary string counts as text. A floating-point number is neither.
	Lowest, Highest  int64 // the numbers that both its type and bigint can store
}

var (
	integerBits = map[string]int{"TINYINT": 8, "SMALLINT": 16, "MEDIUMINT": 24, "INT": 32, "BIGINT": 64}
	textType    = regexp.MustCompile(`(CHAR|BINARY|TEXT|BLOB|ENUM)$`)
)

// Describe returns the columns of a query. It has no time limit, because the server can evaluate aggregates and
// subqueries although it returns no rows.
func (c *Conn) Describe(ctx context.Context, sql pgsql.Text) (columns []Column, err error) {
	err = c.read(ctx, pgsql.Format("SELECT * FROM (%s) q LIMIT 0", sql), nil, func(s *Stream) error {
		for i := range s.values {
			columns = append(columns, s.describe(i))
		}
		_, err := s.next()
		return err
	})
	return columns, err
}

// describe returns one of the result's columns.
func (s *Stream) describe(i int) Column {
	declared := s.rows.(driver.RowsColumnTypeDatabaseTypeName).ColumnTypeDatabaseTypeName(i)
	name, isUnsigned := strings.CutPrefix(declared, "UNSIGNED ")
	bits := integerBits[name]

	c := Column{
		Name:     s.rows.Columns()[i],
		IsText:   textType.MatchString(name),
		IsNumber: bits > 0 || name == "DECIMAL",
		Lowest:   math.MinInt64,
		Highest:  math.MaxInt64,
	}

	switch digits, scale, _ := s.rows.(driver.RowsColumnTypePrecisionScale).ColumnTypePrecisionScale(i); {
	case bits > 0 && isUnsigned:
		c.Lowest = 0
		c.Highest >>= max(63-bits, 0)
	case bits > 0:
		c.Lowest >>= 64 - bits
		c.Highest >>= 64 - bits
	case name == "DECIMAL" && digits-scale < 19:
		c.Highest = int64(math.Pow10(int(digits-scale))) - 1
		c.Lowest = -c.Highest
	}

	return c
}

// Stream is a result that is read one row at a time.
type Stream struct {
	conn     *Conn
	ctx      context.Context
	rows     driver.Rows
	values   []driver.Value
	finished bool
}

// Stream runs a query without a time limit. The connection is busy until the caller closes the result.
func (c *Conn) Stream(ctx context.Context, sql pgsql.Text, args ...string) (*Stream, error) {
	var values []driver.NamedValue
	for i, arg := range args {
		values = append(values, driver.NamedValue{Ordinal: i + 1, Value: arg})
	}

	rows, err := c.conn.QueryContext(ctx, sql.String(), values)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), translate(err))
	}

	return &Stream{conn: c, ctx: ctx, rows: rows, values: make([]driver.Value, len(rows.Columns()))}, nil
}

// Next returns the values of the next row, which are valid until the next call. Each is nil, an int64 or a []byte.
// After the last row, Next returns no values, and an error if the server has warned that the result is wrong.
func (s *Stream) Next() ([]driver.Value, error) {
	if s.finished {
		return nil, nil
	}

	values, err := s.next()
	if values != nil || err != nil {
		return values, err
	}

	return nil, s.conn.checkWarnings(s.ctx)
}

// next is like Next, but ignores warnings.
func (s *Stream) next() ([]driver.Value, error) {
	err := s.rows.Next(s.values)
	if err == nil {
		return s.values, nil
	}

	s.finished = true
	if closing := s.rows.Close(); errors.Is(err, io.EOF) {
		err = closing
	}

	return nil, cmp.Or(s.ctx.Err(), translate(err))
}

// Close releases the connection. If rows remain, it closes the connection instead of reading them.
func (s *Stream) Close() {
	if !s.finished {
		s.conn.Close()
		_ = s.rows.Close() // The closed connection is the expected error.
	}
}

// wrongResult matches the number and the text of the warnings that stand for an error in PostgreSQL. Either a value
// was replaced, as when CAST turns 'A17' into 0, or the result was cut short.
var wrongResult = regexp.MustCompile(
	`^((1292|1366) .*\b(INTEGER|DECIMAL|DOUBLE)\b|1105 .*(?i:cast)|(1260|1264|1301|1916|1931) )`)

// checkWarnings returns an error if the previous query has returned a wrong result.
func (c *Conn) checkWarnings(ctx context.Context) error {
	warnings, err := c.Rows(ctx, "SHOW WARNINGS")
	for _, w := range warnings {
		if wrongResult.MatchString(w["Code"] + " " + w["Message"]) {
			return fmt.Errorf("the result may lack IDs, because the server warns: %s. Correct the query, or exclude such rows with WHERE",
				pgsql.Printable(w["Message"]))
		}
	}
	if err != nil || len(warnings) > 0 || !c.mayHideWarnings {
		return err
	}

	count, err := c.Row(ctx, "SHOW COUNT(*) WARNINGS")
	if err == nil && count["@@session.warning_count"] != "0" {
		return fmt.Errorf("the result may lack IDs, because the server hides its warnings about the query with max_error_count = 0. %s",
			c.HowToGrant("SESSION_VARIABLES_ADMIN", "*.*"))
	}

	return err
}
