// Package owner lets a command that runs as root write to a directory of another user, such as the data directory
// of the service.
//
// The command takes the identity of the directory's owner while it writes. New files then belong to that user, and
// nothing needs a chown afterward. Whatever symbolic or hard links the owner has placed in the directory, the
// command cannot change a file that the owner could not change.
package owner

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// maxLinks is Linux's limit on the number of symbolic links in a path.
const maxLinks = 40

// Target is a file or directory that a command will write to.
type Target struct {
	// Path is the absolute path without symbolic links. It may not exist yet.
	Path string

	dir      string // Path if it is a directory, and otherwise the nearest existing directory above it.
	uid, gid int    // Owner and group of dir.
	notes    io.Writer
}

// Of finds the owner of the directory at path. If path is a file or does not exist, the nearest existing directory
// above it counts. For root, Of rejects a path in which one user's symbolic link leads to another user's directory.
// Changes of identity are reported to notes.
func Of(path string, notes io.Writer) (*Target, error) {
	t := &Target{notes: notes}
	links, err := t.resolve(path)
	if err != nil {
		return nil, err
	}

	for t.dir = t.Path; ; t.dir = filepath.Dir(t.dir) {
		info, err := os.Lstat(t.dir)
		if err == nil && info.IsDir() {
			t.uid, t.gid = ids(info)
			break
		}
		if t.dir == "/" {
			return nil, err
		}
	}

	for link, uid := range links {
		if os.Geteuid() == 0 && uid != 0 && uid != t.uid {
			return nil, fmt.Errorf("the symbolic link %s belongs to user %s but leads to a directory of user %s, so it was not followed; "+
				"if you intend to write to %s, pass that path", link, name(uid), name(t.uid), t.Path)
		}
	}

	return t, nil
}

// KeepRootIfOwns makes Do and Become stay root if root owns the named file in the directory. Root has then written
// the directory's contents, which the directory's owner may be unable to read.
func (t *Target) KeepRootIfOwns(file string) {
	if info, err := os.Lstat(filepath.Join(t.Path, file)); err == nil && info.Mode().IsRegular() {
		// A file with several links may be a hard link that the directory's owner has made.
		if uid, gid := ids(info); uid == 0 && info.Sys().(*syscall.Stat_t).Nlink == 1 {
			t.uid = uid
			t.gid = gid
		}
	}
}

// resolve sets t.Path, and returns the owner of each symbolic link that it followed. Unlike filepath.EvalSymlinks,
// it accepts a path or a link whose target does not exist.
func (t *Target) resolve(path string) (links map[string]int, err error) {
	if !filepath.IsAbs(path) {
		current, err := syscall.Getwd()
		if err != nil {
			return nil, err
		}
		path = current + "/" + path
	}

	t.Path = "/"
	links = map[string]int{}
	for rest, followed := strings.Split(path, "/"), 0; len(rest) > 0; {
		next := filepath.Join(t.Path, rest[0])
		rest = rest[1:]

		info, err := os.Lstat(next)
		if err != nil || info.Mode()&fs.ModeSymlink == 0 {
			t.Path = next // If Lstat failed, the write will either create the file or report the same error.
			continue
		}

		followed++
		if followed > maxLinks {
			return nil, fmt.Errorf("%s: %w", path, syscall.ELOOP)
		}

		to, err := os.Readlink(next)
		if err != nil {
			return nil, err
		}

		links[next], _ = ids(info)
		if filepath.IsAbs(to) {
			t.Path = "/"
		}

		rest = append(strings.Split(to, "/"), rest...)
	}

	return links, nil
}

// Prepare is like Of. However, if root calls it and the directory is missing, Prepare first creates the directory
// for the named user. An empty or unknown user name creates nothing.
func Prepare(dir, userName string, mode fs.FileMode, notes io.Writer) (*Target, error) {
	t, err := Of(dir, notes)
	if err != nil || userName == "" || os.Geteuid() != 0 || t.uid != 0 || t.dir == t.Path {
		return t, err
	}

	u, err := user.Lookup(userName)
	if err != nil {
		return t, nil
	}

	t.dir, t.uid, t.gid = t.Path, number(u.Uid), number(u.Gid)
	if err := os.MkdirAll(filepath.Dir(t.Path), 0o755); err != nil {
		return nil, err
	}
	if err := os.Mkdir(t.Path, mode); err != nil {
		return nil, err
	}

	return t, os.Lchown(t.Path, t.uid, t.gid)
}

// User returns the name of the directory's owner.
func (t *Target) User() string { return name(t.uid) }

// Do calls write with the identity of the directory's owner, and then returns to root. The identity applies to the
// whole process. If the process is not root, or if root owns the directory, Do only calls write.
func (t *Target) Do(write func() error) error {
	if os.Geteuid() != 0 || t.uid == 0 {
		return write()
	}

	gid := os.Getegid()
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	if !t.assume(syscall.Setegid, syscall.Seteuid) {
		return write()
	}
	if err = write(); errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w\nThe command ran as user %[2]s, who owns %[3]s. Make sure that this user can reach the directory and owns its files (chown -R %[2]s: %[3]s)",
			err, t.User(), t.dir)
	}

	return errors.Join(err, syscall.Seteuid(0), syscall.Setegid(gid), syscall.Setgroups(groups))
}

// Become is like Do, but the process keeps the identity of the directory's owner permanently.
func (t *Target) Become() {
	if os.Geteuid() == 0 && t.uid != 0 {
		t.assume(syscall.Setgid, syscall.Setuid)
	}
}

// assume switches to the owner's groups and user ID, and reports whether it succeeded. A failure is only a warning,
// because root in a container may lack the capability to switch, and must still be able to write.
func (t *Target) assume(setGroup, setUser func(int) error) bool {
	err := t.setIdentity(setGroup, setUser)
	if err != nil {
		fmt.Fprintf(t.notes,
			"seqd: warning: cannot switch to user %s, who owns %s (%v); new files will belong to root\n",
			t.User(), t.dir, err)
	} else {
		fmt.Fprintf(t.notes, "seqd: writing files as user %s, who owns %s\n", t.User(), t.dir)
	}

	t.notes = io.Discard // Report only once, even if Do is called several times.
	return err == nil
}

// setIdentity sets the groups and then the user ID, because only root can change groups.
func (t *Target) setIdentity(setGroup, setUser func(int) error) error {
	groups := t.groups()
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := setGroup(groups[0]); err != nil {
		return err
	}

	return setUser(t.uid)
}

// groups returns the owner's groups, the primary group first. The directory's group is used only for an owner
// without an account, because it may be a group to which the owner does not belong.
func (t *Target) groups() []int {
	u, err := user.LookupId(strconv.Itoa(t.uid))
	switch {
	case err != nil && t.gid == 0:
		return []int{t.uid}
	case err != nil:
		return []int{t.gid}
	}

	groups := []int{number(u.Gid)}
	others, _ := u.GroupIds() // The primary group is enough if the others are unknown.
	for _, id := range others {
		if id != u.Gid {
			groups = append(groups, number(id))
		}
	}

	return groups
}

func ids(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}

func number(id string) int {
	n, _ := strconv.Atoi(id) // User and group IDs are always numbers on Unix.
	return n
}

func name(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}
