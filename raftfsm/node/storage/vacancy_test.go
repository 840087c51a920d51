package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

const waitingSettings = "the server's settings"

// occupied lets a server wait in a directory until the test ends.
func occupied(t testing.TB, dir string) *Vacancy {
	t.Helper()
	v, err := Occupy(dir, []byte(waitingSettings))
	must.OK(t, err)
	t.Cleanup(v.Close)
	return v
}

func wantWaiting(t *testing.T, dir string, want bool) {
	t.Helper()
	if settings, ok := Waiting(dir); ok != want || (ok && string(settings) != waitingSettings) {
		t.Errorf("Waiting returned %q, %t; want %t", settings, ok, want)
	}
}

func wantPoll(t *testing.T, v *Vacancy, want bool) {
	t.Helper()
	if filled, err := v.Poll(); filled != want || err != nil {
		t.Errorf("Poll returned %t, %v; want %t", filled, err, want)
	}
}

// wantNoJoin checks that a server sends no request to join, and leaves its directory unchanged.
func wantNoJoin(t *testing.T, v *Vacancy) {
	t.Helper()

	put(t, v.dir().file(lockFile), "") // Join may add this file.
	before := fingerprint(t, v.Path())
	s, rejection, err := v.Join(Config{}, func() error {
		t.Error("the server has sent a request to join")
		return nil
	})
	if s != nil || rejection == nil || err != nil || fingerprint(t, v.Path()) != before {
		t.Errorf("Join returned %v, %v, or has changed the directory", rejection, err)
	}
}

func TestOnlyOneServerWaits(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	wantWaiting(t, dir, false)
	first := occupied(t, dir)

	wantEmpty(t, dir)
	if _, err := Occupy(dir, []byte("other settings")); !errors.Is(err, errInUse) {
		t.Errorf("the second server got %v, want that the directory is in use", err)
	}

	wantWaiting(t, dir, true)
	wantPoll(t, first, false)
	if info, err := os.Stat(filepath.Join(dir, waitingFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the settings, which may have a password, are not private: %v, %v", info, err)
	}

	first.Close()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the server has left %v, %v", left, err)
	}
}

func TestKilledServerDoesNotWait(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		v := occupied(t, dir)
		wantWaiting(t, dir, true)
		must.OK(t, v.note.Close())
		wantWaiting(t, dir, false)
		wantEmpty(t, dir)
	}

	must.OK(t, initialize(dir))
	if run(t, dir, 0).Dir.has(waitingFile) {
		t.Error("the settings of the killed server remain")
	}
}

func TestServerContinuesAfterCreation(t *testing.T) {
	dir := t.TempDir()
	v := occupied(t, dir)
	c, err := Begin(dir, "a")
	must.OK(t, err)
	wantPoll(t, v, false)
	wantNoJoin(t, v)

	must.OK(t, c.FinishNew(newSeed(c.Identity)))
	wantPoll(t, v, false)

	c.Close()
	wantNoJoin(t, v)
	wantPoll(t, v, true)
	wantStart(t, dir)
	wantWaiting(t, dir, true) // The command waits until the server is ready.
}

func TestVolumeIsReplacedWhileServerWaits(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	v := occupied(t, dir)
	must.OK(t, os.RemoveAll(dir))

	// A command must still find the server's settings.
	wantPoll(t, v, false)
	wantWaiting(t, dir, true)

	// The missing data arrives.
	used, want := usedDataDir(t)
	must.OK(t, errors.Join(os.RemoveAll(dir), os.Rename(used, dir)))
	wantPoll(t, v, true)
	wantState(t, dir, Config{}, want)
}

func TestVolumeIsMountedWhileServerWaits(t *testing.T) {
	testskip.Slow(t, testskip.NeedsRoot)

	dir := t.TempDir()
	v := occupied(t, dir)
	mount.TmpfsForTest(t, dir, "size=8m")
	defer v.Close()

	wantPoll(t, v, false)
	wantWaiting(t, dir, true)
	must.OK(t, initialize(dir))
	wantPoll(t, v, true)
}

// A server must neither start from files that are still arriving, nor delete them in order to join.
func TestFilesAreCopiedInWhileServerWaits(t *testing.T) {
	used, _ := usedDataDir(t)
	for _, names := range [][]string{{logFile}, {identityFile}, {identityFile, logFile}, {originalFile}} {
		dir := t.TempDir()
		v := occupied(t, dir)
		copyFiles(t, used, dir, names...)

		if filled, err := v.Poll(); filled || err == nil {
			t.Errorf("with %v, Poll returned %t, %v", names, filled, err)
		}
		wantNoJoin(t, v)
	}
}

func TestRejectedServerKeepsWaiting(t *testing.T) {
	dir := t.TempDir()
	v := occupied(t, dir)
	noLeader := errors.New("no leader")
	if _, rejection, err := v.Join(Config{}, func() error { return noLeader }); rejection != noLeader || err != nil {
		t.Errorf("Join returned %v, %v", rejection, err)
	}

	wantPoll(t, v, false)
	must.OK(t, initialize(dir))
}

func TestClaimOfEmptyDirectory(t *testing.T) {
	dir := t.TempDir()
	v := occupied(t, dir)
	claim := func(by, want string) {
		t.Helper()
		if got, err := v.Claim(by); got != want || err != nil {
			t.Errorf("Claim(%q) returned %q, %v; want %q", by, got, err, want)
		}
	}
	begin := func(want string) *Creation {
		t.Helper()
		c, err := Begin(dir, "a")
		must.OK(t, err)
		if by, path := c.Claim(); by != want || path != v.ClaimPath() {
			t.Errorf("the creation finds a claim by %q in %s, want one by %q", by, path, want)
		}
		return c
	}

	claim("", "")
	c := begin("")
	claim("b", "b") // A locked directory is left alone.
	c.Close()
	claim("", "")

	claim("b", "b")
	claim("c", "b")
	v.Close()
	v = occupied(t, dir)
	claim("", "b")
	wantPoll(t, v, false)
	begin("b").Close()

	must.OK(t, Create(dir, "a", newSeed)) // A restore is the way out.
	claim("", "")
}

// replace puts a directory with data in the place of dir, as a mount does, and returns its fingerprint.
func replace(t *testing.T, dir string) string {
	used, _ := usedDataDir(t)
	must.OK(t, errors.Join(os.Rename(dir, dir+".hidden"), os.Rename(used, dir)))
	return fingerprint(t, dir)
}

func TestVolumeAppearsDuringJoin(t *testing.T) {
	v := occupied(t, filepath.Join(t.TempDir(), "data"))

	var before string
	s, rejection, err := v.Join(Config{}, func() error {
		before = replace(t, v.Path())
		return nil
	})
	if s != nil || rejection == nil || err != nil || fingerprint(t, v.Path()) != before {
		t.Errorf("Join returned %v, %v, or has changed the volume", rejection, err)
	}
}

func TestVolumeAppearsDuringCreation(t *testing.T) {
	for _, finish := range []func(*Creation, Seed) error{(*Creation).Finish, (*Creation).FinishNew} {
		dir := filepath.Join(t.TempDir(), "data")
		c, err := Begin(dir, "")
		must.OK(t, err)

		before := replace(t, dir)
		err = finish(c, newSeed(c.Identity))
		c.Close()
		if err == nil || fingerprint(t, dir) != before {
			t.Errorf("the creation returned %v, or has changed the volume", err)
		}
	}
}

// A Raft log without its identity file must not be taken for the remains of a creation.
func TestLogIsKeptInDiscardedDirectory(t *testing.T) {
	refused := t.TempDir()
	c, err := Begin(refused, "")
	must.OK(t, err)
	c.Close()

	discarded := filepath.Join(released(t), "killed")
	wantEmpty(t, discarded)

	for _, dir := range []string{refused, discarded} {
		put(t, filepath.Join(dir, logFile), "the only copy")
		wantNoCreation(t, dir)
	}
}
