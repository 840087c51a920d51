package pgserver

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// ownOptions matches the options that PostgreSQL itself sets on the columns of tables and views, such as a column's
// version since 15.20. Users can set only n_distinct and related options. The pattern excludes slashes so that it does
// not match the privileges of a role named pg_…, which otherwise look the same.
var ownOptions = regexp.MustCompile(`\{pg_\w+=[^{}/]*\}`)

// AsRelease converts output from the PostgreSQL minor release from (such as "15.20") to the output that the release to
// would produce. Comparisons of PostgreSQL with seqd use it, so that a new minor release does not change their results.
func AsRelease(text, from, to string) string {
	text = ownOptions.ReplaceAllString(text, "")
	major, old, ok := strings.Cut(from, ".")

	_, minor, okTo := strings.Cut(to, ".")
	if !ok || !okTo || old == minor {
		return text
	}

	// Drivers format the version in several ways: 15.20, (15, 20), "major=15, minor=0, micro=20".
	parts := regexp.MustCompile(fmt.Sprintf(`\b(%s(?:\.|, |, minor=|, minor=0, micro=))%s\b`, major, old))
	text = parts.ReplaceAllString(text, "${1}"+minor)
	number := func(minor string) string { return fmt.Sprintf("%s%04s", major, minor) } // server_version_num
	return strings.ReplaceAll(text, number(old), number(minor))
}

// Recorded is the minor release from which the expected results of the tests were recorded, in Debian's
// build. When CI installs a newer release that differs, record the affected files again and update this
// constant.
const Recorded = "15.20"

// Recorded18 is the minor release from which the scenario files for PostgreSQL 18 were recorded.
const Recorded18 = "18.6"

// Strict is the environment variable that, set to 1, makes every difference from PostgreSQL a
// failure, whatever its release. CI sets it.
const Strict = "SEQD_STRICT_POSTGRES"

// isRecorded reports whether a Server.Build is the one that the tests were recorded with. The packager
// matters because other builds of the same release can lack extensions, such as uuid-ossp.
func isRecorded(build string) bool {
	return strings.HasPrefix(build, Recorded+" (Debian ") || build == Recorded18
}

// tolerated reports whether a difference from this build of PostgreSQL is only a note.
func tolerated(build string) bool { return !isRecorded(build) && os.Getenv(Strict) != "1" }

// note prints a message that does not fail the test.
func note(tb testing.TB, message string) {
	fmt.Fprintf(os.Stderr, "\n*** NOTE: %s: %s\n\n", tb.Name(), message)
}

// builds names the recorded build and the one in use.
func builds(build string) string {
	if strings.HasPrefix(build, "18.") {
		return fmt.Sprintf("the tests were recorded with PostgreSQL %s, and this is %s.", Recorded18, build)
	}
	return fmt.Sprintf("the tests were recorded with Debian's PostgreSQL %s, and this is %s.", Recorded, build)
}

// ReportRecording reports that a build of PostgreSQL differs from a recording. seqd has no part in such
// a difference, so with another build than the recorded one it is only a note.
func ReportRecording(tb testing.TB, build, difference string) {
	tb.Helper()
	if tolerated(build) {
		note(tb, builds(build)+" The following difference is not a failure unless "+Strict+"=1.\n"+difference)
		return
	}
	tb.Errorf("%s\n%s", builds(build), difference)
}

// WarnIfNotRecorded prints a note if expected results are being recorded from another build than the
// existing ones.
func WarnIfNotRecorded(tb testing.TB, build string) {
	if !isRecorded(build) {
		note(tb, builds(build)+" Keep only the changes that you intend, or update pgserver.Recorded.")
	}
}

// Report reports the differences between PostgreSQL and seqd in a comparison of the given number of
// answers. With another build than the recorded one, differences in up to 5% of the answers are only a
// note. More than that indicates a fault in seqd.
func Report(tb testing.TB, differences []string, answers int) {
	tb.Helper()

	if len(differences) == 0 {
		return
	}

	if bin, _, err := Find(); err == nil && len(differences) <= 1+answers/20 {
		if build, err := buildIn(bin); err == nil {
			ReportRecording(tb, build, strings.Join(differences, "\n"))
			return
		}
	}

	const most = 20
	for _, d := range differences[:min(most, len(differences))] {
		tb.Error(d)
	}

	if len(differences) > most {
		tb.Errorf("… %d differences in %d answers", len(differences), answers)
	}
}

// ReportLines reports the lines that differ between PostgreSQL's output and seqd's output.
func ReportLines(tb testing.TB, postgres, seqd string) {
	tb.Helper()

	p := strings.Split(postgres, "\n")
	s := strings.Split(seqd, "\n")
	line := func(lines []string, i int) string {
		if i < len(lines) {
			return lines[i]
		}
		return "(nothing)"
	}

	var differences []string
	for i := range max(len(p), len(s)) {
		if line(p, i) != line(s, i) {
			differences = append(differences, fmt.Sprintf("line %d\n  PostgreSQL: %s\n  seqd:       %s",
				i+1, line(p, i), line(s, i)))
		}
	}

	Report(tb, differences, len(p))
}

// VersionOf returns the version that the server at addr reports, as in "15.20".
func VersionOf(tb testing.TB, addr string) string {
	tb.Helper()

	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	defer cancel()

	c, err := pgconn.Connect(ctx, "postgres://postgres@"+addr+"/postgres?sslmode=disable")
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close(context.Background())

	return versionOf(c.ParameterStatus("server_version"))
}
