package storage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/synctrace"
	"seqd/raftfsm/archive/attachment"
)

// released returns a directory with data directories that release 1.1.0 has written:
//
//	blank     started twice, queried and backed up
//	killed    started with --locale en_US.UTF-8, and killed
//	password  after ALTER ROLE postgres PASSWORD
//	sequence  killed after CREATE SEQUENCE and nextval
//	dropped   after CREATE SEQUENCE, nextval and DROP SEQUENCE
//	member    one of the two voters of an unused cluster
//	former    that node after the other one has been removed
//	restored  from the backup of "blank", without its checklist
func released(t *testing.T) string {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "testdata/1.1.0.tar.gz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}

	nodes, err := os.ReadDir(dir)
	must.OK(t, err)
	for _, node := range nodes {
		put(t, filepath.Join(dir, node.Name(), lockFile), "")
	}

	return dir
}

func TestBlankClusterCountsAsEmpty(t *testing.T) {
	all := released(t)
	for _, name := range []string{"blank", "killed"} {
		blank := filepath.Join(all, name)
		before := fingerprint(t, blank)
		if HoldsCluster(blank) || fingerprint(t, blank) != before {
			t.Errorf("%s: HoldsCluster has returned true, or has changed the directory", name)
		}

		for _, fill := range []func(dir string) error{
			initialize,
			func(dir string) error { return Create(dir, "a", newSeed) },
			func(dir string) error {
				if _, err := Open(dir, Config{Node: "another name"}); !errors.Is(err, ErrEmpty) {
					return fmt.Errorf("got %v, want ErrEmpty", err)
				}
				return initialize(dir)
			},
			func(dir string) error {
				wantEmpty(t, dir)
				s, _ := initialized(t, dir)
				return s.Close()
			},
		} {
			dir := copyDataDir(t, blank)
			must.OK(t, fill(dir))
			wantStart(t, dir)

			if d := run(t, dir, 0).Dir; d.has(tailFile) || !d.ReadLastBackup().IsZero() {
				t.Errorf("%s: files of the blank cluster remain", name)
			}
		}
	}
}

// An operator who finds the server waiting may move the real data into its directory.
func TestDataIsMovedIntoDiscardedDirectory(t *testing.T) {
	dir := filepath.Join(released(t), "killed")
	wantEmpty(t, dir)

	used, want := usedDataDir(t)
	shell(t, dir, `mv '`+used+`'/* "$1"`)
	wantState(t, dir, Config{}, want)
}

func TestInterruptedDiscard(t *testing.T) {
	blank := filepath.Join(released(t), "killed")
	for n := 1; n <= 3; n++ { // See TestSyncsOfForget.
		dir := copyDataDir(t, blank)
		if trace, err := synctrace.Run(t, dir, n, func() error { return initialize(dir) }); err == nil {
			t.Fatalf("sync number %d failed, but the creation succeeded:\n%s", n, trace)
		}

		wantEmpty(t, dir)
		must.OK(t, initialize(dir))
	}
}

func TestUsedClusterIsNotBlank(t *testing.T) {
	all := released(t)
	kept := func(t *testing.T, dir string) {
		if !HoldsCluster(dir) {
			t.Error("HoldsCluster has returned false")
		}
		wantNoCreation(t, dir)
	}

	for _, name := range []string{"password", "sequence", "dropped", "member", "former", "restored"} {
		t.Run(name, func(t *testing.T) {
			kept(t, filepath.Join(all, name))
			must.OK(t, openAndClose(filepath.Join(all, name)))
		})
	}

	blank := filepath.Join(all, "blank")
	recovery := beforeRecovery(identityOf(t, blank).Cluster)
	for _, note := range []string{ChecklistFile, recovery, joiningFile, differenceFile, verdictFile, lostCommitFile} {
		t.Run(strings.Split(note, "-")[0], func(t *testing.T) {
			dir := copyDataDir(t, blank)
			put(t, filepath.Join(dir, note), "")
			kept(t, dir)
			must.OK(t, openAndClose(dir))
		})
	}

	for name, c := range map[string]struct{ commands, message string }{
		"overwritten":          {`touch "$1"/overwritten`, "were overwritten"},
		"without identity":     {`rm "$1"/identity.json`, "but no identity.json"},
		"damaged identity":     {`: >"$1"/identity.json`, "is damaged"},
		"without log":          {`rm "$1"/raft.db`, "has no raft.db"},
		"damaged log":          {`echo x >"$1"/raft.db`, logFile},
		"without tail":         {`rm "$1"/raft.tail`, tailFile},
		"interrupted recovery": {`cd "$1"; mkdir recovered; mv identity.json raft.db recovered`, "was interrupted"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyDataDir(t, blank)
			shell(t, dir, c.commands)
			kept(t, dir)
			wantRefusal(t, dir, Config{}, c.message)
		})
	}

	t.Run("running", func(t *testing.T) {
		d, err := openDataDir(blank)
		must.OK(t, err)
		defer d.close()
		wantNoCreation(t, blank)
	})
}

// Release 1.1.0 rewrites the identity file without Identity.Initialized.
func TestInitializedClusterSurvivesOlderRelease(t *testing.T) {
	dir := t.TempDir()
	must.OK(t, initialize(dir))
	id := identityOf(t, dir)
	id.Initialized = false
	must.OK(t, (&Dir{path: dir}).writeIdentity(id))

	wantNoCreation(t, dir)
	wantStart(t, dir)
}

func identityOf(t *testing.T, dir string) Identity {
	s, err := OpenStopped(dir)
	must.OK(t, err)
	s.Close()
	return s.Identity
}

func TestClusterWithArchiveIsNotBlank(t *testing.T) {
	for _, c := range []struct {
		archive attachment.State
		want    error
	}{
		{attachment.State{}, ErrEmpty},
		{attachment.State{Phase: attachment.Attached, ID: "archive"}, nil},
		{attachment.State{Phase: attachment.Detached, ID: "archive", Restored: 1}, nil},
	} {
		// Release 1.1.0 wrote the same directory, but without Identity.Initialized and originalFile.
		dir := t.TempDir()
		creation, err := Begin(dir, "a")
		must.OK(t, err)
		seed := newSeed(creation.Identity)
		seed.Cluster.Archive = c.archive
		must.OK(t, errors.Join(creation.Finish(seed), creation.dir.writeIdentity(creation.Identity)))
		creation.Close()
		must.OK(t, os.Remove(filepath.Join(dir, originalFile)))

		if err := openAndClose(dir); !errors.Is(err, c.want) {
			t.Errorf("with %+v, Open returned %v, want %v", c.archive, err, c.want)
		}
	}
}

func TestBlankClusterIsNoNeighbor(t *testing.T) {
	all := released(t)
	for name, isData := range map[string]bool{"blank": false, "sequence": true} {
		if got := NestedWith(filepath.Join(all, name, "data")); (got != "") != isData {
			t.Errorf("below %s, NestedWith returned %q", name, got)
		}
	}
}
