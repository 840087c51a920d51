package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"seqd/raftfsm/codec"
)

// contents describes what a data folder holds of the log, as far as it counts.
//
// Much in a folder looks odd and is not damage, because raft leaves it there:
//
//   - A new member, and one that was away for long, get a snapshot from the leader. It may be
//     from before the node belonged to the cluster.
//   - The entries that the node had stay in its log below that snapshot, even if they were never
//     committed. The next entries follow the snapshot, behind a gap.
//   - A crash can leave a snapshot half written or half deleted.
type contents struct {
	snapshot *raft.SnapshotMeta // the newest whole one; nil: none
	broken   []brokenSnapshot   // newer ones, newest first, in whose place the log stands
	litter   []string           // folders below snapshots that nobody needs

	first, last uint64 // entries that follow each other up to the newest; 0: none counts
	sizes       []int  // of the entries up to last, in bytes
	bytes       int64  // of all records of the log file
	sum         uint32 // of the same
	notes       []string
}

// record notes a record of the log file. It is called in the order of the file.
func (c *contents) record(bucket string, key, value []byte) error {
	if err := checkRecord(bucket, key, value); err != nil {
		return err
	}
	c.bytes += int64(len(key) + len(value))
	c.sum = crc32.Update(crc32.Update(c.sum, castagnoli, key), castagnoli, value)
	if bucket == "logs" {
		index := binary.BigEndian.Uint64(key)
		if c.last == 0 || index != c.last+1 {
			c.first = index
		}
		c.last, c.sizes = index, append(c.sizes, len(value))
	}
	return nil
}

// base returns the last entry that the snapshot covers, zeros if there is none.
func (c *contents) base() (index, term uint64) {
	if c.snapshot == nil {
		return 0, 0
	}
	return c.snapshot.Index, c.snapshot.Term
}

// verify returns an error if files of a folder are damaged or don't belong together. It is called
// before anything opens them for writing. raft would start on many such folders with entries
// missing, and values would be handed out again.
func verify(d *dataDir) (*contents, error) {
	path := d.file(logFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("data directory %s lacks %s: without it values could come twice. %s", d.path, logFile, doWithout)
	}
	c := &contents{}
	if err := checkBolt(path, c.record); err != nil {
		return nil, refused(path, err)
	}
	if err := c.findSnapshot(d); err != nil {
		return nil, refused(d.file(snapshotsDir), err)
	}
	if err := c.verifyLog(path, d.joining); err != nil {
		return nil, refused(path, err)
	}
	return c, nil
}

// checkRecord checks that a record is one of raft's variables or a log entry. verifyLog checks the
// entries themselves.
func checkRecord(bucket string, key, value []byte) error {
	switch bucket {
	case "logs":
		if len(key) != 8 {
			return errDamagedFile
		}
	case "conf":
		switch string(key) {
		case "CurrentTerm", "LastVoteTerm", "LastVoteCand":
		default:
			return fmt.Errorf("%w: unknown variable %q", errDamagedFile, key)
		}
	default:
		return fmt.Errorf("%w: unknown bucket %q", errDamagedFile, bucket)
	}
	return nil
}

// verifyLog reads every entry that counts: each must match its checksum and follow the
// one before, and the first must follow the snapshot.
func (c *contents) verifyLog(path string, joining bool) (err error) {
	defer recovered(&err)()
	b, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}})
	if err != nil {
		return err
	}
	s := newLogStore(b, nil, nil)
	defer func() { err = errors.Join(err, s.Close()) }()
	if joining && c.last == 0 {
		return nil // the cluster sends everything
	}
	current, err := s.GetUint64(keyCurrentTerm)
	if err != nil {
		return fmt.Errorf("current term: %w", err)
	}
	for _, key := range [][]byte{keyVoteTerm, keyVoteCandidate} {
		if _, err := s.Get(key); err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	if err := c.leaveOutStale(s); err != nil {
		return err
	}
	base, _ := c.base()
	if (c.last == 0 && base == 0) || c.first > base+1 {
		return c.missing(fmt.Errorf("%w: the log begins at entry %d, the last snapshot ends at %d", errDamagedFile, c.first, base))
	}
	if err := verifyEntries(s, max(c.first, base+1), c.last, current); err != nil {
		return err
	}
	if err := c.standIn(s); err != nil {
		return err
	}
	return c.verifyOld(s, current)
}

// leaveOutStale makes the log not count if a snapshot from the leader has replaced it. That is so
// if the log ends before the snapshot, or has another entry where the snapshot ends. Whatever
// follows such an entry was never committed.
func (c *contents) leaveOutStale(s *logStore) error {
	base, term := c.base()
	if base == 0 || c.last == 0 || c.first > base {
		return nil
	}
	if c.last >= base {
		var l raft.Log
		err := s.GetLog(base, &l)
		if errors.Is(err, codec.ErrDamaged) || err == nil && l.Term == term {
			return nil // verifyOld reports a damaged entry
		}
		if err != nil {
			return fmt.Errorf("log entry %d: %w", base, err)
		}
	}
	c.first, c.last = 0, 0
	return nil
}

// verifyOld checks the entries that the snapshot covers, too. raft keeps them for followers that
// lag behind, so the node can do without them if they are damaged.
func (c *contents) verifyOld(s *logStore, current uint64) error {
	base, _ := c.base()
	if c.first == 0 || c.first > base {
		return nil
	}
	err := verifyEntries(s, c.first, base, current)
	if err == nil || !errors.Is(err, codec.ErrDamaged) && !errors.Is(err, errDamagedFile) {
		return err
	}
	c.notes = append(c.notes, fmt.Sprintf("%v; nothing is lost, since the snapshot has it", err))
	if c.first = base + 1; c.first > c.last {
		c.first, c.last = 0, 0
	}
	return nil
}

// verifyEntries checks the entries from first to last, and returns the error of the first bad one.
// Decoding takes the longest, so it uses all processors.
func verifyEntries(s *logStore, first, last, current uint64) error {
	type failure struct {
		index uint64
		err   error
	}
	entries := make(chan raft.Log)
	failures := make(chan failure, runtime.GOMAXPROCS(0))
	for range cap(failures) {
		go func() {
			var worst failure
			for l := range entries {
				if _, err := codec.DecodeEntry(l.Data); err != nil && worst.err == nil {
					if !errors.Is(err, codec.ErrDamaged) {
						err = fmt.Errorf("%w: %w", errNewer, err) // its checksum is right
					}
					worst = failure{l.Index, err}
				}
			}
			failures <- worst
		}()
	}
	bad := failure{last + 1, readEntries(s, first, last, current, entries)}
	for range cap(failures) {
		if f := <-failures; f.err != nil && (f.index < bad.index) {
			bad = failure{f.index, fmt.Errorf("log entry %d: %w", f.index, f.err)}
		}
	}
	return bad.err
}

// readEntries reads the entries, and sends those that hold commands to a channel, which it closes
// at the end.
func readEntries(s *logStore, first, last, current uint64, commands chan<- raft.Log) error {
	defer close(commands) // also when bolt panics
	var term uint64
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}
		if l.Term < term || l.Term > current {
			return fmt.Errorf("%w: log entry %d has term %d between %d and %d", errDamagedFile, i, l.Term, term, current)
		}
		term = l.Term
		if l.Type == raft.LogCommand {
			commands <- l
		}
	}
	return nil
}

// openSafely opens the log file for writing.
func openSafely(path string) (store *raftboltdb.BoltStore, err error) {
	defer recovered(&err)()
	return openBolt(path)
}

// recovered turns a panic into an error, also that of a read beyond the mapped file. bolt may do
// either on a damaged file that has passed all checks. Use it as defer recovered(&err)().
func recovered(err *error) func() {
	old := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(old)
		if p := recover(); p != nil {
			*err = fmt.Errorf("%w: %v", errDamagedFile, p)
		}
	}
}
