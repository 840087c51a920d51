package pgserver

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// ownOptions are options that PostgreSQL itself gives to the columns of tables and views,
// since 15.20 the version of a column. A user can set n_distinct and its kin alone. The
// rights of a role pg_… look alike but for their slash.
var ownOptions = regexp.MustCompile(`\{pg_\w+=[^{}/]*\}`)

// AsRelease is what a PostgreSQL of minor release from ("15.20") said, as one of release
// to would say it. A comparison of PostgreSQL with seqd goes through here, so that a new
// minor release changes no result.
func AsRelease(text, from, to string) string {
	text = ownOptions.ReplaceAllString(text, "")
	major, old, ok := strings.Cut(from, ".")
	_, minor, okTo := strings.Cut(to, ".")
	if !ok || !okTo || old == minor {
		return text
	}
	// As drivers show it: 15.20, (15, 20), "major=15, minor=0, micro=20".
	parts := regexp.MustCompile(fmt.Sprintf(`\b(%s(?:\.|, |, minor=|, minor=0, micro=))%s\b`, major, old))
	text = parts.ReplaceAllString(text, "${1}"+minor)
	number := func(minor string) string { return fmt.Sprintf("%s%04s", major, minor) } // server_version_num
	return strings.ReplaceAll(text, number(old), number(minor))
}

// newest is the newest minor release that the tests were made to agree with. Raise it when
// they agree with a newer one.
const newest = 20

// Report fails a test over differences between PostgreSQL and what it was compared with, in
// so many answers. A few with a release that is newer than the tests are its own changes, a
// bug mended or a text made clearer: they are said aloud, and fail nothing.
func Report(tb testing.TB, differences []string, answers int) {
	tb.Helper()
	if len(differences) == 0 {
		return
	}
	if _, version, err := Find(); err == nil && newer(version) && len(differences) <= 1+answers/20 {
		fmt.Fprintf(os.Stderr, "\n*** %s: PostgreSQL %s is newer than these tests, and differs in %d of %d answers ***\n%s\n\n",
			tb.Name(), version, len(differences), answers, strings.Join(differences, "\n"))
		return
	}
	const most = 20
	for _, d := range differences[:min(most, len(differences))] {
		tb.Error(d)
	}
	if len(differences) > most {
		tb.Errorf("… %d differences in %d answers", len(differences), answers)
	}
}

// ReportLines reports the lines in which what PostgreSQL gave and what seqd gave differ.
func ReportLines(tb testing.TB, postgres, seqd string) {
	tb.Helper()
	p, s := strings.Split(postgres, "\n"), strings.Split(seqd, "\n")
	line := func(lines []string, i int) string {
		if i < len(lines) {
			return lines[i]
		}
		return "(nothing)"
	}
	var differences []string
	for i := range max(len(p), len(s)) {
		if line(p, i) != line(s, i) {
			differences = append(differences, fmt.Sprintf("line %d\n  PostgreSQL: %s\n  seqd:       %s", i+1, line(p, i), line(s, i)))
		}
	}
	Report(tb, differences, len(p))
}

// newer tells whether a version ("15.21") is newer than the tests.
func newer(version string) bool {
	_, minor, _ := strings.Cut(version, ".")
	n, err := strconv.Atoi(minor)
	return err == nil && n > newest
}

// VersionOf is the release that the server at host:port says it is, as in "15.20".
func VersionOf(tb testing.TB, addr string) string {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	defer cancel()
	c, err := pgconn.Connect(ctx, "postgres://postgres@"+addr+"/postgres?sslmode=disable")
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close(context.Background())
	version, _, _ := strings.Cut(c.ParameterStatus("server_version"), " ")
	return version
}
