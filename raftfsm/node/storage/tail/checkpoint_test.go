package tail

import (
	"bytes"
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// TestAppendsDoNotWaitForCheckpoints fills the file many times. Each append may only write its record and the header,
// and sync once.
func TestAppendsDoNotWaitForCheckpoints(t *testing.T) {
	d, l, want := startedDivided(t, 0)
	for i := uint64(2); i < 50; i++ {
		before := d.steps
		want = append(want, entry(i, 1, 1))
		must.OK(t, l.StoreLog(want[i-1]))
		if steps := d.steps - before; steps > 3 {
			t.Fatalf("append %d took %d steps", i, steps)
		}
		runBackground()
	}

	d.losePower()
	l, err := d.open()
	must.OK(t, err)

	if !sameEntries(readAll(t, l), want) {
		t.Error("the log is wrong after a power loss")
	}
}

// TestSlowCheckpoint lets no step finish by itself. An append must wait for it before it overwrites a half.
func TestSlowCheckpoint(t *testing.T) {
	d, l, want := startedDivided(t, 7)
	for i := uint64(9); i < 20; i++ {
		want = append(want, entry(i, 1, 1))
		must.OK(t, l.StoreLog(want[i-1]))
		reopened, err := open(d, bytes.Clone(d.durable), small)
		must.OK(t, err)
		if !sameEntries(readAll(t, reopened), want) {
			t.Fatalf("a power loss after append %d loses entries", i)
		}
	}
}

// TestFailedCheckpointIsReported checks that the next append returns the error of a step in the background. A body that
// has lost a write may report that only once.
func TestFailedCheckpointIsReported(t *testing.T) {
	d, l, want := startedDivided(t, 4)
	d.faults[d.steps+1] = noSpace
	runBackground()
	want = append(want, entry(6, 1, 1))
	if err := l.StoreLog(want[5]); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the append returned %v", err)
	}

	must.OK(t, l.StoreLog(want[5]))
	if !sameEntries(readAll(t, l), want) {
		t.Error("the log is wrong after the retry")
	}
}

func TestDamageAndMismatchOfHalves(t *testing.T) {
	d, l, _ := startedDivided(t, 4)
	for _, lost := range []int{sectorSize, BlockSize} {
		file := bytes.Clone(d.cache)
		fill(file[3*BlockSize:][:lost], 3, stamp{}, nil)
		wantRejected(t, "a lost end of the first half", d, file, ErrDamaged)
	}

	oldBody := d.body()
	oldFile := bytes.Clone(d.cache)
	runBackground()
	storedBody := d.body()
	must.OK(t, l.StoreLog(entry(6, 1, 1))) // It also writes the header.
	wantRejected(t, "a body from before step 1", oldBody, d.cache, ErrMismatch)
	runBackground()
	wantRejected(t, "a file from before step 2", d, oldFile, ErrMismatch)

	for i := uint64(7); i < 10; i++ {
		must.OK(t, l.StoreLog(entry(i, 1, 1)))
	}

	wantRejected(t, "a body from before step 3, after the half was reused", storedBody, d.cache, ErrMismatch)
}

// dividedExample returns a file of four blocks whose records begin in the second half and continue in the first.
func dividedExample() (file []byte, entries []*raft.Log) {
	entries = []*raft.Log{entry(8, 2, 5000), entry(9, 2, 5)}
	file = make([]byte, 4*BlockSize)
	header{generation: 0x0102030405060709, previous: 0x0102030405060707, last: 7, start: 2}.fill(file[:BlockSize])
	fill(file[2*BlockSize:], 2, stamp{0x0102030405060709, 2, 2}, appendEntries(nil, entries[:1]))
	fill(file[BlockSize:][:BlockSize], 1, stamp{0x010203040506070b, 1, 1}, appendEntries(nil, entries[1:]))
	return file, entries
}

// TestStoredDividedExample pins the format. Never regenerate the file.
func TestStoredDividedExample(t *testing.T) {
	file, entries := dividedExample()
	stored, err := os.ReadFile("testdata/version3.tail")
	must.OK(t, err)

	if !bytes.Equal(file, stored) {
		t.Error("the encoding has changed")
	}

	d := newDisk()
	d.entries[7] = *entry(7, 1, 1)
	d.keys["TailGeneration"] = []byte{9, 7, 6, 5, 4, 3, 2, 1}
	l, err := open(d, stored, limits{blocks: 4})
	must.OK(t, err)

	if !sameEntries(l.Pending(), entries) {
		t.Error("the stored entries were misread")
	}
}
