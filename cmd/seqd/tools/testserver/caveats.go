package testserver

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the reasons why a run proves less than it seems. Each is one line, with its remedy.

// skipCause matches the text of a warning about something that was skipped. The submatch is the cause.
var skipCause = regexp.MustCompile(`^(.+?): (?:the affected|the database is|statements that|views that|columns of)`)

// scriptLog collects what the server log says about the scripts of --init.
type scriptLog struct {
	hasSkipped bool
	causes     []string // They are missing if a script has turned warnings off.
	ignored    []string // The files that are not scripts.
	nested     []string // The directories that have scripts in subdirectories.
}

// read examines a record that the server has logged before it became ready.
func (s *scriptLog) read(r slog.Record) {
	var message string
	var rest slog.Record // The attributes that say where or what.
	for a := range r.Attrs {
		if a.Key == "message" {
			message = a.Value.String()
		}

		// No test can depend on the owners and privileges of roles that do not exist, and nearly every dump has them.
		if !slices.Contains([]string{"hint", "pid", "database", "on_missing_roles"}, a.Key) {
			rest.AddAttrs(a)
		}
	}

	where := strings.TrimPrefix(asText(rest), `level=INFO msg="" `)
	switch r.Message {
	case "skipped parts of a restored dump":
		s.hasSkipped = s.hasSkipped || rest.NumAttrs() > 0
	case "initialization script continues after an error, because it turned ON_ERROR_STOP off":
		s.hasSkipped = true
	case "message from initialization script":
		if cause := skipCause.FindStringSubmatch(message); cause != nil && !slices.Contains(s.causes, cause[1]) {
			s.causes = append(s.causes, cause[1])
		}
	case "ignoring file that is not an initialization script":
		s.ignored = append(s.ignored, strings.TrimPrefix(where, "file="))
	case "ignoring the initialization scripts in subdirectories":
		s.nested = append(s.nested, where)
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

// misfits describes the files that --init has not run.
func (s *scriptLog) misfits() (warnings []string) {
	if s.ignored != nil {
		warnings = append(warnings, "--init ignored "+pgsql.Printable(strings.Join(s.ignored, ", "))+
			"; the name of a script must end in .sql or .sql.gz")
	}
	if s.nested != nil {
		warnings = append(warnings, "--init does not run the scripts in subdirectories"+firstOf(s.nested)+
			`; omit --init, and run your migration tool first, as in "seqd run -- sh -c 'MIGRATE && TEST'"`)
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

// merged returns one variable for each of the databases that were redirected, if there are several. It omits those that
// the command sets, and those such as DATABASE_URL that the tests replace by TEST_DATABASE_URL.
func (s sources) merged(set overrides) (names []string) {
	var databases []string
	for _, v := range s.effective() {
		isApart := s.command.mentions(v.name) != nil || s.command.removed[v.name] || s.followsServer(v)
		if set[v.name] == "" || isApart || s.value("TEST_"+v.name) != "" {
			continue
		}

		_, found := address{}.redirect(s.expand(v.value, nil))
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
		" were one in this run; if the tests need them apart, see docs/testing.md#several-databases"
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
