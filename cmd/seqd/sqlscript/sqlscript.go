// Package sqlscript runs SQL scripts that were written for psql, such as the output of pg_dump. It supports COPY
// data and the backslash commands that such scripts commonly contain, and rejects all other backslash commands.
package sqlscript

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/server/sql/parser"
)

// Session runs scripts on one connection at a time. Call Open first.
type Session struct {
	// Dial opens a connection. An empty argument selects the default user or database.
	Dial func(ctx context.Context, user, database string) (*pgconn.PgConn, error)
	// Result receives the result of each statement. If it is nil, results are discarded.
	Result func(*pgconn.Result)
	// Output receives the output of \echo and COPY TO STDOUT.
	Output io.Writer
	// StopOnError is psql's variable ON_ERROR_STOP. While it is false, SQL errors are passed to Failed and the
	// script continues.
	StopOnError bool
	Failed      func(error)
	// Warn, if set, receives warnings about invisible characters in a script.
	Warn func(line int, warning error)
	// Opened, if set, receives the path of each file that runs, including those of \i and \ir.
	Opened func(path string)
	// RejectDown makes it an error if a script has a statement in the down half of a migration.
	RejectDown bool
	// RejectTruncated makes it an error if the script ends before the line `\.` that terminates the rows of a COPY.
	RejectTruncated bool

	conn           *pgconn.PgConn
	user, database string
	files          []string // The scripts that are running, outermost first.
	sql            string   // The statement that is running.
}

// Open connects to a database, and then closes any previous connection.
func (s *Session) Open(ctx context.Context, user, database string) error {
	conn, err := s.Dial(ctx, user, database)
	if err != nil {
		return err
	}

	s.Close(ctx)
	s.conn = conn
	s.user = user
	s.database = database
	return nil
}

// Close closes the connection, which rolls back any open transaction.
func (s *Session) Close(ctx context.Context) {
	if s.conn != nil {
		_ = s.conn.Close(ctx) // All statements have completed, so an error loses nothing.
	}
}

// InTransaction reports whether a transaction block is open.
func (s *Session) InTransaction() bool { return s.conn.TxStatus() != 'I' }

// maxIncludeDepth limits the nesting of \i, so that a script that includes itself fails.
const maxIncludeDepth = 32

// RunFile runs the script in a file. It decompresses a file whose name ends in .gz.
func (s *Session) RunFile(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	if s.Opened != nil {
		s.Opened(path)
	}

	var r io.Reader = file
	if strings.HasSuffix(path, ".gz") {
		if r, err = gzip.NewReader(file); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}

	return s.Run(ctx, path, r)
}

// Run runs a script. An error starts with the script's name and a line number.
func (s *Session) Run(ctx context.Context, name string, r io.Reader) error {
	if len(s.files) == maxIncludeDepth {
		return fmt.Errorf("scripts are nested more than %d levels deep", maxIncludeDepth)
	}

	s.files = append(s.files, name)
	defer func() { s.files = s.files[:len(s.files)-1] }()

	script := newScanner(r)
	script.halves.downFile = s.RejectDown && isDownFile(name)

	for {
		script.backslashes = s.conn.ParameterStatus("standard_conforming_strings") == "off"
		script.otherEncoding = s.conn.ParameterStatus("client_encoding") != "UTF8"
		st, err := script.next()
		if s.RejectDown && script.halves.err != nil {
			err = script.halves.err
		}
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = s.execute(ctx, st, script)
		}
		if st.sql == "" {
			st.line = script.line
		}

		var failed *Error
		switch {
		case err == nil:
		case err == errQuit:
			return nil
		case errors.As(err, &failed) && !s.StopOnError && !s.conn.IsClosed():
			s.Failed(fmt.Errorf("%s:%d: %w", name, st.line, err))
		default:
			return fmt.Errorf("%s:%d: %w", name, st.line, err)
		}
	}
}

// RunCommand sends text as one query, like psql -c. COPY FROM STDIN reads its rows from stdin.
func (s *Session) RunCommand(ctx context.Context, text string, stdin io.Reader) error {
	whole := statement{sql: text}
	count := 0
	for script := newScanner(strings.NewReader(text)); ; count++ {
		st, err := script.next()
		if err != nil {
			break // The server reports any syntax error.
		}
		if count == 0 && st.sql == "" {
			whole = st
		}
		whole.copyIn = whole.copyIn || st.copyIn
		whole.copyOut = whole.copyOut || st.copyOut
	}

	if count > 1 && whole.command != "" {
		return errors.New("a psql command must be the only statement of a command")
	}
	if count > 1 && (whole.copyIn || whole.copyOut) {
		return errors.New("COPY with STDIN or STDOUT must be the only statement of a command")
	}
	if err := s.execute(ctx, whole, newScanner(stdin)); err != errQuit {
		return err
	}

	return nil
}

// execute runs a statement. COPY FROM STDIN reads its rows from script.
func (s *Session) execute(ctx context.Context, st statement, script *scanner) error {
	s.sql = st.sql
	s.warn(st.line, st.warning)
	if st.command != "" {
		return s.command(ctx, st, script)
	}

	var tag pgconn.CommandTag
	var err error
	switch {
	case st.copyIn:
		rows := &copyData{script: script, strict: s.RejectTruncated}
		tag, err = s.conn.CopyFrom(ctx, rows, st.sql)
		if err != nil && (ctx.Err() != nil || s.conn.IsClosed()) {
			return s.describe(err) // A goroutine of CopyFrom may still be reading the rows.
		}

		// Skip the rows that a failed COPY has not read, so that they are not run as SQL.
		if _, failed := io.Copy(io.Discard, rows); failed != nil {
			return failed
		}

		s.warn(st.line, rows.warning)

	case st.copyOut:
		_, err = s.conn.CopyTo(ctx, s.Output, st.sql)
		return s.describe(err)

	default:
		return s.query(ctx, st.sql, s.Result)
	}

	if err != nil {
		return s.describe(err)
	}
	if s.Result != nil {
		s.Result(&pgconn.Result{CommandTag: tag})
	}

	return nil
}

func (s *Session) warn(line int, warning error) {
	if warning != nil && s.Warn != nil {
		s.Warn(line, warning)
	}
}

// query runs SQL text and passes each result to use, which may be nil.
func (s *Session) query(ctx context.Context, sql string, use func(*pgconn.Result)) error {
	results := s.conn.Exec(ctx, sql)
	for use != nil && results.NextResult() {
		reader := results.ResultReader()
		columns := append([]pgconn.FieldDescription(nil), reader.FieldDescriptions()...)
		if r := reader.Read(); r.Err == nil {
			r.FieldDescriptions = columns // Read omits the columns of a result that has no rows.
			use(r)
		}
	}

	return s.describe(results.Close())
}

// Error is an error that the server returned for a statement. Its text includes the detail and the hint, but no
// password.
type Error struct{ *pgconn.PgError }

// Error implements error.
func (e *Error) Error() string {
	var text strings.Builder
	text.WriteString(e.PgError.Error())
	for _, field := range [][2]string{{"DETAIL", e.Detail}, {"HINT", e.Hint}, {"CONTEXT", e.Where}} {
		if field[1] != "" {
			text.WriteString("\n" + field[0] + ": " + field[1])
		}
	}

	return text.String()
}

func (s *Session) describe(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return &Error{s.hidePasswords(*e)}
	}
	return err
}

// OnNotice returns a handler for the connections that Dial opens. It passes each notice to show, without passwords.
func (s *Session) OnNotice(show func(*pgconn.Notice)) pgconn.NoticeHandler {
	return func(_ *pgconn.PgConn, n *pgconn.Notice) {
		show((*pgconn.Notice)(s.hidePasswords(pgconn.PgError(*n))))
	}
}

// hidePasswords redacts an error or a notice of the running statement. The output of a script often goes to a log.
func (s *Session) hidePasswords(e pgconn.PgError) *pgconn.PgError {
	for _, field := range []*string{&e.Message, &e.Detail, &e.Hint, &e.Where} {
		*field = parser.HideInMessage(*field, s.sql, e.InternalQuery)
	}

	e.InternalQuery = parser.HidePasswords(e.InternalQuery)
	return &e
}

// shown returns a word that follows the SQL text before, or a placeholder if the word may be a part of a password.
func shown(word, before string) string {
	if !strings.HasSuffix(parser.HidePasswords(before+word), word) {
		return "***"
	}
	return word
}
