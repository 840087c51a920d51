package tail

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"
)

// fault is something that interrupts a step of the simulated disk.
type fault int

const (
	powerLoss fault = iota // The page cache is lost, and each unsynced sector is left in any of its versions.
	kill                   // The process exits. Its unsynced sectors stay in the page cache.
	ioError                // Like kill, but Linux also marks the unsynced sectors as clean without writing them.
	noSpace                // The step fails, and the process continues.
	faultKinds
)

var errCrashed = errors.New("the process has crashed")

// disk simulates the tail file behind a page cache, and a body whose writes are atomic. A step is a write to the file,
// a sync, or a write to the body. An interrupted step may have had all, part or none of its effect.
type disk struct {
	rng     *rand.Rand
	steps   int
	faults  map[int]fault // By step.
	crashed bool

	cache, durable []byte
	unsynced       [][][]byte // For each sector, the versions that were written since the last sync.

	entries map[uint64]raft.Log
	keys    map[string][]byte
}

func newDisk() *disk {
	return &disk{
		rng:     rand.New(rand.NewPCG(1, 1)),
		faults:  map[int]fault{},
		entries: map[uint64]raft.Log{},
		keys:    map[string][]byte{},
	}
}

// step runs one step. The function do asks before each part of its effect whether that part happens.
func (d *disk) step(do func(happens func() bool)) error {
	if d.crashed {
		return errCrashed
	}

	d.steps++
	f, faulty := d.faults[d.steps]
	if !faulty {
		do(func() bool { return true })
		return nil
	}

	share := []float64{0, 0.5, 0.9, 1}[d.rng.IntN(4)]
	do(func() bool { return d.rng.Float64() < share })

	switch f {
	case noSpace:
		return syscall.ENOSPC
	case ioError:
		clear(d.unsynced)
	case powerLoss:
		d.losePower()
	}

	d.crashed = true
	return errCrashed
}

func (d *disk) losePower() {
	share := []float64{0, 0.5, 0.9, 1}[d.rng.IntN(4)]
	for i, versions := range d.unsynced {
		if len(versions) > 0 && d.rng.Float64() < share {
			copy(d.durable[i*sectorSize:], versions[d.rng.IntN(len(versions))])
		}
	}

	clear(d.unsynced)
	copy(d.cache, d.durable)
}

func (d *disk) create(contents []byte) (File, error) {
	d.cache = make([]byte, len(contents))
	d.durable = make([]byte, len(contents))
	d.unsynced = make([][][]byte, len(contents)/sectorSize)
	return d, write(d, extent{0, contents})
}

func (d *disk) WriteAt(b []byte, offset int64) (int, error) {
	if len(b)%BlockSize != 0 || offset%BlockSize != 0 {
		return 0, fmt.Errorf("unaligned write of %d bytes at offset %d", len(b), offset)
	}

	return len(b), d.step(func(happens func() bool) {
		at := int(offset)
		for sector := range slices.Chunk(bytes.Clone(b), sectorSize) {
			if happens() {
				copy(d.cache[at:], sector)
				d.unsynced[at/sectorSize] = append(d.unsynced[at/sectorSize], sector)
			}
			at += sectorSize
		}
	})
}

func (d *disk) Time(write func() error) error { return write() }

func (d *disk) Sync() error {
	return d.step(func(happens func() bool) {
		for i, versions := range d.unsynced {
			if len(versions) > 0 && happens() {
				copy(d.durable[i*sectorSize:], versions[len(versions)-1])
				d.unsynced[i] = nil
			}
		}
	})
}

func (d *disk) Close() error { return nil }

func (d *disk) commit(change func()) error {
	return d.step(func(happens func() bool) {
		if happens() {
			change()
		}
	})
}

func (d *disk) StoreLog(e *raft.Log) error { return d.StoreLogs([]*raft.Log{e}) }

func (d *disk) StoreLogs(entries []*raft.Log) error {
	return d.commit(func() {
		for _, e := range entries {
			d.entries[e.Index] = *e
		}
	})
}

func (d *disk) DeleteRange(first, last uint64) error {
	return d.commit(func() {
		maps.DeleteFunc(d.entries, func(i uint64, _ raft.Log) bool { return first <= i && i <= last })
	})
}

func (d *disk) Set(key, value []byte) error { return d.commit(func() { d.keys[string(key)] = value }) }

func (d *disk) Get(key []byte) ([]byte, error) { return d.keys[string(key)], nil }

func (d *disk) GetLog(index uint64, e *raft.Log) error {
	stored, ok := d.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*e = stored
	return nil
}

func (d *disk) FirstIndex() (first uint64, _ error) {
	for i := range d.entries {
		if first == 0 || i < first {
			first = i
		}
	}
	return first, nil
}

func (d *disk) LastIndex() (last uint64, _ error) {
	for i := range d.entries {
		last = max(last, i)
	}
	return last, nil
}

// small makes checkpoints frequent.
var small = limits{blocks: 8, record: 3, entries: 8}

// background holds the steps that were started in the background. They run when a test calls runBackground, or when the
// log waits for them.
var background []func()

func init() { inBackground = func(f func()) { background = append(background, f) } }

func runBackground() {
	for _, f := range background {
		f()
	}
	background = nil
}

// open starts a new process, which reads the log.
func (d *disk) open() (*Log, error) {
	background = nil
	d.crashed = false
	if d.keys[Key] != nil {
		return open(d, bytes.Clone(d.cache), small)
	}

	l := New(d)
	l.limits = small
	return l, nil
}

// body returns a copy of the disk that has only the body.
func (d *disk) body() *disk {
	c := newDisk()
	c.entries = maps.Clone(d.entries)
	c.keys = maps.Clone(d.keys)
	return c
}
