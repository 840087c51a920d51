package tail

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

func entry(index, term uint64, size int) *raft.Log {
	return &raft.Log{
		Index:      index,
		Term:       term,
		Type:       raft.LogType(index % 3),
		AppendedAt: time.Unix(int64(index), 5),
		Data:       bytes.Repeat([]byte{byte(index + term)}, size),
		Extensions: []byte{byte(term)},
	}
}

func sameEntries(a, b []*raft.Log) bool {
	return slices.EqualFunc(a, b, func(a, b *raft.Log) bool {
		return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && a.AppendedAt.Equal(b.AppendedAt) &&
			bytes.Equal(a.Data, b.Data) && bytes.Equal(a.Extensions, b.Extensions)
	})
}

// readAll returns the entries of a log, which may have gaps.
func readAll(t testing.TB, l *Log) (all []*raft.Log) {
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	for i := first; i <= last; i++ {
		e := new(raft.Log)
		if err := l.GetLog(i, e); err == nil {
			all = append(all, e)
		} else if !errors.Is(err, raft.ErrLogNotFound) {
			t.Fatal(err)
		}
	}

	return all
}

// process runs random operations on a simulated disk, and restarts after each crash.
type process struct {
	t    *testing.T
	name string
	rng  *rand.Rand
	disk *disk
	log  *Log
	want []*raft.Log // The acknowledged log.
}

// retry repeats f while the disk is full, and reports whether the process is still running.
func (p *process) retry(f func() error) bool {
	err := f()
	for errors.Is(err, syscall.ENOSPC) {
		err = f()
	}

	if err != nil && !errors.Is(err, errCrashed) {
		p.t.Fatalf("%s: %v", p.name, err)
	}

	return err == nil
}

// do runs an operation that changes the log to after. If the process crashes, either outcome is valid.
func (p *process) do(after []*raft.Log, op func() error) {
	if !p.retry(op) {
		p.restart(after)
		return
	}

	p.want = after
	if !sameEntries(readAll(p.t, p.log), after) {
		p.t.Fatalf("%s: the running log is wrong after step %d", p.name, p.disk.steps)
	}
}

// restart opens the log until a recovery completes. Raft treats what it then finds as acknowledged.
func (p *process) restart(alternative []*raft.Log) {
	for running := false; !running; {
		var err error
		p.log, err = p.disk.open()
		if err != nil {
			p.t.Fatalf("%s: the log was rejected after step %d: %v", p.name, p.disk.steps, err)
		}

		got := readAll(p.t, p.log)
		if !sameEntries(got, p.want) && !sameEntries(got, alternative) {
			p.t.Fatalf("%s: after step %d, the log has %d entries that match neither the %d before the operation nor the %d after it",
				p.name, p.disk.steps, len(got), len(p.want), len(alternative))
		}

		running = p.disk.keys[Key] == nil || p.retry(func() error { return p.log.Resume(p.disk) })
		if running {
			p.want = got
		}
	}

	if p.rng.IntN(2) == 0 { // A node skips this checkpoint if the disk is full.
		p.do(p.want, p.log.Checkpoint)
	}
}

func (p *process) operate(term uint64) {
	n := len(p.want)
	next := uint64(1)
	if n > 0 {
		next = p.want[n-1].Index + 1
	}

	switch kind := p.rng.IntN(20); {
	case kind == 0 && n > 0: // A new leader overwrites entries.
		keep := max(0, n-1-p.rng.IntN(4))
		p.do(p.want[:keep], func() error { return p.log.DeleteRange(p.want[keep].Index, next-1) })
	case kind == 1 && n > 0: // A snapshot replaces entries.
		last := p.rng.IntN(n)
		p.do(p.want[last+1:], func() error { return p.log.DeleteRange(p.want[0].Index, p.want[last].Index) })
	case kind == 2: // A clean shutdown, and then a power loss.
		p.do(p.want, p.log.Checkpoint)
		must.OK(p.t, p.log.Close())
		p.disk.losePower()
		p.restart(p.want)
	case kind == 3:
		p.disk.losePower()
		p.restart(p.want)
	default:
		if kind == 4 { // The entries follow a snapshot from the leader.
			next += 3
		}
		var entries []*raft.Log
		for i := range 1 + p.rng.Uint64N(3) {
			entries = append(entries,
				entry(next+i, term, p.rng.IntN([]int{10, 10, 10, 1000, 1000, 3000, 9000}[p.rng.IntN(7)])))
		}
		p.do(slices.Concat(p.want, entries), func() error { return p.log.StoreLogs(entries) })
	}
}

// simulate runs the operations of a seed with the given faults, and returns the number of steps.
func simulate(t *testing.T, seed uint64, faults map[int]fault) int {
	p := &process{
		t:    t,
		name: fmt.Sprintf("seed %d, faults %v", seed, faults),
		rng:  rand.New(rand.NewPCG(seed, 2)),
		disk: newDisk(),
	}
	divideAt := 2 + seed%2*12
	for step := range faults {
		seed += uint64(step) << 32
	}

	p.disk.rng = rand.New(rand.NewPCG(seed, 3))
	p.disk.faults = faults
	p.restart(nil)

	for i := range uint64(30) {
		if i >= 2 {
			p.do(p.want, func() error { return p.log.Start(p.disk.create) })
		}
		if i >= divideAt {
			p.log.Divide()
		}
		if p.rng.IntN(3) > 0 {
			runBackground()
		}

		p.operate(i + 1)
	}

	p.disk.losePower()
	p.restart(p.want)
	return p.disk.steps
}

// TestFaultAtEveryStep interrupts every step of creation, append, checkpoint, deletion, shutdown and recovery with each
// kind of fault. Two more faults follow closely, so that they hit the recovery or the first writes after it.
func TestFaultAtEveryStep(t *testing.T) {
	testskip.Sequential(t)

	for seed := range testskip.Seeds(t, testskip.Count(t, 2, 20)) {
		rng := rand.New(rand.NewPCG(seed, 4))
		for step := range simulate(t, seed, nil) {
			for f := range faultKinds {
				second := step + 2 + rng.IntN(6)
				simulate(t, seed, map[int]fault{
					step + 1:                 f,
					second:                   fault(rng.IntN(int(faultKinds))),
					second + 1 + rng.IntN(6): powerLoss,
				})
			}
		}
	}
}

// TestTornRecordsDoNotMix tears two different records for the same index so that their halves would make a whole.
func TestTornRecordsDoNotMix(t *testing.T) {
	for i := range 4 {
		restart := i%2 == 0
		half := BlockSize / 2
		d, l, want := started(t, 1)
		if i >= 2 {
			d, l, want = startedDivided(t, 3) // The records begin the second half.
		}

		next := uint64(len(want) + 1)
		torn := &tearingFile{disk: d, from: 0, to: half}
		l.file = torn

		if l.StoreLog(entry(next, 1, 3000)) == nil {
			t.Fatal("a torn append succeeded")
		}

		if restart {
			var err error
			l, err = d.open()
			must.OK(t, errors.Join(err, l.Resume(d)))
			l.file = torn
		}

		torn.from = half
		torn.to = BlockSize
		if l.StoreLog(entry(next, 2, 3000)) == nil {
			t.Fatal("a torn append succeeded")
		}

		l, err := d.open()
		must.OK(t, err)
		if !sameEntries(readAll(t, l), want) {
			t.Errorf("restart %v: two torn records were read as entry %d", restart, next)
		}
	}
}

// tearingFile writes only a part of each record, and fails.
type tearingFile struct {
	*disk
	from, to int
}

func (f *tearingFile) WriteAt(b []byte, offset int64) (int, error) {
	if offset == 0 {
		return f.disk.WriteAt(b, offset)
	}
	copy(f.cache[int(offset)+f.from:], b[f.from:f.to])
	return 0, syscall.EIO
}
