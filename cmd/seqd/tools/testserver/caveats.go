package testserver

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the reasons why a run proves less than it seems. Each is one line, with its remedy.

var (
	// skippedLine matches the server's summary of a dump, unless it has only skipped the owners and privileges of roles
	// that do not exist. No test can depend on those, and nearly every dump has them.
	skippedLine = regexp.MustCompile(
		`msg="skipped parts of a restored dump".* (?:on_missing_objects|rows|statements|column_types|table_kinds|` +
			`defaults\w*|encodings|views|generated_\w+|triggers_and_rules|row_checks|collations)=`)
	// scriptMessage matches a warning that a script has received. The submatch is the quoted text.
	scriptMessage = regexp.MustCompile(`msg="message from initialization script".* message=("(?:\\.|[^"\\])*")`)
	// skipCause matches the text of a warning about something that was skipped. The submatch is the cause.
	skipCause = regexp.MustCompile(`^(.+?): (?:the affected|the database is|statements that|views that|columns of)`)
)

const (
	scriptFailed = `msg="initialization script continues after an error`
	// recreatedDefault is the server's message if a client drops the database "postgres" from a session in it.
	recreatedDefault = `msg="a client tried to recreate the default database"`
)

// skips collects from the server log what the scripts of --init have skipped.
type skips struct {
	found  bool
	causes []string // They are missing if a script has turned warnings off.
}

// read examines a line that the server has logged before it became ready.
func (s *skips) read(line string) {
	s.found = s.found || skippedLine.MatchString(line) || strings.Contains(line, scriptFailed)
	if m := scriptMessage.FindStringSubmatch(line); m != nil {
		text, _ := strconv.Unquote(m[1])
		if cause := skipCause.FindStringSubmatch(text); cause != nil && !slices.Contains(s.causes, cause[1]) {
			s.causes = append(s.causes, cause[1])
		}
	}
}

// caveat describes what was skipped, or returns "" if nothing was.
func (s *skips) caveat() string {
	if !s.found {
		return ""
	}

	example := ""
	switch {
	case len(s.causes) == 1:
		example = " (" + s.causes[0] + ")"
	case len(s.causes) > 1:
		example = fmt.Sprintf(" (%s, and %d more)", s.causes[0], len(s.causes)-1)
	}

	return "--init skipped parts of the schema" + pgsql.Printable(example) +
		"; test those on PostgreSQL. To list them, replace the command with false"
}

// merged returns one variable for each of the databases that the environment names, if there are several.
func (s sources) merged() (names []string) {
	var databases []string
	for _, v := range s.inherited {
		found := v.databases
		if v.namesDatabase() {
			found = []string{v.value}
		}

		for _, database := range found {
			if database != "" && !slices.Contains(databases, database) {
				databases = append(databases, database)
				names = append(names, v.name)
			}
		}
	}

	if len(databases) < 2 {
		return nil
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// mergedDatabases describes the variables that name different databases, or returns "" if there are none.
func mergedDatabases(variables []string) string {
	if variables == nil {
		return ""
	}
	return "the different databases of " + pgsql.Printable(strings.Join(variables, ", ")) +
		" were one in this run; unset the variables that the tests do not use, or see docs/testing.md#several-databases"
}

// recreatedDatabase returns the remedy if a client has tried to recreate the default database, and "" otherwise.
func recreatedDatabase(log string) string {
	if !strings.Contains(log, recreatedDefault) {
		return ""
	}
	return `the command cannot recreate the database "postgres" while it is connected to it; pass --database NAME to seqd run`
}

// unusedServer returns a warning if no client has connected to the server, and "" otherwise. If the server does not
// answer, a client has changed its roles or databases.
func unusedServer(s *server, a address) string {
	var sessions int
	err := s.ask(a, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, "SELECT sum(sessions)::int8 FROM pg_catalog.pg_stat_database").Scan(&sessions)
	})
	if err != nil || sessions > s.ownSessions {
		return ""
	}

	return "no client connected to the temporary server, so the command may have used another database; make it connect to DATABASE_URL"
}
