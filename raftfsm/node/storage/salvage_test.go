package storage

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm"
	"seqd/raftfsm/node/storage/tail"
)

func TestRecoverySalvagesTail(t *testing.T) {
	testskip.Sequential(t)

	plain, _ := usedDataDir(t)
	r := run(t, copyDataDir(t, plain), tailFormat)
	r.add(2)
	earlier := r.crashed()
	r.add(1)
	crashed := r.crashed()
	clean := r.dir
	must.OK(t, r.Close())

	file := func(dir, name string) []byte {
		b, err := os.ReadFile(filepath.Join(dir, name))
		must.OK(t, err)
		return b
	}

	flipped := func(dir string, block int) []byte {
		b := file(dir, tailFile)
		b[block*tail.BlockSize+20] ^= 1
		return b
	}

	const none, harmless = "No Raft log entries were salvaged from the file. ", "The damage is in an unused part"
	torn := slices.Concat(file(crashed, tailFile)[:3*tail.BlockSize+512],
		file(earlier, tailFile)[3*tail.BlockSize+512:])
	for name, x := range map[string]struct {
		dir, file string
		contents  []byte // Nil removes the file.
		last      uint64
		warning   string
	}{
		"intact": {crashed, tailFile, file(crashed, tailFile), 503, ""},
		"torn":   {crashed, tailFile, torn, 502, ""},
		"unused": {crashed, tailFile, flipped(crashed, 4), 503,
			"501 to 503 were salvaged from the file. " + harmless},
		"too long": {crashed, tailFile, append(file(crashed, tailFile), 1), 503, harmless},
		"header": {crashed, tailFile, flipped(crashed, 0), 503,
			"501 to 503 were salvaged from the file. Any entries after entry 503"},
		"first":            {crashed, tailFile, flipped(crashed, 1), 500, none + "Any entries after entry 500"},
		"middle":           {crashed, tailFile, flipped(crashed, 2), 501, "after entry 501"},
		"last":             {crashed, tailFile, flipped(crashed, 3), 502, "after entry 502"},
		"truncated":        {crashed, tailFile, file(crashed, tailFile)[:3*tail.BlockSize], 502, "after entry 502"},
		"zeroed":           {crashed, tailFile, make([]byte, tail.FileSize), 500, "after entry 500"},
		"missing":          {crashed, tailFile, nil, 500, "after entry 500"},
		"older log file":   {crashed, logFile, file(plain, logFile), 500, "put the original back"},
		"clean unused":     {clean, tailFile, flipped(clean, 1), 503, "held no Raft log entries. " + harmless},
		"clean header":     {clean, tailFile, flipped(clean, 0), 503, none},
		"clean missing":    {clean, tailFile, nil, 503, none},
		"clean older tail": {clean, tailFile, file(earlier, tailFile), 503, none},
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyDataDir(t, x.dir)
			must.OK(t, os.Remove(filepath.Join(dir, x.file)))
			if x.contents != nil {
				put(t, filepath.Join(dir, x.file), string(x.contents))
			}
			if x.warning != "" {
				wantRefusal(t, dir, Config{}, "still has its data")
			}

			old := wantRecovery(t, dir, x.last, x.warning)
			if kept, _ := os.ReadFile(filepath.Join(old, x.file)); !bytes.Equal(kept, x.contents) {
				t.Error("the old file was not kept")
			}
		})
	}
}

// wantRecovery recovers a directory whose log must end at the given entry, and returns the directory of the old files.
func wantRecovery(t *testing.T, dir string, last uint64, warning string) string {
	t.Helper()

	before := fingerprint(t, dir)
	s, err := OpenStopped(dir)
	must.OK(t, err)

	if !strings.Contains(s.Warning, warning) || (s.Warning == "") != (warning == "") {
		t.Errorf("warning %q, want %q", s.Warning, warning)
	}

	fsm := raftfsm.New(s.Identity.Cluster)
	end, err := s.Replay(fsm)
	must.OK(t, err)

	if _, at, _ := fsm.Sequence(sequenceID); end.Index != last || at.State.LastValue != int64(last) {
		t.Errorf("the log ends at entry %d with value %d, want %d", end.Index, at.State.LastValue, last)
	}
	if fingerprint(t, dir) != before {
		t.Error("reading changed the directory")
	}

	id := NewIdentity("a")
	h, store, cluster := fsm.State()
	h.Cluster = id.Cluster
	must.OK(t, s.Replace(id, Seed{Header: h, Store: store, Cluster: cluster}))
	s.Close()
	_, err = start(t, dir, Config{})
	must.OK(t, err)

	return filepath.Join(dir, beforeRecovery(id.Cluster))
}

// badBlock is a file whose block 1 cannot be read.
type badBlock struct {
	io.ReaderAt
	err error
}

func (f badBlock) ReadAt(b []byte, at int64) (int, error) {
	if at < 2*tail.BlockSize && at+int64(len(b)) > tail.BlockSize {
		return 0, f.err
	}
	return f.ReaderAt.ReadAt(b, at)
}

func TestOnlyAnIOErrorIsTailDamage(t *testing.T) {
	file := bytes.Repeat([]byte{1}, tail.FileSize)
	want := bytes.Clone(file)
	clear(want[tail.BlockSize : 2*tail.BlockSize])

	for errno, damage := range map[syscall.Errno]bool{
		syscall.EIO: true, syscall.EACCES: false, syscall.EPERM: false, syscall.EMFILE: false,
	} {
		cause := &os.PathError{Op: "read", Path: tailFile, Err: errno}
		err := unusableFile(tailFile, tailError{cause})
		if (tailDamage(err) != nil) != damage || strings.Contains(err.Error(), "still has its data") != damage ||
			tailDamage(cause) != nil {
			t.Errorf("wrong classification or advice: %v", err)
		}

		got, err := readSkippingBadBlocks(badBlock{bytes.NewReader(file), cause})
		if bytes.Equal(got, want) != damage || errors.Is(err, errno) == damage {
			t.Errorf("%v: read %d bytes with error %v", errno, len(got), err)
		}
	}
}
