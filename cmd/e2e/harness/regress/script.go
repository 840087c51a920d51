package regress

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Script is one of PostgreSQL's regression tests.
type Script struct {
	Statements []Statement
	// setup creates and fills the shared tables that the statements refer to.
	setup []Statement
	// expected is psql's output when PostgreSQL runs the whole script.
	expected string
}

// Load reads a script from dir, which is src/test/regress/sql of PostgreSQL's source.
func Load(dir, name string) (*Script, error) {
	var failed error
	read := func(path string) string {
		b, err := os.ReadFile(filepath.Join(dir, "..", path))
		failed = errors.Join(failed, err)
		return string(b)
	}

	text := read("sql/" + name + ".sql")
	s := &Script{Statements: Split(text), expected: read("expected/" + name + ".out")}
	if name == "test_setup" {
		return s, failed
	}

	common := Split(copyFile.ReplaceAllStringFunc(read("sql/test_setup.sql"), func(lines string) string {
		m := copyFile.FindStringSubmatch(lines)
		return m[2] + " stdin;\n" + read(m[1]) + "\\.\n"
	}))

	var indexes []Statement
	if name != "create_index" {
		indexes = Split(read("sql/create_index.sql"))
	}

	s.setup = setupFor(text, common, indexes)
	return s, failed
}

var (
	// copyFile matches a COPY from a file on the server. Load rewrites it so that the client sends the rows.
	copyFile = regexp.MustCompile(`\\set filename :abs_srcdir '(.*)'\n(COPY \w+ FROM) :'filename';\n`)
	// aboutTable matches a statement that creates, fills or vacuums a table, and captures the table's name.
	aboutTable = regexp.MustCompile(`(?i)^(?:create table|insert into|copy|vacuum analyze|vacuum) (\w+)`)
	// aboutIndex matches CREATE INDEX, and captures the names of the index and its table.
	aboutIndex = regexp.MustCompile(`^CREATE INDEX (\w+) ON (\w+)`)
)

// setupFor selects the setup statements for the tables that a script mentions, and for the tables that those are built
// from. Loading all tables would take longer than running most scripts.
func setupFor(script string, common, indexes []Statement) (setup []Statement) {
	named := strings.ToLower(script)
	made := map[string]bool{}
	for _, s := range slices.Backward(common) {
		m := aboutTable.FindStringSubmatch(strings.ToLower(s.SQL))
		switch {
		case strings.HasPrefix(s.SQL, "GRANT "):
		case m != nil && regexp.MustCompile(`\b`+m[1]+`\b`).MatchString(named):
			named += " " + strings.ToLower(s.SQL)
			made[m[1]] = true
		default:
			continue
		}

		setup = append(setup, s)
	}

	slices.Reverse(setup)
	for _, s := range indexes {
		// The indexes that later scripts rely on are named after their tables.
		if m := aboutIndex.FindStringSubmatch(s.SQL); m != nil && made[m[2]] && strings.HasPrefix(m[1], m[2]+"_") {
			setup = append(setup, s)
		}
	}

	return setup
}

// prepare runs the setup on a server. It removes the statements that seqd does not support from the setup, so that
// PostgreSQL runs without them too.
func (s *Script) prepare(addr string, isSeqd bool) error {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, "postgres://postgres@"+addr+"/postgres?sslmode=disable")
	if err != nil {
		return err
	}
	defer conn.Close(ctx)

	var played []Statement
	for _, st := range s.setup {
		if st.Rows != "" {
			_, err = conn.CopyFrom(ctx, strings.NewReader(st.Rows), st.SQL)
		} else {
			err = conn.Exec(ctx, st.SQL).Close()
		}

		var refusal *pgconn.PgError
		switch {
		case err == nil:
			played = append(played, st)
		case isSeqd && errors.As(err, &refusal) && (refusal.Code == "0A000" || refusal.Code == "42P01"):
		default:
			return fmt.Errorf("%s: %w", st.SQL, err)
		}
	}

	s.setup = played
	return nil
}
