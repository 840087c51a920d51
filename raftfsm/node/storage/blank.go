package storage

import (
	"bytes"
	"os"
	"sync"

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/codec"
)

// Releases before 2.0.0 created a cluster in every empty directory, for example when the package was installed. Such a
// cluster can lie hidden under a mount point, and would take the place of the real one when the volume is missing. If
// nothing was ever created in it, it is *blank*, and its directory counts as empty.

// A blank cluster is far smaller than these sizes, in bytes. They spare other clusters a second replay at each start.
const (
	blankSnapshotMax = 64 << 10
	blankLogMax      = 4 << 20
)

// deliberate reports whether a command has created the directory's cluster, which is then never blank. Release 1.1.0
// drops Identity.Initialized when it runs on the directory, but leaves originalFile, which it never writes.
func (d *Dir) deliberate() bool {
	_, marked := d.recordedBirth()
	return d.identity.Initialized || d.Restored() || marked
}

// isBlank reports whether the verified contents of the directory are those of a blank cluster.
func (d *Dir) isBlank(c *contents) bool {
	large := c.bytes > blankLogMax || (c.snapshot != nil && c.snapshot.Size > blankSnapshotMax)
	inDispute := d.has(differenceFile) || d.has(verdictFile) || d.has(lostCommitFile) || d.has(overwrittenFile)
	if d.deliberate() || d.joining || d.Recovered() || large || inDispute {
		return false
	}

	fsm := raftfsm.New(d.identity.Cluster)
	r, err := (&Stopped{Identity: d.identity, dir: d, found: c}).Replay(fsm)
	_, store, cluster := fsm.State()

	onlyMember := len(r.Members.Servers) == 1 && string(r.Members.Servers[0].ID) == d.identity.Node
	hadOthers := fsm.Lease().Holder != "" // Only a cluster with several voters logs a leader lease.
	archived := cluster.Archive.Attached() || cluster.Archive.Restored != 0
	return err == nil && onlyMember && !hadOthers && !archived && Pristine(store)
}

// holdsBlank is isBlank for a directory that has not been verified. A damaged directory is not blank.
func (d *Dir) holdsBlank() bool {
	c, err := verify(d)
	return err == nil && d.isBlank(c)
}

// FirstOID returns the OID of the first object that is created in a cluster.
var FirstOID = sync.OnceValue(func() engine.OID { return engine.NewStore().Catalog().NextOID() })

// Pristine reports whether a store is identical to that of a new cluster with the default contents, in any locale.
func Pristine(store *engine.Store) bool {
	if store.Catalog().NextOID() != FirstOID() {
		return false
	}

	content := func(s *engine.Store) []byte {
		var b bytes.Buffer
		if err := codec.WriteSnapshot(&b, codec.Header{}, s, &codec.Cluster{Format: engine.NewestFormat}); err != nil {
			return nil
		}
		return b.Bytes()
	}

	have := content(store)
	return have != nil && bytes.Equal(have, content(engine.NewStoreWithLocale(store.Catalog().InitialLocale())))
}

// HoldsCluster reports whether the directory at path holds a cluster that is not blank, even a damaged or running one.
// It only reads, and does not lock the directory.
func HoldsCluster(path string) bool {
	d := &Dir{path: path}
	d.joining = d.has(joiningFile)
	if !d.has(identityFile) {
		return (d.has(logFile) || d.has(recoveredDir)) && !d.has(initFile)
	}
	if b, err := os.ReadFile(d.file(identityFile)); err != nil || !d.identity.decode(b) || d.deliberate() {
		return true
	}

	return d.identity.Format > DataDirVersion || !d.holdsBlank()
}
