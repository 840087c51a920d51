package simcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"seqd/raftfsm/internal/seams"
)

// image is the content of a disk. Its entries and snapshots are immutable, so clones share them.
type image struct {
	logs        map[uint64]*raft.Log
	first, last uint64
	values      map[string][]byte
	snapshots   []*snapshot // Newest first.
	identity    seams.Identity
	committed   entryID
	verdict     string
}

type snapshot struct {
	meta raft.SnapshotMeta
	data []byte
}

func newImage() *image { return &image{logs: map[uint64]*raft.Log{}, values: map[string][]byte{}} }

func (i *image) clone() *image {
	c := *i
	c.logs = maps.Clone(i.logs)
	c.values = maps.Clone(i.values)
	c.snapshots = slices.Clone(i.snapshots)
	return &c
}

// configuration returns the newest list of members on the disk, and its log index.
func (i *image) configuration() (servers []raft.Server, index uint64) {
	if len(i.snapshots) > 0 {
		servers = i.snapshots[0].meta.Configuration.Servers
		index = i.snapshots[0].meta.ConfigurationIndex
	}

	for x := i.last; x > index && i.logs[x] != nil; x-- {
		if l := i.logs[x]; l.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(l.Data).Servers, x
		}
	}

	return servers, index
}

// disk implements seams.Disk for one process. Writes are atomic, and durable when they return. A write in progress
// during a crash may or may not take effect.
type disk struct {
	gate    *gate
	written func(*snapshot) // Called for every finished snapshot.
	changed func(*image)    // Called after every write, with mu held.

	mu      sync.Mutex
	rng     *rand.Rand
	image   *image
	latency time.Duration // Maximum duration of a write.
	stalled chan struct{} // If not nil, writes block until it is closed.
	full    bool
	broken  bool // Writes fail with an I/O error.
	pending map[*func(*image)]struct{}

	slowOneIn int // One in this many writes takes up to slowest; 0 means none.
	slowest   time.Duration
	next      failure       // How the next write fails, if it does.
	failed    bool          // A single write has failed with an I/O error.
	snapshot  chan struct{} // Closed when the next snapshot is begun.

	watcher *watcher // Nil after a crash.
}

// failure is the outcome of a single write.
type failure struct {
	err   error
	lands bool // The write takes effect nevertheless.
}

func newDisk(rng *rand.Rand, i *image, g *rules) *disk {
	d := &disk{
		rng:      rng,
		image:    i,
		latency:  time.Duration(1+rng.IntN(2000)) * time.Microsecond,
		pending:  map[*func(*image)]struct{}{},
		snapshot: make(chan struct{}),
		watcher:  &watcher{rules: g},
	}
	d.check((*watcher).starts)
	return d
}

// check calls f with the content of the disk, and reports whether it did. It does not after a crash, or before the node
// has an identity.
func (d *disk) check(f func(*watcher, *image)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.checkImage(d.image, f)
}

// checkImage is like check, for a caller that holds mu.
func (d *disk) checkImage(i *image, f func(*watcher, *image)) bool {
	if d.watcher == nil || i.identity.Node == "" {
		return false
	}

	d.watcher.mu.Lock()
	defer d.watcher.mu.Unlock()

	f(d.watcher, i)
	return true
}

// awaitSnapshot waits until the process begins to write a snapshot, or until ctx is done.
func (d *disk) awaitSnapshot(ctx context.Context) {
	var begun chan struct{}
	d.set(func(d *disk) { begun = d.snapshot })
	select {
	case <-begun:
	case <-ctx.Done():
	}
}

// crash returns a copy of the disk's current content. Later writes of the crashed process do not affect the copy.
func (d *disk) crash() *image {
	d.mu.Lock()
	defer d.mu.Unlock()

	i := d.image.clone()
	for op := range d.pending {
		if d.rng.IntN(2) == 0 {
			(*op)(i)
		}
	}

	d.full = false
	d.broken = false
	d.next = failure{}
	d.written = func(*snapshot) {}
	d.watcher = nil
	d.release()
	return i
}

func (d *disk) stall() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stalled == nil {
		d.stalled = make(chan struct{})
	}
}

// release ends a stall. The caller must hold mu.
func (d *disk) release() {
	if d.stalled != nil {
		close(d.stalled)
		d.stalled = nil
	}
}

// set calls change with mu held.
func (d *disk) set(change func(*disk)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(d)
}

func (d *disk) heal() {
	d.set(func(d *disk) {
		d.full = false
		d.broken = false
		d.slowOneIn = 0
		d.next = failure{}
		d.release()
	})
}

func (d *disk) write(op func(*image)) error {
	d.gate.wait()
	d.mu.Lock()
	defer d.mu.Unlock()

	d.pending[&op] = struct{}{}
	defer delete(d.pending, &op)

	took := time.Duration(1 + d.rng.Int64N(int64(d.latency)))
	if d.slowOneIn > 0 && d.rng.IntN(d.slowOneIn) == 0 {
		took += time.Duration(d.rng.Int64N(int64(d.slowest))) >> d.rng.IntN(6)
	}
	d.mu.Unlock()

	time.Sleep(took)

	d.mu.Lock()
	for d.stalled != nil {
		stalled := d.stalled
		d.mu.Unlock()
		<-stalled
		d.mu.Lock()
	}

	switch {
	case d.full:
		return syscall.ENOSPC
	case d.broken:
		return syscall.EIO
	}

	f := d.next
	d.next = failure{}
	d.failed = d.failed || f.err == syscall.EIO
	if f.err == nil || f.lands {
		op(d.image)
		d.changed(d.image)
	}

	return f.err
}

func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d *disk) StoreLogs(list []*raft.Log) error {
	return d.write(func(i *image) {
		d.checkImage(i, func(w *watcher, i *image) { w.stores(i, list) })
		for _, l := range list {
			i.logs[l.Index] = l
			if i.first == 0 || l.Index < i.first {
				i.first = l.Index
			}
			i.last = max(i.last, l.Index)
		}
	})
}

func (d *disk) GetLog(index uint64, l *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	x := d.image.logs[index]
	if x == nil {
		return raft.ErrLogNotFound
	}

	*l = *x
	return nil
}

func (d *disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.image.first, nil
}

func (d *disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.image.last, nil
}

func (d *disk) DeleteRange(first, last uint64) error {
	return d.write(func(i *image) {
		d.checkImage(i, func(w *watcher, i *image) { w.deletes(i, first, last) })
		if i.first == 0 || last < i.first || first > i.last {
			return // raft may delete from an empty log, or entries that another deletion has already removed.
		}

		for x := first; x <= last; x++ {
			delete(i.logs, x)
		}

		if first <= i.first {
			i.first = last + 1
		}
		if last >= i.last {
			i.last = first - 1
		}
		if i.first > i.last {
			i.first = 0
			i.last = 0
		}
	})
}

func (d *disk) Set(key, value []byte) error {
	return d.write(func(i *image) {
		d.checkImage(i, func(w *watcher, i *image) { w.sets(i, string(key), value) })
		i.values[string(key)] = value
	})
}

func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	v, ok := d.image.values[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}

	return v, nil
}

func (d *disk) Close() error { return nil }

func (d *disk) Identity() seams.Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.image.identity
}

func (d *disk) SetIdentity(id seams.Identity) error {
	err := d.write(func(i *image) {
		first := i.identity.Node == ""
		i.identity = id
		if first {
			d.checkImage(i, (*watcher).starts)
		}
	})
	if errors.Is(err, syscall.ENOSPC) && d.Identity().Joining { // Removing the joining marker needs no space.
		d.set(func(d *disk) { d.image.identity = id })
		return nil
	}

	return err
}

func (d *disk) Committed() (index, term uint64) {
	d.set(func(d *disk) {
		index = d.image.committed.index
		term = d.image.committed.term
	})
	return index, term
}

func (d *disk) SetCommitted(index, term uint64) {
	d.check(func(w *watcher, i *image) {
		i.committed = (entryID{index, term})
		if index > 0 && !w.isCommitted(i.committed) {
			w.fail("%s records the entry %v as committed", i.identity.Node, i.committed)
		}
	})
}

func (d *disk) Verdict() (text string) {
	d.set(func(d *disk) { text = d.image.verdict })
	return text
}

func (d *disk) SetVerdict(text string) { d.check(func(_ *watcher, i *image) { i.verdict = text }) }

func (d *disk) Snapshots() raft.SnapshotStore { return (*snapshots)(d) }

// snapshots implements raft.SnapshotStore on a disk.
type snapshots disk

func (s *snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	(*disk)(s).set(func(d *disk) {
		close(d.snapshot)
		d.snapshot = make(chan struct{})
	})
	return &sink{
		disk: (*disk)(s),
		meta: raft.SnapshotMeta{
			Version:            version,
			ID:                 fmt.Sprint(term, "-", index),
			Index:              index,
			Term:               term,
			Configuration:      c,
			ConfigurationIndex: at,
		},
	}, nil
}

func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var list []*raft.SnapshotMeta
	for _, x := range s.image.snapshots {
		meta := x.meta
		list = append(list, &meta)
	}

	return list, nil
}

func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, x := range s.image.snapshots {
		if x.meta.ID == id {
			meta := x.meta
			return &meta, io.NopCloser(bytes.NewReader(x.data)), nil
		}
	}

	return nil, nil, fmt.Errorf("there is no snapshot %s", id)
}

type sink struct {
	disk *disk
	snapshot
	done bool
}

func (s *sink) ID() string { return s.meta.ID }

func (s *sink) Write(b []byte) (int, error) {
	s.data = append(s.data, b...)
	return len(b), nil
}

func (s *sink) Cancel() error {
	s.done = true
	return nil
}

func (s *sink) Close() error {
	if s.done {
		return nil
	}

	s.done = true
	s.meta.Size = int64(len(s.data))

	return s.disk.write(func(i *image) {
		s.disk.checkImage(i, func(w *watcher, i *image) { w.snapshots(i, s.meta) })
		s.disk.written(&s.snapshot)
		i.snapshots = append([]*snapshot{&s.snapshot}, i.snapshots...)
		i.snapshots = i.snapshots[:min(2, len(i.snapshots))]
	})
}
