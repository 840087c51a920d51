package initdb

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/sqltest"
)

var postgres = pgserver.Shared(pgserver.Options{Fsync: true})

// newArchive returns the URL of an unused archive.
func newArchive(t *testing.T) string {
	pg := postgres(t)
	t.Parallel()

	name := strings.ToLower(t.Name())
	admin := sqltest.Connect(t, pg.DSN("postgres"))
	admin.Exec("DROP DATABASE IF EXISTS " + name + " (FORCE)")
	admin.Exec("CREATE DATABASE " + name)
	return pg.DSN(name)
}

// TestInitWithUsedArchive forgets --archive at the first start, and again after the loss of the data directory.
func TestInitWithUsedArchive(t *testing.T) {
	url := newArchive(t)
	data := filepath.Join(t.TempDir(), "data")
	args := []string{"--data-dir", data, "--archive", url, "--init", orders(t)}

	s := start(t, "", args...).waitsIn(data)
	initialize(t, "", "--data-dir", data)
	s.await("ready:").expect("", "", nextOrder, "1")
	s.kill()
	must.OK(t, os.RemoveAll(data))

	const used = "belongs to cluster"
	start(t, "", append([]string{"init"}, args...)...).exits(1, used)
	s = start(t, "", args...).waitsIn(data)
	command := start(t, "", "init", "--data-dir", data).exits(1, used)
	if s.neverServed(); command.logged("drop the table") || s.logged("drop the table") {
		t.Errorf("a message advises dropping the only copy:\n%s\n%s", command.Tail(), s.Tail())
	}

	const restore = "run on one node: "
	line := commandAfter(t, command.Tail(), restore)
	if shown := commandAfter(t, s.remedy(restore), restore); shown != line {
		t.Errorf("seqd init shows %s, but the server shows %s", line, shown)
	}

	paste(t, line).exits(0, "restored cluster")
	s.await("ready:").expect("", "", "select last_value > 1 from orders", "t")
}

// TestInitWithoutArchiveBeforeServer forgets --archive when no server can supply it.
func TestInitWithoutArchiveBeforeServer(t *testing.T) {
	url := newArchive(t)
	data := filepath.Join(t.TempDir(), "data")
	args := []string{"--data-dir", data, "--init", orders(t)}

	// The server attaches its cluster to an unused archive.
	initialize(t, "", args...)
	s := start(t, "", append(args, "--archive", url)...).await("ready:")
	s.expect("", "", nextOrder, "1")
	sqltest.Eventually(t, "the archive has records", func() bool {
		rows, _ := sqltest.TryRun(t.Context(), url, "select from seqd_archive") // The table may not exist yet.
		return len(rows) > 0
	})
	s.stop()
	must.OK(t, os.RemoveAll(data))

	initialize(t, "", args...)
	s = start(t, "", append(args, "--archive", url)...).await("belongs to another cluster")
	if got, e := s.try("", "", nextOrder); e == nil {
		t.Errorf("the new cluster has returned %s again:\n%s", got, s.Tail())
	}
	if strings.Contains(s.Tail(), "only drop the table") {
		t.Errorf("the server advises dropping the only copy of the data:\n%s", s.Tail())
	}
}

func TestInterruptedInitWithArchive(t *testing.T) {
	url := newArchive(t)
	data := t.TempDir()
	s := start(t, "", "--data-dir", data, "--archive", url).waitsIn(data)

	interruptInit(t, "--data-dir", data)
	for range 2 {
		initOnFullDisk(t, "--data-dir", data)
	}
	if sqltest.Run(t, url, "select count(*) > 0 from seqd_archive").First() != "t" {
		t.Error("seqd init has failed before it wrote the archive")
	}

	// Only the directory of the unfinished cluster can continue it.
	start(t, "", "init", "--data-dir", t.TempDir(), "--archive", url).exits(1, "belongs to cluster")
	s.neverServed()
	initialize(t, "", "--data-dir", data, "--init", orders(t))
	s.await("ready:").expect("", "", nextOrder, "1")
}

func TestInitWithUnreachableArchive(t *testing.T) {
	t.Parallel()

	data := t.TempDir()
	start(t, "", "init", "--data-dir", data, "--archive", "postgres://"+ports.AddrForTest(t)).exits(1, "archive")
	if exists(data, "identity.json") {
		t.Error("seqd init has created a cluster")
	}
}

// TestArchiveWithPassword checks the ways around a URL that the server does not leave in its directory.
func TestArchiveWithPassword(t *testing.T) {
	url := strings.Replace(newArchive(t), "@", ":hunter2@", 1)
	home := files(t, map[string]string{
		"seqd.yaml": "archive: " + url + "\npassword-file: password\ninit: 1.sql",
		"password":  password,
		"1.sql":     "create sequence orders",
	})

	data := filepath.Join(home, "seqd-data")
	s := startIn(t, home, "", "--config", "seqd.yaml")
	line := commandAfter(t, s.remedy(firstStart), firstStart)
	command := start(t, "", "init", "--data-dir", data).exits(1, "URL in SEQD_ARCHIVE", "nothing was changed")
	if text := contents(t, data) + s.Tail() + command.Tail(); strings.Contains(text, "hunter2") {
		t.Errorf("the archive's password is shown or stored:\n%s", text)
	}

	paste(t, line).exits(0, "continues by itself")
	s.await("ready:").expect("", password, nextOrder, "1")
}
