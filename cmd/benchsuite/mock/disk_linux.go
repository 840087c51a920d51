package mock

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"seqd/cmd/seqd/tools/proc"
)

// A disk consists of two mounts in a temporary directory: a FUSE file system, and the tmpfs that holds its files.
const frontName, backName = "disk", "memory"

// Disk is a file system on which every sync takes a fixed time, and makes nothing durable. It uses FUSE, which also
// receives the syncs that a program submits with io_submit. From Linux 6.9, reads and writes bypass the mock.
type Disk struct {
	Dir string // Mount point.

	root    string
	process *proc.Process
}

// CanMount returns an error unless this process has permission to mount a Disk.
func CanMount() error {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return err
	}

	_ = device.Close()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := [2]unix.CapUserData{}
	if unix.Capget(&header, &sets[0]) != nil || sets[0].Effective&(1<<unix.CAP_SYS_ADMIN) == 0 {
		return errors.New("no permission to mount a file system")
	}

	return nil
}

// StartDisk mounts a disk that delays each sync. The disk is unmounted even if this process is killed.
func StartDisk(delay time.Duration) (*Disk, error) {
	root, err := os.MkdirTemp("", "seqd-bench-disk-")
	if err != nil {
		return nil, err
	}

	d := &Disk{root: root}
	if d.process, d.Dir, err = start(diskKind, root, delay); err != nil {
		return nil, errors.Join(err, removeDisk(root))
	}

	return d, nil
}

// Close unmounts the disk, and discards its files.
func (d *Disk) Close() error {
	return errors.Join(d.process.Stop(syscall.SIGTERM, timeout), removeDisk(d.root))
}

// removeDisk removes what is left of a disk. Both processes call it, because either can be killed.
func removeDisk(root string) error {
	for _, name := range []string{frontName, backName} {
		_ = unix.Unmount(filepath.Join(root, name), unix.MNT_DETACH) // This fails if nothing is mounted.
	}
	return os.RemoveAll(root)
}

// serveDisk runs the file system until the process receives SIGTERM.
func serveDisk(root string, delay time.Duration) (err error) {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, os.Interrupt)
	signal.Ignore(syscall.SIGPIPE) // The reader of the output may have exited.
	runtime.GOMAXPROCS(16)         // A sync that sleeps must not delay another request.
	defer func() { err = errors.Join(err, removeDisk(root)) }()

	front := filepath.Join(root, frontName)
	back := filepath.Join(root, backName)

	// PostgreSQL runs as another user, which must be able to reach its files.
	if err := errors.Join(os.Chmod(root, 0o755), os.Mkdir(front, 0o755), os.Mkdir(back, 0o755)); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", back, "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("cannot mount a tmpfs on %s: %w", back, err)
	}

	files, err := fs.NewLoopbackRoot(back)
	if err != nil {
		return err
	}

	cached := time.Hour
	slow := slowSyncs{fs.NewNodeFS(files, &fs.Options{EntryTimeout: &cached, AttrTimeout: &cached}), delay}
	server, err := fuse.NewServer(slow, front, &fuse.MountOptions{
		AllowOther:        true,
		Options:           []string{"default_permissions"},
		DirectMountStrict: true,
		DisableXAttrs:     true,
	})
	if err != nil {
		return fmt.Errorf("cannot mount a FUSE file system on %s: %w", front, err)
	}

	go server.Serve()
	fmt.Println(readyPrefix + front)
	<-stop
	return nil
}

// slowSyncs is a file system that replaces each sync with a delay.
type slowSyncs struct {
	fuse.RawFileSystem
	delay time.Duration
}

func (s slowSyncs) Fsync(<-chan struct{}, *fuse.FsyncIn) fuse.Status {
	// In an idle process, time.Sleep would round up to whole milliseconds.
	for left := unix.NsecToTimespec(int64(s.delay)); unix.Nanosleep(&left, &left) == unix.EINTR; {
	}
	return fuse.OK
}

func (s slowSyncs) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return s.Fsync(cancel, in)
}
