package initdb

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
)

const (
	locales       = "select string_agg(distinct datcollate || ' ' || datctype, ', ') from pg_database"
	localeDiffers = "the configured locale is not the cluster's locale"
	localeHint    = "set --locale (in a container, SEQD_LOCALE) to C.UTF-8"
)

// TestLocale checks that the first successful seqd init decides the locale of all databases.
func TestLocale(t *testing.T) {
	t.Parallel()

	data := filepath.Join(t.TempDir(), "data")
	scripts := files(t, map[string]string{
		"slow.sql": "select pg_sleep(600)",
		"1.sql":    "create table t as select upper('é') v; create database a; create database b template template0;",
	})

	s := start(t, "", "init", "--data-dir", data, "--locale", "C", "--init", scripts+"/slow.sql")
	s.await("slow.sql").kill()

	args := []string{"--data-dir", data, "--locale", "C.utf8", "--image-locale", "C",
		"--database", "app", "--init", scripts + "/1.sql"}
	created := initialize(t, "", args...)
	s = start(t, "", args...).await("ready:")
	s.expect("dbname=app", "", "select v || lower(v) from t", "Éé")
	if s.logged("level=WARN") || created.logged("level=WARN") {
		t.Errorf("want no warning:\n%s\n%s", created.Tail(), s.Tail())
	}

	for flag, warns := range map[string]bool{
		"--locale=en_US.UTF-8": false, "--image-locale=C": false, "--locale=C": true,
	} {
		must.OK(t, s.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
		// The warning about the database follows the one about the locale.
		s = start(t, "", "--data-dir", data, "--database=missing", flag).await("ready:").
			await("database does not exist")
		s.expect("", "", locales, "C.utf8 C.utf8")
		if s.logged(localeDiffers) != warns {
			t.Errorf("%s: want a warning: %t\n%s", flag, warns, s.Tail())
		}
	}
}

// TestLocaleOfJoiningNode checks that a node which has only a locale counts as unused, and takes its cluster's locale.
func TestLocaleOfJoiningNode(t *testing.T) {
	t.Parallel()

	addr, own := ports.AddrForTest(t), ports.AddrForTest(t)
	start(t, "", "--ephemeral", "--node-id=n0", "--cluster-listen", addr, "--image-locale=C").await("ready:")
	args := []string{"--data-dir", t.TempDir(), "--node-id=n1", "--locale=C.UTF-8"}
	startNew(t, "", args...).await("ready:").stop()

	s := start(t, "", append(args, "--cluster-listen", own)...).await("ready:")
	seqdserver.RunForTest(t, "cluster", "join", addr, "--node", own, "--non-voter")
	s.await(localeDiffers).expect("", "", locales, "C C")
}

// TestUnsupportedLocale checks that no command creates a cluster whose locale has another sort order than seqd.
func TestUnsupportedLocale(t *testing.T) {
	t.Parallel()

	data := t.TempDir()
	start(t, "", "init", "--data-dir", data, "--locale=en_US.UTF-8").exits(2, localeHint)
	start(t, "", "--ephemeral", "--locale=english").exits(2, localeHint)
	start(t, "", "run", "--locale=en_US.UTF-8", "--", "true").exits(125, localeHint)

	waiting := start(t, "", "--data-dir", data, "--locale=en_US.UTF-8").await("restart this server with --locale C.UTF-8")
	start(t, "", "init", "--data-dir", data).exits(2, localeHint)
	waiting.neverServed().stop()

	s := start(t, "", "--data-dir", data, "--locale=C.UTF-8").waitsIn(data)
	initialize(t, "", "--data-dir", data)
	s.await("ready:").expect("", "", locales, "C.UTF-8 C.UTF-8")
}

// TestUnsupportedLocaleOfNewNode checks that the setting does not stop a node that joins an existing cluster.
func TestUnsupportedLocaleOfNewNode(t *testing.T) {
	t.Parallel()

	addr := ports.AddrForTest(t)
	startNew(t, "", "--data-dir", t.TempDir(), "--node-id=n0", "--cluster-listen", addr, "--locale=C.UTF-8").
		await("ready:")

	s := start(t, "", "--data-dir", t.TempDir(), "--node-id=n1", "--non-voter", "--join", addr, "--locale=en_US.UTF-8")
	s.await("ready:").expect("", "", locales, "C.UTF-8 C.UTF-8")
}

// TestLocaleInDump checks that seqd's own dumps need no setting, and that those of PostgreSQL do.
func TestLocaleInDump(t *testing.T) {
	t.Parallel()
	pgserver.Require(t)

	url := func(s *server) string { return "postgres://postgres@" + s.addr + "/postgres" }
	load := func(s *server, options, script string) (string, error) {
		return pgserver.Run(t, script, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", url(s)+options)
	}

	// Release 1.1.0 has stored LOCALE 'en_US.UTF-8' in this form.
	source := start(t, "", "--ephemeral").await("ready:")
	_, err := load(source, "", "create database app lc_collate 'C' lc_ctype 'en_US.UTF-8'")
	must.OK(t, err)

	all, err := pgserver.Run(t, "", "pg_dumpall", "-d", url(source))
	must.OK(t, err)
	all = strings.Replace(all, "CREATE ROLE postgres;", "", 1)
	own := pgserver.Dump(t, "-C", url(source)+"?dbname=app")

	for _, script := range []string{all, own} {
		target := start(t, "", "--ephemeral").await("ready:")
		if out, err := load(target, "", script); err != nil || strings.Contains(out, "locale") {
			t.Errorf("%v: %s", err, out)
		}
		target.expect("dbname=app", "", locales+" where datname = 'app'", "C en_US.UTF-8")
	}

	const skipping = "?options=-cseqd.skip_unsupported%3Don"
	for _, options := range []string{
		"libc LOCALE = 'en_US.UTF-8'", "libc LOCALE = 'tr_TR.UTF-8'", "icu LOCALE = 'C' ICU_LOCALE = 'en'",
	} {
		script := strings.Replace(own, "libc LC_COLLATE = 'C' LC_CTYPE = 'en_US.UTF-8'", options, 1)
		target := start(t, "", "--ephemeral").await("ready:")
		out, _ := load(target, "", script)
		wantText(t, out, "ERROR:  seqd does not support the sort order", "C.UTF-8", "seqd.skip_unsupported")

		// The setting has no effect outside a dump.
		target.expect("options=-cseqd.skip_unsupported=on", "", "create database app locale_provider "+options, "0A000")

		out, err := load(target, skipping, script)
		must.OK(t, err)
		wantText(t, out, "the database uses that of C.UTF-8 instead")
		target.expect("dbname=app", "", "select current_setting('lc_collate') || upper('é')", "C.UTF-8É")
	}
}
