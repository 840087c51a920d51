package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/storage/tail"
)

// contents describes the valid log entries and snapshots in a data directory.
//
// The following states look like corruption but are normal for hashicorp/raft:
//
//   - A new member, or one that was down for a long time, receives a snapshot from the leader. The snapshot may
//     predate the node's membership.
//   - The node's old entries remain in its log below that snapshot, even if they were never committed. New entries
//     follow the snapshot, so the log has a gap. Package raftlog prevents this, but an older release may have left one.
//   - A crash can leave a snapshot partially written or partially deleted.
type contents struct {
	snapshot *raft.SnapshotMeta // The newest intact snapshot; nil if there is none.
	// Corrupt snapshots that are newer than the newest intact snapshot, newest first. The node can start only if
	// the log still contains the entries that they covered.
	broken  []brokenSnapshot
	orphans []string // Names of the snapshot directories to delete.

	first, last uint64 // Index range of the newest consecutive valid entries; 0 if there are none.
	sizes       []int  // Size in bytes of each log entry, ending with the newest.
	bytes       int64  // Total size of all records in the log file.
	sum         uint32 // Checksum of all records in the log file.
	hasTail     bool   // The log file is incomplete without the tail file.
	notes       []string
}

// record validates one record of the log file and adds it to the totals. It is called in key order.
func (c *contents) record(bucket string, key, value []byte) error {
	if err := checkRecord(bucket, key, value); err != nil {
		return err
	}

	c.bytes += int64(len(key) + len(value))
	c.sum = crc32.Update(c.sum, castagnoli, key)
	c.sum = crc32.Update(c.sum, castagnoli, value)

	if bucket == "logs" {
		c.entry(binary.BigEndian.Uint64(key), len(value))
	} else if string(key) == tail.Key {
		c.hasTail = true
	}

	return nil
}

// entry adds a log entry of the given size. It is called in index order.
func (c *contents) entry(index uint64, size int) {
	if c.last == 0 || index != c.last+1 {
		c.first = index
	}
	c.last = index
	c.sizes = append(c.sizes, size)
}

// base returns the index and term of the last entry that the snapshot covers, or zeros if there is no snapshot.
func (c *contents) base() (index, term uint64) {
	if c.snapshot == nil {
		return 0, 0
	}
	return c.snapshot.Index, c.snapshot.Term
}

// end returns the index of the last entry in the log or the snapshot.
func (c *contents) end() uint64 {
	base, _ := c.base()
	return max(c.last, base)
}

// verify returns the valid contents of a data directory, or an error if its files are corrupt or inconsistent with each
// other. It runs before any file is opened for writing. Without this check, the raft library would often start with
// entries missing, and seqd would return duplicate values.
func verify(d *Dir) (*contents, error) {
	path := d.file(logFile)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("data directory %s has no %s, "+
			"and without that file the node could return duplicate values. %s", d.path, logFile, replaceAdvice)
	}

	c := &contents{}
	if err := checkBolt(path, c.record); err != nil {
		return nil, unusableFile(path, err)
	}
	if err := c.findSnapshot(d); err != nil {
		return nil, unusableFile(d.file(snapshotsDir), err)
	}

	err := d.readLog(c, func(s *logStore, log *tail.Log) error {
		for _, l := range log.Pending() {
			if l.Index > c.last {
				c.entry(l.Index, len(l.Data)+len(l.Extensions))
			}
		}
		return c.verifyLog(s, d.joining)
	})
	if errors.As(err, new(tailError)) {
		path = d.file(tailFile)
	}
	if err != nil {
		return nil, unusableFile(path, err)
	}

	return c, nil
}

// checkRecord checks that a record is either a log entry or one of the known stable store keys. verifyLog checks the
// contents of the entries.
func checkRecord(bucket string, key, value []byte) error {
	switch bucket {
	case "logs":
		if len(key) != 8 {
			return errDamagedFile
		}
	case "conf":
		switch string(key) {
		case "CurrentTerm", "LastVoteTerm", "LastVoteCand", tail.Key:
		default:
			return fmt.Errorf("%w: unknown Raft state key %q", errDamagedFile, key)
		}
	default:
		return fmt.Errorf("%w: unknown bucket %q", errDamagedFile, bucket)
	}

	return nil
}

// verifyLog checks the stored term and vote, and the log entries. The entries after the snapshot must match their
// checksums, and continue from the snapshot without a gap. verifyLog removes obsolete entries from the range c.first to
// c.last, so that cleanUpLog deletes them (see ignoreStaleLog and verifyOld). It checks nothing on a joining node whose
// log is empty.
func (c *contents) verifyLog(s *logStore, joining bool) error {
	if joining && c.last == 0 {
		return nil // A joining node receives all its data from the leader.
	}

	currentTerm, err := s.GetUint64(keyCurrentTerm)
	if err != nil {
		return fmt.Errorf("could not read the current Raft term: %w", err)
	}

	for _, key := range [][]byte{keyVoteTerm, keyVoteCandidate} {
		if _, err := s.Get(key); err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}

	if err := c.ignoreStaleLog(s); err != nil {
		return err
	}

	base, _ := c.base()
	noData := c.last == 0 && base == 0
	gapAfterSnapshot := c.first > base+1
	if noData || gapAfterSnapshot {
		return c.missing(fmt.Errorf("%w: the Raft log begins at entry %d, but the last snapshot ends at entry %d",
			errDamagedFile, c.first, base))
	}

	if err := verifyEntries(s, max(c.first, base+1), c.last, currentTerm); err != nil {
		return err
	}
	if err := c.checkLogCoversBroken(s); err != nil {
		return err
	}

	return c.verifyOld(s, currentTerm)
}

// ignoreStaleLog marks the log as empty if a snapshot from the leader has replaced it. That is the case if the log
// ends before the snapshot's index, or has a different term at that index. Entries after such a conflict were never
// committed.
func (c *contents) ignoreStaleLog(s *logStore) error {
	base, term := c.base()
	if base == 0 || c.last == 0 || c.first > base {
		return nil
	}

	if c.last >= base {
		var l raft.Log
		err := s.GetLog(base, &l)
		switch {
		case errors.Is(err, codec.ErrDamaged):
			return nil // verifyOld reports the corrupt entry.
		case err != nil:
			return fmt.Errorf("log entry %d: %w", base, err)
		case l.Term == term:
			return nil
		}
	}

	c.first = 0
	c.last = 0
	return nil
}

// verifyOld checks the log entries that the snapshot already covers. Raft keeps these entries only to send them to
// lagging followers, so corruption in them is not an error. If any of them is corrupt, verifyOld marks them all for
// deletion.
func (c *contents) verifyOld(s *logStore, currentTerm uint64) error {
	base, _ := c.base()
	if c.first == 0 || c.first > base {
		return nil
	}

	err := verifyEntries(s, c.first, base, currentTerm)
	damaged := errors.Is(err, codec.ErrDamaged) || errors.Is(err, errDamagedFile)
	if !damaged {
		return err
	}

	note := fmt.Sprintf("%v; no data is lost, because a snapshot covers the damaged Raft log entry", err)
	c.notes = append(c.notes, note)

	c.first = base + 1
	if c.first > c.last {
		c.first = 0
		c.last = 0
	}

	return nil
}

// verifyEntries checks the log entries in the given index range, and returns the error of the first invalid entry.
func verifyEntries(s *logStore, first, last, currentTerm uint64) error {
	var term uint64
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}
		if l.Term < term || l.Term > currentTerm {
			return fmt.Errorf("%w: log entry %d has term %d, expected a term between %d and %d",
				errDamagedFile, i, l.Term, term, currentTerm)
		}

		term = l.Term
		if err := checkCommand(&l); err != nil {
			return fmt.Errorf("log entry %d: %w", i, err)
		}
	}

	return nil
}

// checkCommand returns an error if the entry holds a command that is damaged, or has a newer version or type.
func checkCommand(l *raft.Log) error {
	if l.Type != raft.LogCommand {
		return nil
	}

	err := codec.CheckEntry(l.Data)
	if err == nil || errors.Is(err, codec.ErrDamaged) {
		return err
	}

	// The checksum matches, so the entry is not corrupt. A newer release must have written it.
	return fmt.Errorf("%w: %w", errNewer, err)
}

// verifySimulated determines which snapshot and log entries of a simulated disk are valid. Like the function verify, it
// rejects a log that Raft cannot have written.
func verifySimulated(logs *logStore, snapshots raft.SnapshotStore, joining bool) (*contents, error) {
	list, err := snapshots.List()
	if err != nil {
		return nil, err
	}

	c := &contents{}
	if len(list) > 0 {
		c.snapshot = list[0]
	}
	if c.first, err = logs.FirstIndex(); err != nil {
		return nil, err
	}
	if c.last, err = logs.LastIndex(); err != nil {
		return nil, err
	}

	return c, c.verifyLog(logs, joining)
}
