package tail

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
)

// started returns an undivided log with entry 1 in the body, followed by the given number of records of one block each.
func started(t testing.TB, records uint64) (d *disk, l *Log, entries []*raft.Log) {
	return start(t, records, false)
}

// startedDivided is like started for a divided log. The first half holds three records.
func startedDivided(t testing.TB, records uint64) (d *disk, l *Log, entries []*raft.Log) {
	return start(t, records, true)
}

func start(t testing.TB, records uint64, divided bool) (d *disk, l *Log, entries []*raft.Log) {
	t.Helper()

	d = newDisk()
	l, err := d.open()
	l.divided = divided
	must.OK(t, errors.Join(err, l.Start(d.create)))

	for i := range records + 1 {
		entries = append(entries, entry(i+1, 1, 700))
		must.OK(t, l.StoreLog(entries[i]))
	}

	if len(l.Pending()) != int(records) {
		t.Fatalf("the file has %d entries, want %d", len(l.Pending()), records)
	}

	return d, l, entries
}

func wantRejected(t *testing.T, what string, body *disk, file []byte, want error) {
	t.Helper()
	if _, err := open(body, bytes.Clone(file), small); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

// TestDamageIsRejected damages each sector, including those of the header and the last record.
func TestDamageIsRejected(t *testing.T) {
	d, _, _ := started(t, 3)
	for at := 0; at < len(d.cache); at += sectorSize {
		for what, damage := range map[string]func(sector []byte){
			"a flipped bit":               func(s []byte) { s[at/sectorSize*37%sectorSize] ^= 4 },
			"a flipped generation":        func(s []byte) { s[0] ^= 2 },
			"a zeroed sector":             func(s []byte) { clear(s) },
			"a sector in the wrong place": func(s []byte) { copy(s, d.cache[(at+BlockSize)%len(d.cache):]) },
		} {
			file := bytes.Clone(d.cache)
			damage(file[at : at+sectorSize])
			wantRejected(t, what, d, file, ErrDamaged)
		}
	}

	for _, size := range []int{0, BlockSize, len(d.cache) - 1} {
		wantRejected(t, "a short file", d, d.cache[:size], ErrDamaged)
	}

	for _, b := range []byte{0, 0xff} {
		sector := bytes.Repeat([]byte{b}, sectorSize)
		for number := range standard.blocks * sectorsPerBlock {
			if checksum(sector, number) == le.Uint32(sector) {
				t.Errorf("sector %d is valid if it is filled with %#x", number, b)
			}
		}
	}
}

// TestLostSector gives each sector of each record its previous contents. Only in the last record can a crash do that.
func TestLostSector(t *testing.T) {
	d, _, entries := started(t, 3)
	for at := BlockSize; at < 4*BlockSize; at += sectorSize {
		blank := make([]byte, len(d.cache))
		file := bytes.Clone(d.cache)
		fill(blank, 0, stamp{}, nil)
		copy(file[at:at+sectorSize], blank[at:])

		if at < 3*BlockSize {
			wantRejected(t, "a lost sector", d, file, ErrDamaged)
			continue
		}

		l, err := open(d, file, small)
		must.OK(t, err)
		if !sameEntries(readAll(t, l), entries[:3]) {
			t.Errorf("the torn record was not dropped if offset %d was missing", at)
		}
	}
}

func TestMismatchIsRejected(t *testing.T) {
	d, l, _ := started(t, 2)
	other, _, _ := started(t, 2)
	wantRejected(t, "another log's file", d, other.cache, ErrMismatch)
	oldBody := d.body()
	oldFile := bytes.Clone(d.cache)
	must.OK(t, l.Checkpoint())
	wantRejected(t, "an older file", d, oldFile, ErrMismatch)
	wantRejected(t, "an older body and an empty file", oldBody, d.cache, ErrMismatch)

	oldBody = d.body()
	oldFile = bytes.Clone(d.cache)
	must.OK(t, errors.Join(l.Checkpoint(), l.StoreLog(entry(4, 1, 1))))
	wantRejected(t, "an older, empty file", d, oldFile, ErrMismatch)
	wantRejected(t, "an older body with the same entries", oldBody, d.cache, ErrMismatch)

	must.OK(t, l.Checkpoint())
	oldBody = d.body()
	must.OK(t, errors.Join(l.StoreLog(entry(5, 1, 1<<16)), l.StoreLog(entry(6, 1, 1))))
	wantRejected(t, "a body that lacks a large entry", oldBody, d.cache, ErrMismatch)
}

// TestCheckpointIsBounded checks both limits on what a checkpoint moves while appends wait.
func TestCheckpointIsBounded(t *testing.T) {
	for batch, most := range map[uint64]int{1: small.blocks - 1, 4: small.entries} {
		_, l, _ := started(t, 0)
		got := 0
		for next := uint64(2); next < 40; {
			var entries []*raft.Log
			for range batch {
				entries = append(entries, entry(next, 1, 1))
				next++
			}
			must.OK(t, l.StoreLogs(entries))
			got = max(got, len(l.Pending()))
		}

		if got != most {
			t.Errorf("in batches of %d, the file had up to %d entries, want %d", batch, got, most)
		}
	}
}

// slowDeletion is a body whose DeleteRange waits.
type slowDeletion struct {
	*disk
	proceed chan struct{}
}

func (s slowDeletion) DeleteRange(first, last uint64) error {
	<-s.proceed
	return s.disk.DeleteRange(first, last)
}

func TestCompactionDoesNotBlockAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, l, entries := started(t, 2)
		must.OK(t, l.Checkpoint())
		body := slowDeletion{d, make(chan struct{})}
		done := make(chan error)
		l.Log = body
		go func() { done <- l.DeleteRange(1, 2) }()
		synctest.Wait()

		if l.writing.TryLock() {
			l.writing.Unlock()
			entries = append(entries, entry(4, 1, 1))
			must.OK(t, l.StoreLog(entries[3]))
		} else {
			t.Error("an append would wait for the deletion")
		}

		close(body.proceed)
		must.OK(t, <-done)
		l, err := d.open()
		must.OK(t, err)

		if !sameEntries(readAll(t, l), entries[2:]) {
			t.Error("the log is wrong after a restart")
		}
	})
}

// example returns the first blocks of a file with a header, two records and a torn one, and the complete entries.
func example() (file []byte, entries []*raft.Log) {
	entries = []*raft.Log{entry(8, 2, 5), {Index: 9, Term: 2}, entry(10, 3, 5000)}
	file = make([]byte, 5*BlockSize)
	header{generation: 0x0102030405060709, previous: 0x1112131415161719, last: 7}.fill(file[:BlockSize])
	fill(file[BlockSize:], 1, stamp{}, nil)
	fill(file[BlockSize:][:BlockSize], 1, stamp{0x0102030405060709, 1, 1}, appendEntries(nil, entries[:2]))
	fill(file[2*BlockSize:][:2*BlockSize], 2, stamp{0x0102030405060709, 2, 2}, appendEntries(nil, entries[2:]))
	fill(file[4*BlockSize:][:sectorSize], 4, stamp{0x0102030405060709, 4, 1},
		appendEntries(nil, []*raft.Log{entry(11, 3, 1)}))

	return file, entries
}

// TestStoredExample pins the format. Never regenerate the file.
func TestStoredExample(t *testing.T) {
	stored, err := os.ReadFile("testdata/version2.tail")
	must.OK(t, err)

	file, entries := example()
	if !bytes.Equal(file, stored) {
		t.Error("the encoding has changed")
	}

	stored = append(stored, make([]byte, 1<<20-len(stored))...)
	fill(stored[len(file):], len(file)/BlockSize, stamp{}, nil)
	d := newDisk()
	d.entries[7] = *entry(7, 1, 1)
	d.keys["TailGeneration"] = []byte{9, 7, 6, 5, 4, 3, 2, 1}
	l, err := Open(d, stored)
	must.OK(t, err)

	if !sameEntries(l.Pending(), entries) {
		t.Error("the stored entries were misread")
	}
}

// FuzzParse changes a file and corrects its checksums, so that the change reaches the decoder.
func FuzzParse(f *testing.F) {
	undivided, _ := example()
	divided, _ := dividedExample()
	for _, at := range []uint16{0, 1, payloadAt + 16, payloadAt + 17, BlockSize + 8, BlockSize + 10,
		BlockSize + payloadAt, BlockSize + payloadAt + countSize + 25} {
		f.Add(at, []byte{0xff, 0xff, 0xff, 0xff})
	}

	f.Fuzz(func(t *testing.T, at uint16, change []byte) {
		file := bytes.Clone([][]byte{undivided, divided}[at%2])
		copy(file[int(at)%len(file):], change)
		number := 0
		for sector := range slices.Chunk(file, sectorSize) {
			le.PutUint32(sector[checksumAt:], checksum(sector, number))
			number++
		}

		p, err := parse(file)
		if err != nil {
			if !errors.Is(err, ErrDamaged) {
				t.Error(err)
			}
			return
		}

		for i, e := range p.entries {
			if e.Index == 0 || e.Index != p.entries[0].Index+uint64(i) {
				t.Errorf("entry %d of the file has index %d", i, e.Index)
			}
		}

		if p.newest > p.end || p.end*BlockSize > len(file) {
			t.Errorf("the last record is at blocks %d to %d", p.newest, p.end)
		}
	})
}
