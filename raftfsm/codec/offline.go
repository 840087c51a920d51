package codec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seqd/engine"
)

// OfflineFormat is the first format that supports the label option "offline". A leader of an older release would not
// wait for the nodes that return cached values of such a sequence.
const OfflineFormat = 9

// offlineSnapshot is the snapshot version that corresponds to OfflineFormat.
const offlineSnapshot = 10

var errOffline = errors.New("the label option \"offline\" requires snapshot version 10")

// OfflineState lists the changes that a node may not have seen while it returns cached values of an offline sequence.
type OfflineState struct {
	// Latest is the index of the last log entry that added an OfflineChange. It never decreases.
	Latest uint64
	// Unconfirmed is sorted by OfflineChange.Compare, and has at most one element per sequence and per node. It is
	// replaced instead of modified, because readers and snapshots share it.
	Unconfirmed []OfflineChange
}

// OfflineChange records that a sequence was invalidated, or that a member was removed. It is kept until the leader has
// confirmed that no node can still return the older values (see Entry.OfflineConfirmed). All changes of one log entry
// have the same Index, and are confirmed together.
type OfflineChange struct {
	Index   uint64
	ID      engine.SequenceID // The sequence; zero for a removed member.
	Seconds uint32            // The longest period that a node which has not applied Index may be using.
	Node    string            // The removed member; "" for a sequence.
}

// Compare orders changes by index and then by sequence. A log entry removes at most one member.
func (c OfflineChange) Compare(other OfflineChange) int {
	return cmp.Or(cmp.Compare(c.Index, other.Index), cmp.Compare(c.ID.Database, other.ID.Database), cmp.Compare(c.ID.Sequence, other.ID.Sequence))
}

// OfflineWait describes the wait that must precede the acknowledgment of a command: every node must have applied
// Index, or its offline lease with a period of Seconds must have expired. The zero value means that there is no wait.
type OfflineWait struct {
	Index   uint64
	Seconds uint32
}

// needsOffline reports whether an object requires OfflineFormat.
func needsOffline(o engine.Object) bool {
	s, ok := o.(*engine.Sequence)
	return ok && s.Offline() != 0
}

// usesOffline reports whether any object of a store requires OfflineFormat.
func usesOffline(s *engine.Store) bool {
	for range s.Catalog().OfflineSequences {
		return true
	}
	return false
}

// writesOffline reports whether an entry requires OfflineFormat.
func writesOffline(e Entry) bool {
	if c, ok := e.Command.(*engine.SkipAll); ok {
		return c.OfflineCache != 0
	}
	return len(e.OfflineConfirmed) > 0 || slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		put, ok := w.(*engine.PutSequence)
		return ok && needsOffline(&put.Sequence)
	})
}

func appendConfirmed(b []byte, indexes []uint64) []byte {
	for _, index := range indexes {
		b = appendUint(b, 1, index)
	}
	return b
}

func decodeConfirmed(b []byte) (indexes []uint64, err error) {
	err = eachField(b, func(x field) error {
		if x.number != 1 {
			return errUnknownField
		}
		indexes = append(indexes, 0)
		return x.uint(&indexes[len(indexes)-1])
	})
	if err == nil && (len(indexes) == 0 || slices.Contains(indexes, 0)) {
		err = errMalformed
	}
	return indexes, err
}

func decodeSkipAll(b []byte) (engine.Command, error) {
	c := &engine.SkipAll{}
	return c, eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&c.Steps)
		case 2:
			return x.uint(&c.OfflineCache)
		}
		return errUnknownField
	})
}

// offline writes the Offline record, unless the state is empty:
//
//	message Offline       { uint64 latest = 1; repeated OfflineChange unconfirmed = 2; }
//	message OfflineChange { uint64 index = 1; uint32 database = 2; uint32 sequence = 3; uint32 seconds = 4; bytes node = 5; }
func (w *recordWriter) offline(s OfflineState) {
	if s.Latest == 0 {
		return
	}
	if w.version < offlineSnapshot {
		w.fail(errOffline)
	}
	w.record(tagOffline, func(b []byte) []byte {
		return appendAll(appendUint(b, 1, s.Latest), 2, s.Unconfirmed, appendOfflineChange)
	})
}

func (l *loader) offline(b []byte) error {
	s := &l.cluster.Offline
	if l.cluster.Format < OfflineFormat || s.Latest != 0 {
		return errors.New("the snapshot has an unexpected record for offline sequences")
	}
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&s.Latest)
		case 2:
			return repeated(x, &s.Unconfirmed, decodeOfflineChange)
		}
		return errUnknownField
	})
	if err != nil {
		return err
	}
	for i, c := range s.Unconfirmed {
		switch {
		case i > 0 && s.Unconfirmed[i-1].Compare(c) >= 0:
			return fmt.Errorf("the snapshot's changes to offline sequences are not sorted (at log entry %d)", c.Index)
		case c.Index == 0 || c.Index > s.Latest || c.Seconds > engine.MaxOffline || (c.Node != "") != (c.ID == engine.SequenceID{}):
			return fmt.Errorf("the snapshot has an invalid change to an offline sequence (at log entry %d)", c.Index)
		}
	}
	return nil
}

func appendOfflineChange(b []byte, c *OfflineChange) []byte {
	b = appendUint(b, 1, c.Index)
	b = appendUint(b, 2, uint64(c.ID.Database))
	b = appendUint(b, 3, uint64(c.ID.Sequence))
	b = appendUint(b, 4, uint64(c.Seconds))
	return appendString(b, 5, c.Node)
}

func decodeOfflineChange(b []byte, c *OfflineChange) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&c.Index)
		case 2:
			return into(x, &c.ID.Database)
		case 3:
			return into(x, &c.ID.Sequence)
		case 4:
			return into(x, &c.Seconds)
		case 5:
			return x.string(&c.Node)
		}
		return errUnknownField
	})
}
