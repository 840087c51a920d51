package initdb

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
)

const (
	locales       = "select string_agg(distinct datcollate || ' ' || datctype, ', ') from pg_database"
	localeDiffers = "the configured locale is not the cluster's locale"
)

// TestLocale checks that the first successful seqd init decides the locale of all databases.
func TestLocale(t *testing.T) {
	t.Parallel()

	data := filepath.Join(t.TempDir(), "data")
	s := start(t, "", "init", "--data-dir", data, "--locale", "english")
	must.OK(t, s.Wait(seqdserver.StopTimeout))

	if _, err := os.Stat(data); err == nil || s.ExitCode() != 2 || !s.logged("invalid locale name") {
		t.Errorf("exit status %d, want 2 and no data directory (%v):\n%s", s.ExitCode(), err, s.Tail())
	}

	scripts := files(t, map[string]string{
		"slow.sql": "select pg_sleep(600)",
		"1.sql":    "create table t as select upper('é') v; create database a; create database b template template0;",
	})

	s = start(t, "", "init", "--data-dir", data, "--locale", "C.UTF-8", "--init", scripts+"/slow.sql")
	s.await("slow.sql").kill()

	args := []string{"--data-dir", data, "--locale", "en_US.utf8", "--image-locale", "C",
		"--database", "app", "--init", scripts + "/1.sql"}
	created := initialize(t, "", args...)
	s = start(t, "", args...).await("ready:")
	s.expect("dbname=app", "", "select v || lower(v) from t", "Éé")
	if s.logged("level=WARN") || created.logged("level=WARN") || !created.logged("sorted by code point") {
		t.Errorf("want a message about the sort order, and no warning:\n%s\n%s", created.Tail(), s.Tail())
	}

	for flag, warns := range map[string]bool{
		"--locale=en_US.UTF-8": false, "--image-locale=C": false, "--locale=C": true,
	} {
		must.OK(t, s.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
		// The warning about the database follows the one about the locale.
		s = start(t, "", "--data-dir", data, "--database=missing", flag).await("ready:").
			await("database does not exist")
		s.expect("", "", locales, "C en_US.utf8")
		if s.logged(localeDiffers) != warns {
			t.Errorf("%s: want a warning: %t\n%s", flag, warns, s.Tail())
		}
	}
}

// TestLocaleOfJoiningNode checks that a node which has only a locale counts as unused, and takes its cluster's locale.
func TestLocaleOfJoiningNode(t *testing.T) {
	t.Parallel()

	addr, own := ports.AddrForTest(t), ports.AddrForTest(t)
	start(t, "", "--ephemeral", "--node-id=n0", "--cluster-listen", addr, "--image-locale=C.UTF-8").await("ready:")
	args := []string{"--data-dir", t.TempDir(), "--node-id=n1", "--locale=en_US.UTF-8"}
	startNew(t, "", args...).await("ready:").stop()

	s := start(t, "", append(args, "--cluster-listen", own)...).await("ready:")
	seqdserver.RunForTest(t, "cluster", "join", addr, "--node", own, "--non-voter")
	s.await(localeDiffers).expect("", "", locales, "C.UTF-8 C.UTF-8")
}
