package codec

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
	"seqd/engine/counters"
)

// Since version 8, a snapshot stores keys and requests in these records:
//
//	message KeyNode    { bytes entries = 1; uint32 child0 = 2; uint32 child1 = 3; uint32 child2 = 4; uint32 child3 = 5; }
//	message KeySets    { uint32 sequence = 1; repeated KeySet sets = 2; }
//	message KeySet     { uint32 database = 1; bytes seed = 2; uint32 keys = 3; uint32 newer = 4; uint32 older = 5;
//	                     uint32 age = 6; bool suspended = 7; uint64 offset = 8; }
//	message Suspension { uint32 database = 1; uint32 below = 2; }
//
// A KeySets record holds the sets of all sequences with one OID, which are copies of each other in the branches of
// a database. The KeyNode records of those sets directly precede it, and are numbered from 1 (see counters.Encode).

const firstKeyChild = 2 // field number of child0

// keys writes the keys and requests of all databases.
func (w *recordWriter) keys(s *engine.Store) {
	stored, suspensions := s.StoredKeys()
	if len(stored)+len(suspensions) > 0 && w.version < kindsSnapshot {
		w.fail(errKinds)
	}
	for len(stored) > 0 && w.err == nil {
		var sets []*counters.Set
		for _, x := range stored {
			if x.ID.Sequence != stored[0].ID.Sequence {
				break
			}
			sets = append(sets, x.Set)
		}
		headers := counters.Encode(sets, func(n counters.Node) {
			w.record(tagKeyNode, func(b []byte) []byte { return appendKeyNode(b, &n) })
		})
		w.record(tagKeySets, func(b []byte) []byte {
			b = appendUint(b, 1, uint64(stored[0].ID.Sequence))
			for i := range headers {
				b = appendMessage(b, 2, func(b []byte) []byte { return appendKeySet(b, stored[i].ID.Database, &headers[i]) })
			}
			return b
		})
		stored = stored[len(sets):]
	}
	for _, x := range suspensions {
		w.record(tagSuspension, func(b []byte) []byte { return appendUint(appendUint(b, 1, uint64(x.Database)), 2, uint64(x.Below)) })
	}
}

func appendKeyNode(b []byte, n *counters.Node) []byte {
	if len(n.Entries) > 0 {
		b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), n.Entries)
	}
	for i, child := range n.Children {
		b = appendUint(b, firstKeyChild+protowire.Number(i), uint64(child))
	}
	return b
}

func appendKeySet(b []byte, database engine.OID, h *counters.Header) []byte {
	b = appendSeed(appendUint(b, 1, uint64(database)), 2, h.Seed)
	b = appendUint(appendUint(appendUint(b, 3, uint64(h.Keys)), 4, uint64(h.Newer)), 5, uint64(h.Older))
	return appendUint(appendBool(appendUint(b, 6, uint64(h.Age)), 7, h.Suspended), 8, h.Offset)
}

// keyLoader collects the keys and requests of a snapshot.
type keyLoader struct {
	allowed     bool              // the snapshot version has these records
	decoder     *counters.Decoder // holds the nodes since the last KeySets record; nil if there are none
	sets        []engine.StoredSet
	suspensions []engine.Suspension
}

func (l *keyLoader) record(tag byte, b []byte) error {
	switch {
	case !l.allowed:
		return errors.New("keys are not allowed in this snapshot version")
	case tag == tagSuspension:
		return repeated(field{typ: protowire.BytesType, bytes: b}, &l.suspensions, decodeSuspension)
	case l.decoder == nil:
		l.decoder = &counters.Decoder{}
	}
	if tag == tagKeySets {
		return l.keySets(b)
	}
	var n counters.Node
	err := eachField(b, func(x field) (err error) {
		switch i := int(x.number) - firstKeyChild; {
		case x.number == 1:
			n.Entries, err = x.message()
			return err
		case i >= 0 && i < len(n.Children):
			return into(x, &n.Children[i])
		}
		return errUnknownField
	})
	if err != nil {
		return err
	}
	return l.decoder.Add(n)
}

func (l *keyLoader) keySets(b []byte) error {
	decoder := l.decoder
	l.decoder = nil
	var sequence engine.OID
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &sequence)
		case 2:
			stored := engine.StoredSet{ID: engine.SequenceID{Sequence: sequence}}
			var h counters.Header
			err := embedded(x, func(b []byte) error { return decodeKeySet(b, &stored.ID.Database, &h) })
			if err == nil {
				stored.Set, err = decoder.Set(h)
			}
			l.sets = append(l.sets, stored)
			return err
		}
		return errUnknownField
	})
}

func decodeKeySet(b []byte, database *engine.OID, h *counters.Header) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, database)
		case 2:
			return decodeSeed(x, &h.Seed)
		case 3:
			return into(x, &h.Keys)
		case 4:
			return into(x, &h.Newer)
		case 5:
			return into(x, &h.Older)
		case 6:
			return into(x, &h.Age)
		case 7:
			return x.bool(&h.Suspended)
		case 8:
			return x.uint(&h.Offset)
		}
		return errUnknownField
	})
}

func decodeSuspension(b []byte, s *engine.Suspension) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &s.Database)
		case 2:
			return into(x, &s.Below)
		}
		return errUnknownField
	})
}

// finish adds the keys to a Restore that already has all other records.
func (l *keyLoader) finish(to *engine.Restore) error {
	if l.decoder != nil {
		return errors.New("the snapshot contains keys that belong to no sequence")
	}
	return to.Keys(l.sets, l.suspensions)
}
