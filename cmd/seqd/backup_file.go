package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"seqd/cmd/seqd/owner"
	"seqd/raftfsm/codec"
)

// replaceable returns an error if path exists and is not a backup. An empty file, such as one that mktemp created,
// may be replaced.
func replaceable(path string) error {
	if path == stdio {
		return nil
	}

	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file; nothing was written (use %s for standard output)", path, stdio)
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	if info.Size() > 0 && !codec.BeginsBackup(f) {
		return fmt.Errorf("%s exists and is not a seqd backup, so it was not overwritten; choose another name", path)
	}

	return nil
}

// writeBackup saves a backup. The file belongs to the owner of its directory. The download runs as the original user,
// because a node without certificates checks who connects.
func writeBackup(in io.Reader, check backupCheck, file *owner.Target, errOut io.Writer) (summary string, err error) {
	dir := filepath.Dir(file.Path)
	partial := "." + filepath.Base(file.Path) + ".partial-"

	var f *os.File
	err = file.Do(func() (err error) {
		removeAbandoned(dir, partial)
		f, err = os.CreateTemp(dir, partial+"*")
		return err
	})
	if err != nil {
		return "", err
	}

	renamed := false
	defer func() {
		if !renamed {
			err = errors.Join(err, file.Do(func() error { return os.Remove(f.Name()) }))
		}
	}()

	h, summary, err := copyAndSync(in, check, f)
	unlock := lockDir(dir)
	defer unlock()

	if err = errors.Join(err, f.Close()); err != nil {
		return summary, err
	}

	// Another file may have appeared during the download. The check runs as the original user, because the owner
	// of the directory may be unable to read an earlier backup of root.
	if err := replaceable(file.Path); err != nil {
		return summary, err
	}

	keep, what := nameToKeep(file.Path, h.Cluster)
	return summary, file.Do(func() error {
		if keep != "" {
			if err := os.Rename(file.Path, keep); err != nil {
				return err
			}
			fmt.Fprintf(errOut, "seqd: warning: %s held %s, which is kept as %s. The new backup is of cluster %s.\n"+
				"Unless you have restored or replaced the cluster, it may have lost its data: stop the clients, and see docs/backup-and-recovery.md#restore-procedure.\n",
				file.Path, what, keep, h.Cluster)
		}

		if err := os.Rename(f.Name(), file.Path); err != nil {
			return err
		}

		renamed = true
		return syncDir(dir)
	})
}

// abandonedAfter is the time without a write after which a partial file cannot belong to a running backup.
const abandonedAfter = time.Hour

// removeAbandoned removes the partial files that killed backups have left in a directory, so that they do not fill the
// disk. Their names are prefix and a number. A failure is ignored, because it must not prevent the new backup.
func removeAbandoned(dir, prefix string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		number, hasPrefix := strings.CutPrefix(e.Name(), prefix)
		isPartial := hasPrefix && strings.Trim(number, "0123456789") == "" && e.Type().IsRegular()
		if !isPartial {
			continue
		}

		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// copyAndSync is like copyBackup, and also syncs the file.
func copyAndSync(in io.Reader, check backupCheck, f *os.File) (codec.Header, string, error) {
	h, summary, err := copyBackup(in, check, f)
	if err != nil {
		return h, "", err
	}
	return h, summary, f.Sync()
}

// syncDir makes the renames in a directory durable.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// lockWait limits the wait in lockDir, because the caller of seqd backup may itself have locked the directory.
const lockWait = 5 * time.Second

// lockDir keeps other backups from replacing a file in a directory after this one has examined it. The backup continues
// without the lock if that is unsupported or stays taken.
func lockDir(path string) (unlock func()) {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return func() {}
	}

	for began := time.Now(); time.Since(began) < lockWait; time.Sleep(10 * time.Millisecond) {
		if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			break
		}
	}

	return func() { _ = dir.Close() }
}

// nameToKeep returns the name under which the file at path must be kept before a backup of the cluster replaces it, and
// describes the file. The name is "" if the file is missing, empty or a backup of the same cluster.
//
// The name is unused, or is that of an older backup of the file's own cluster. Two clusters that take turns at one path
// therefore do not fill the disk.
func nameToKeep(path, cluster string) (name, what string) {
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		return "", ""
	}

	old, known := backupHeader(path)
	if known && old.Cluster == cluster {
		return "", ""
	}

	base := path + ".unknown"
	what = "a backup that is damaged or from a newer release"
	if known {
		id := url.PathEscape(old.Cluster)
		base = path + "." + id
		what = "a backup of another cluster (" + id + ")"
	}

	name = base
	for n := 2; ; n++ {
		if _, err := os.Lstat(name); err != nil { // The rename reports any error but a missing file.
			return name, what
		}

		kept, ok := backupHeader(name)
		sameCluster := ok && known && kept.Cluster == old.Cluster
		if sameCluster && kept.Index <= old.Index && isIntact(path) {
			return name, what
		}

		name = fmt.Sprintf("%s.%d", base, n)
	}
}

// backupHeader returns the header of a backup file, or false if it has none that this release can read.
func backupHeader(path string) (h codec.Header, ok bool) {
	err := readRegular(path, func(in io.Reader) (err error) {
		h, err = codec.ReadBackupHeader(in)
		return err
	})
	return h, err == nil
}

// isIntact reports whether a backup file is complete and undamaged.
func isIntact(path string) bool {
	err := readRegular(path, func(in io.Reader) error {
		_, _, err := codec.VerifyBackup(in)
		return err
	})
	return err == nil
}

// readRegular passes a file to read. It fails for a pipe or a device, which could block.
func readRegular(path string, read func(io.Reader) error) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return cmp.Or(err, fs.ErrInvalid)
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	return read(f)
}
