package options

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const (
	onlyUnlogged = "CREATE UNLOGGED SEQUENCE u; SELECT nextval('u');"
	someUnlogged = onlyUnlogged +
		`CREATE SCHEMA other; CREATE SEQUENCE other.s; CREATE SEQUENCE other.moved; CREATE UNLOGGED SEQUENCE other.unused;
		CREATE TABLE t (a serial PRIMARY KEY, b int GENERATED ALWAYS AS IDENTITY); INSERT INTO t DEFAULT VALUES;
		SELECT nextval('other.s'), setval('other.moved', 5, false);
		CREATE SEQUENCE information_schema.never_dumped; SELECT nextval('information_schema.never_dumped')`
	noUnlogged = "--no-unlogged-table-data "
)

// omissions maps the options of pg_dump to the result of dumpServer.omitted, for a database that has run someUnlogged.
var omissions = map[string]string{
	"": "", "-Fc": "", "-Ft": "", "-Fd -j2": "", "--inserts": "", "-a": "", "-s": "",
	"-s -b": "", "-B": "", "-c -C": "", "-s --binary-upgrade": "",
	"--section=pre-data": "", "--section=data": "", "--section=post-data": "",
	"-t t": "", "-t u": "", "-T u": "", "-T t": "", "-T *": "", "-T *.*": "",
	"-a -T u": "", "-T t_b_seq": "", "-T t_a_seq": "",
	"-n other": "", "-N other": "", "-a -N other": "", "-N *": "", "-e plpgsql": "",
	"--exclude-table-data t": "", "--exclude-table-data other.unused": "", "-s --exclude-table-data u": "",
	noUnlogged + "-s": "", noUnlogged + "-n other": "", noUnlogged + "-T u": "",

	noUnlogged: "u", noUnlogged + "-Fd -j2": "u", noUnlogged + "-a": "u",
	noUnlogged + "-B": "u", noUnlogged + "-t u": "u", noUnlogged + "-N other": "u",
	"--exclude-table-data t_b_seq":     "t_b_seq",
	"--exclude-table-data other.moved": "moved",
	"--exclude-table-data other.*":     "2 s",
}

// TestDumpThatOmitsPositions checks that seqd warns if, and only if, a dump with data selects a used sequence without
// its position.
func TestDumpThatOmitsPositions(t *testing.T) {
	for bin, onlyPositions := range map[string]string{
		pgserver.Require(t): "-s --binary-upgrade", pgserver.Require18(t): "-s --sequence-data",
	} {
		d := newDumpServer(t, bin, someUnlogged)
		if got := d.omitted("pg_dump", noUnlogged+onlyPositions); got != "u" {
			t.Errorf("%s/pg_dump %s: the warning is about %q, want \"u\"", bin, noUnlogged+onlyPositions, got)
		}

		for flags, want := range omissions {
			if got := d.omitted("pg_dump", flags); got != want {
				t.Errorf("%s/pg_dump %s: the warning is about %q, want %q", bin, flags, got, want)
			}
		}

		for flags, want := range map[string]string{"": "", "-s": "", "-g": "", noUnlogged: "u"} {
			if got := d.omitted("pg_dumpall", flags); got != want {
				t.Errorf("%s/pg_dumpall %s: the warning is about %q, want %q", bin, flags, got, want)
			}
		}

		for flags, want := range map[string]int{"": 0, noUnlogged: 1, noUnlogged + "--inserts": 1} {
			d.omitted("pg_dump", "-v "+flags)
			if strings.Count(d.output, "WARNING:  the dump omits the position") != want {
				t.Errorf("%s/pg_dump -v %s does not print %d warnings:\n%s", bin, flags, want, d.output)
			}
		}

		d.admin.Exec("CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA other TO reader; GRANT SELECT ON t TO reader")
		if _, err := d.try("", "pg_dump", "", d.dsn+" user=reader"); err == nil || d.logged() != "" {
			t.Errorf("%s/pg_dump without privileges must fail without the warning: %v\n%s", bin, err, d.log.String())
		}
		if got := newDumpServer(t, bin, onlyUnlogged).omitted("pg_dump", noUnlogged); got != "u" {
			t.Errorf("%s/pg_dump has read no data at all, and the warning is about %q", bin, got)
		}
	}
}

// TestRenamedDumpOfFollower checks that pg_dump does not take a follower for a standby, whatever its application_name.
func TestRenamedDumpOfFollower(t *testing.T) {
	for _, bin := range []string{pgserver.Require(t), pgserver.Require18(t)} {
		w := &workflow{t: t, bin: bin, source: newDatabase(t, onlyUnlogged)}
		for node := range nodes {
			out := w.run("", "pg_dump", "", w.source.dsn(node)+" application_name=nightly")
			if !strings.Contains(out, "setval('public.u', 1, true)") {
				t.Errorf("%s/pg_dump omits the position of an unlogged sequence on node %d", bin, node)
			}
		}
	}
}

// dumpServer is a server whose log belongs to one test.
type dumpServer struct {
	workflow
	dsn   string
	admin *session
	log   lockedBuffer
	seen  int // Length of the log that logged has examined.
}

func newDumpServer(t *testing.T, bin, setup string) *dumpServer {
	d := &dumpServer{t: t, bin: bin}
	d.dsn = dsn(seqdserver.ForTest(t, seqdserver.Options{Log: &d.log}), "postgres")
	d.admin = connect(t, d.dsn)
	d.admin.Exec(setup)
	return d
}

// omitted runs a program, and returns the result of logged.
func (d *dumpServer) omitted(program, flags string) string {
	if strings.Contains(flags, "-Fd") {
		flags += " -f " + d.t.TempDir()
	}
	d.run("", program, flags, d.dsn)
	return d.logged()
}

var omissionLogged = regexp.MustCompile(
	`the dump omits the positions? of (?:sequence|(\d+) sequences, including) \\"(\w+)`)

// logged waits until the dump's sessions have closed. It returns the number, if there is one, and the name in each
// new warning.
func (d *dumpServer) logged() string {
	sqltest.Eventually(d.t, "the dump has disconnected", func() bool {
		return d.admin.Output("SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'pg_dump%'") == "0"
	})

	marker := fmt.Sprint("marker ", d.seen, ".")
	d.admin.Exec("SET log_statement = 'all'")
	d.admin.Exec("RESET log_statement -- " + marker)
	sqltest.Eventually(d.t, "the server log has arrived", func() bool {
		return strings.Contains(d.log.String(), marker)
	})

	var found []string
	log := d.log.String()
	for _, m := range omissionLogged.FindAllStringSubmatch(log[d.seen:], -1) {
		found = append(found, strings.TrimSpace(m[1]+" "+m[2]))
	}

	d.seen = len(log)
	return strings.Join(found, ", ")
}
