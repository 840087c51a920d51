package initdb

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/phrase"
)

func requireCopyCheck(t *testing.T) {
	if err := seqdserver.ProbeCopyCheck(t); err != nil {
		testskip.Missing(t, testskip.Btime, err)
	}
}

// TestCopyDoesNotStart tries what must be harmless, then copies, and then the ways on that the error offers.
func TestCopyDoesNotStart(t *testing.T) {
	t.Parallel()
	requireCopyCheck(t)

	home := filepath.Join(t.TempDir(), "it's here")
	must.OK(t, os.Mkdir(home, 0o700))
	sh := func(line string) { paste(t, "cd "+phrase.ShellPath(home)+" && "+line).exits(0) }
	serve := func(dir string) *server { return startIn(t, home, "", "--data-dir", dir) }
	refuse := func(dir string) string {
		t.Helper()
		before := contents(t, filepath.Join(home, dir))
		s := serve(dir).exits(1, dir+" is a copy", "#restore-procedure")
		if contents(t, filepath.Join(home, dir)) != before {
			t.Errorf("the server has changed %s", dir)
		}
		return s.Tail()
	}

	initialize(t, "", "--data-dir", filepath.Join(home, "first"), "--init", orders(t))
	sh("cp -a first unused")
	refuse("unused")

	serve("first").await("ready:").kill()
	sh("mv first data && touch data/* && chmod -R g+rw data && ln -s data link")
	s := serve("link").await("ready:")
	s.expect("", "", nextOrder, "1")
	s.stop()

	sh("tar cf backup.tar data && mkdir restored && tar xf backup.tar -C restored")
	refuse("restored/data")
	start(t, "", "init", "--data-dir", filepath.Join(home, "restored/data")).exits(1, "already holds a cluster")

	s = serve("data").await("ready:")
	s.expect("", "", nextOrder, "2")
	s.stop()

	// A move to another file system copies the files.
	sh("cp -a data moved")
	step := commandAfter(t, refuse("moved"), "and run: ")
	if !strings.HasPrefix(step, "mv ") {
		t.Errorf("the container image cannot run %s", step)
	}

	paste(t, step).exits(0)
	s = serve("moved").await("ready:")
	s.expect("", "", nextOrder, "3")
	s.stop()

	sh("cp -a restored/data/. moved")
	refuse("moved")
	start(t, "", "cluster", "recover", "--data-dir", filepath.Join(home, "restored/data"), "--yes").exits(0)
	serve("restored/data").await("ready:").expect("", "", nextOrder, "55000")
}

func TestCopyOfMemberRejoins(t *testing.T) {
	c := newTrio(t)
	requireCopyCheck(t)
	c.form()
	c.nodes[2].stop()

	backup := filepath.Join(t.TempDir(), "backup")
	paste(t, "cp -a "+phrase.ShellPath(c.dirs[2])+" "+phrase.ShellPath(backup)).exits(0)
	c.moveAside(2)
	must.OK(t, os.Rename(backup, c.dirs[2]))

	c.start(2).exits(1, "is a copy", "move this directory aside")
	c.rejoins(2)
}
