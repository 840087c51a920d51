package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"seqd/cmd/e2e/harness/mount"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/seqdserver"
)

// nodes is the number of nodes that have clients, and the usual size of the cluster.
const nodes = 3

// testbed is the cluster, with the network and the disks that faults break.
type testbed struct {
	*seqdserver.Cluster
	dir     string
	note    func(format string, args ...any) // Adds a line to the timeline of the current round.
	lab     *netlab.Lab
	mounted []string
	logs    []*os.File
	// noNetwork and noDisks say why partitions and full disks are unavailable; nil if they are available.
	noNetwork, noDisks error

	losing atomic.Bool  // The clients' connections lose answers.
	lost   atomic.Int64 // Number of answers that the current fault has lost.

	rejoin rejoin // The latest rejoin.
}

// startTestbed starts a cluster in dir. With root, each node gets a network namespace and a tmpfs.
// The caller must call close, even after an error.
func startTestbed(dir string, o seqdserver.ClusterOptions) (*testbed, error) {
	b := &testbed{dir: dir}
	b.noDisks = b.mountDisks(o.Nodes)
	b.lab, b.noNetwork = netlab.New(o.Nodes)
	o.DataDir = dir

	for node := range o.Nodes {
		log, err := os.OpenFile(b.logFile(node), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		if err != nil {
			return b, err
		}
		b.logs = append(b.logs, log)
		o.Logs = append(o.Logs, log)
	}

	if b.lab != nil {
		if err := o.PlaceIn(b.lab, dir); err != nil {
			return b, err
		}
	}

	var err error
	if b.Cluster, err = seqdserver.StartCluster(o); err == nil && !o.FounderOnly {
		err = b.AwaitVoters()
	}

	return b, err
}

func (b *testbed) logFile(node int) string {
	return filepath.Join(b.dir, seqdserver.NodeID(node)+".log")
}

const diskSize = "size=512m"

func (b *testbed) mountDisks(count int) error {
	for i := range count {
		path := filepath.Join(b.dir, seqdserver.NodeID(i))
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
		if err := mount.Tmpfs(path, diskSize+",mode=700"); err != nil {
			return err
		}
		b.mounted = append(b.mounted, path)
	}

	return nil
}

// fillDisk shrinks the node's file system to the space that is in use.
func fillDisk(c *seqdserver.Cluster, node int) (err error) {
	for range seqdserver.Attempts() { // The remount fails if the node has written more meanwhile.
		var s syscall.Statfs_t
		if err = syscall.Statfs(c.DataDir(node), &s); err != nil {
			return err
		}
		if err = mount.Remount(c.DataDir(node), fmt.Sprintf("nr_blocks=%d", s.Blocks-s.Bfree)); err == nil {
			return nil
		}
	}

	return err
}

func freeDisk(c *seqdserver.Cluster, node int) error { return mount.Remount(c.DataDir(node), diskSize) }

// exited reports whether the node's process has ended.
func (b *testbed) exited(node int) bool { return b.Nodes[node].CheckRunning() != nil }

func (b *testbed) close() (err error) {
	if b.Cluster != nil {
		err = b.Close()
	}

	for _, log := range b.logs {
		err = errors.Join(err, log.Close())
	}

	for _, path := range b.mounted {
		err = errors.Join(err, mount.Detach(path))
	}

	if b.lab != nil {
		err = errors.Join(err, b.lab.Close())
	}

	return err
}
