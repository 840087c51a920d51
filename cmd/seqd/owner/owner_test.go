package owner

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/otheruser"
)

// other is a user ID without an account.
const other = 54321

// directories returns a directory of root, and a subdirectory that belongs to the user other.
func directories(t *testing.T) (roots, others string) {
	t.Helper()

	otheruser.Require(t)

	roots = t.TempDir()
	others = filepath.Join(roots, "other")
	must.OK(t, errors.Join(os.Chmod(filepath.Dir(roots), 0o755), os.Chmod(roots, 0o755),
		os.Mkdir(others, 0o700), os.Chown(others, other, 0)))
	return roots, others
}

func write(path string) error {
	target, err := Of(path, io.Discard)
	if err != nil {
		return err
	}

	return target.Do(func() error {
		return errors.Join(os.MkdirAll(filepath.Dir(target.Path), 0o700),
			os.WriteFile(target.Path, []byte("new"), 0o600))
	})
}

func TestNewFilesBelongToTheOwner(t *testing.T) {
	roots, others := directories(t)
	must.OK(t, os.Symlink("other", filepath.Join(roots, "link")))

	for path, want := range map[string]int{
		others + "/a": other, others + "/missing/b": other, roots + "/link/c": other, roots + "/d": 0,
	} {
		must.OK(t, write(path))
		info, err := os.Stat(path)
		must.OK(t, err)

		if uid, gid := ids(info); uid != want || (want != 0 && gid == 0) {
			t.Errorf("%s belongs to %d:%d, want user %d", path, uid, gid, want)
		}
		if os.Geteuid() != 0 || os.Getegid() != os.Getgid() {
			t.Fatal("Do did not return to root")
		}
	}
}

func TestSymlinksCannotEscapeDirectory(t *testing.T) {
	roots, others := directories(t)
	secret := filepath.Join(roots, "secret")
	must.OK(t, os.WriteFile(secret, []byte("old"), 0o660))

	for name, to := range map[string]string{"file": secret, "dir": "..", "dangling": roots + "/new"} {
		must.OK(t, errors.Join(os.Symlink(to, filepath.Join(others, name)),
			os.Lchown(filepath.Join(others, name), other, other)))
	}

	for _, name := range []string{"file", "dir/secret", "dangling"} {
		if err := write(filepath.Join(others, name)); err == nil || !strings.Contains(err.Error(), "was not followed") {
			t.Errorf("%s: %v", name, err)
		}
	}

	target, err := Of(others, io.Discard)
	must.OK(t, err)

	err = target.Do(func() error { return os.WriteFile(filepath.Join(others, "file"), nil, 0o600) })
	if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "chown -R") {
		t.Errorf("a link inside the directory: %v", err)
	}
	if content, _ := os.ReadFile(secret); string(content) != "old" {
		t.Errorf("root's file now contains %q", content)
	}
}

func TestPrepareCreatesOnlyMissingDirectories(t *testing.T) {
	roots, _ := directories(t)
	for dir, want := range map[string]string{roots + "/new": "nobody", roots: "root"} {
		_, err := Prepare(dir, "nobody", 0o700, io.Discard)
		must.OK(t, err)
		if target, err := Of(dir, io.Discard); err != nil || target.User() != want {
			t.Errorf("%s: %+v, %v", dir, target, err)
		}
	}
}

func TestLinkLoop(t *testing.T) {
	loop := filepath.Join(t.TempDir(), "loop")
	must.OK(t, os.Symlink("loop", loop))
	if _, err := Of(loop, io.Discard); err == nil {
		t.Error("no error")
	}
}
