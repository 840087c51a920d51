package storage

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/peer"
)

// Creation is a locked, empty data directory that becomes that of a new one-node cluster. Until one of the Finish
// methods has succeeded, the directory still counts as empty.
type Creation struct {
	// Identity is that of the new node. The caller may change it.
	Identity Identity
	// Unfinished is the ID that an earlier, interrupted creation has passed to Remember, or "".
	Unfinished string

	dir *Dir
}

// lockWait is how long a creation waits for the lock, which a waiting server takes for moments.
const lockWait = 3 * time.Second

// Begin locks the directory at path, and creates it if necessary. It discards a blank cluster, and fails if the
// directory holds any other. The caller must call Close.
func Begin(path, node string) (*Creation, error) {
	d, err := openDataDir(path)
	for end := time.Now().Add(lockWait); errors.Is(err, errInUse) && time.Now().Before(end); {
		if _, waits := Waiting(path); !waits {
			break
		}
		time.Sleep(20 * time.Millisecond)
		d, err = openDataDir(path)
	}
	if err != nil {
		return nil, err
	}

	switch {
	case d.fresh:
	case d.holdsBlank():
		err = d.forget()
	default:
		err = fmt.Errorf("data directory %s is not empty: it holds the data of node %q. To replace that data, stop the server, and move the directory aside",
			path, peer.NameOf(d.identity.Node))
	}
	if err != nil {
		d.close()
		return nil, err
	}

	unfinished, _ := os.ReadFile(d.file(initFile)) // An unreadable file is treated like an empty one.
	return &Creation{Identity: NewIdentity(node), Unfinished: strings.TrimSpace(string(unfinished)), dir: d}, nil
}

// Close unlocks the directory.
func (c *Creation) Close() { c.dir.close() }

// Claim returns the member of a cluster that has called a server in this directory, and the file that records it.
func (c *Creation) Claim() (by, path string) {
	by, _ = c.dir.ReadClaim()
	return by, Absolute(c.dir.ClaimPath())
}

// Remember durably records the ID of the new cluster, for the case that the creation is interrupted.
func (c *Creation) Remember() error {
	f, err := os.OpenFile(c.dir.file(initFile), os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = fmt.Fprintln(f, c.Identity.Cluster)
	return errors.Join(err, f.Sync(), f.Close())
}

// FinishNew stores a cluster that starts from nothing.
func (c *Creation) FinishNew(seed Seed) error {
	c.Identity.Founded = time.Now().UTC().Truncate(time.Second)
	return c.Finish(seed)
}

// Finish stores a cluster with the given state, and makes the directory valid.
func (c *Creation) Finish(seed Seed) error {
	d := c.dir
	if err := d.checkStillEmpty(); err != nil {
		return err
	}
	if !c.Identity.Founded.IsZero() {
		if err := d.writeLastRun(lastRunInitialized); err != nil {
			return err
		}
	}

	d.identity = c.Identity
	d.identity.Initialized = !d.identity.Restored
	if err := errors.Join(d.writeSeed(seed), d.RemoveClaim()); err != nil {
		return fmt.Errorf("data directory %s: %w", d.path, err)
	}

	return d.finish(false /* joining */)
}

// Create makes the data directory of a one-node cluster that is restored from a backup. It calls seed with the identity
// of the new node, to get the cluster's state. It fails if the directory already holds data.
func Create(path, node string, seed func(Identity) Seed) error {
	c, err := Begin(path, node)
	if err != nil {
		return err
	}
	defer c.Close()

	s := seed(c.Identity)
	c.Identity.markRestored(s)
	return c.Finish(s)
}

// CreateSimulated stores a one-node cluster on an empty simulated disk.
func CreateSimulated(disk seams.Disk, id Identity, seed Seed) error {
	if err := seed.Write(disk.Snapshots(), newSeedLog(disk), alone(id.Node)); err != nil {
		return err
	}
	return disk.SetIdentity(seams.Identity{Cluster: id.Cluster, Node: id.Node})
}
