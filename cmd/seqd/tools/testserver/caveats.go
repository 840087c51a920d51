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
	// downLine and nestedLine match the warnings about migrations that are not meant for --init. The submatch says where.
	downLine   = regexp.MustCompile(`msg="initialization script runs the down half of a migration" (file=.*) hint=`)
	nestedLine = regexp.MustCompile(`msg="ignoring the initialization scripts in subdirectories" (directory=.*) hint=`)
)

const (
	scriptFailed = `msg="initialization script continues after an error`
	// recreatedDefault is the server's message if a client drops the database "postgres" from a session in it.
	recreatedDefault = `msg="a client tried to recreate the default database"`
)

// scriptLog collects what the server log says about the scripts of --init.
type scriptLog struct {
	hasSkipped bool
	causes     []string // They are missing if a script has turned warnings off.
	down       []string // Where each down half of a migration starts.
	nested     []string // The directories that have scripts only in subdirectories.
}

// read examines a line that the server has logged before it became ready.
func (s *scriptLog) read(line string) {
	s.hasSkipped = s.hasSkipped || skippedLine.MatchString(line) || strings.Contains(line, scriptFailed)
	if m := scriptMessage.FindStringSubmatch(line); m != nil {
		text, _ := strconv.Unquote(m[1])
		if cause := skipCause.FindStringSubmatch(text); cause != nil && !slices.Contains(s.causes, cause[1]) {
			s.causes = append(s.causes, cause[1])
		}
	}

	if m := downLine.FindStringSubmatch(line); m != nil {
		s.down = append(s.down, m[1])
	}
	if m := nestedLine.FindStringSubmatch(line); m != nil {
		s.nested = append(s.nested, m[1])
	}
}

// skipped describes what was skipped, or returns "" if nothing was.
func (s *scriptLog) skipped() string {
	if !s.hasSkipped {
		return ""
	}
	return "--init skipped parts of the schema" + firstOf(s.causes) +
		"; test those on PostgreSQL. To list them, replace the command with false"
}

// misfits describes the migrations that --init has not run as their tool would.
func (s *scriptLog) misfits() (warnings []string) {
	const remedy = `; omit --init, and run your migration tool first, as in "seqd run -- sh -c 'MIGRATE && TEST'"`
	if s.down != nil {
		warnings = append(warnings, "--init ran the down half of a migration"+firstOf(s.down)+remedy)
	}
	if s.nested != nil {
		warnings = append(warnings, "--init does not run the scripts in subdirectories"+firstOf(s.nested)+remedy)
	}

	return warnings
}

// firstOf returns the first item and the number of the others, in parentheses. It returns "" for an empty list.
func firstOf(items []string) string {
	switch len(items) {
	case 0:
		return ""
	case 1:
		return pgsql.Printable(" (" + items[0] + ")")
	}

	return pgsql.Printable(fmt.Sprintf(" (%s, and %d more)", items[0], len(items)-1))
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
func recreatedDatabase(log *serverLog) string {
	if !log.recreated {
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
