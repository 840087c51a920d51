package codec

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"seqd/engine"
)

// loader builds a store from a snapshot's records.
type loader struct {
	header   Header
	restore  *engine.Restore // nil until the header was read
	pipeline pipeline
	keys     keyLoader
	cluster  Cluster
	filling  int  // index in cluster.Gateways of the element that the current Outcome records belong to
	last     int  // position of the previous record's tag in the required tag order
	bare     bool // the format is older than engine.CatalogFormat
	parts    bool // the format is engine.ChunksFormat or later, so the snapshot has Part records
}

// all reads an entire snapshot.
func (l *loader) all(in io.Reader) error {
	err := l.read(in)
	// If both restoring and decoding failed, report the restoring error. It concerns an earlier record, because a
	// record is restored only after it has been decoded.
	return cmp.Or(l.pipeline.end(), err)
}

func (l *loader) read(in io.Reader) error {
	r, err := newRecordReader(in)
	if err != nil {
		return err
	}

	l.bare = r.format < engine.CatalogFormat
	l.parts = r.format >= engine.ChunksFormat
	l.keys.allowed = r.format >= engine.KindsFormat

	for count := uint64(0); ; count++ {
		l.pipeline.record = count
		tag, body, err := r.record()
		if err != nil {
			return err
		}

		if tag == tagEnd {
			if err := r.end(body, count); err != nil {
				return err
			}
			break
		}

		if err := l.record(tag, body); err != nil {
			return fmt.Errorf("snapshot record %d: %w", count, err)
		}
	}

	if l.restore == nil {
		return errors.New("the snapshot has no header")
	}

	return nil
}

// order lists the record tags in the order in which they must appear. The tags for roles, databases, schemas and
// sequences are used only in snapshot version 2.
var order = []byte{tagHeader, tagRole, tagDatabase, tagSchema, tagSequence, tagShared, tagObject,
	tagPosition, tagRoots, tagKeySets, tagSuspension, tagLease, tagMember, tagGateway,
	tagOutcome, tagFormat, tagOffline, tagArchive, tagChunk}

func (l *loader) record(tag byte, body []byte) error {
	rank := slices.Index(order, tag)
	if tag == tagPart {
		rank = slices.Index(order, tagRoots) // each database's Part records directly precede its Roots record
	} else if tag == tagKeyNode {
		rank = slices.Index(order, tagKeySets) // likewise
	}

	if rank < 0 {
		return fmt.Errorf("record of unknown type %d", tag)
	}
	if rank < l.last || (tag == tagHeader) != (l.restore == nil) {
		return fmt.Errorf("record of type %d is out of order", tag)
	}

	l.last = rank
	if has := tag == tagPart || tag == tagRoots; has != l.parts && (has || tag == tagObject || tag == tagPosition) {
		return fmt.Errorf("record of type %d is not allowed in this snapshot version", tag)
	}

	c := decoder(body)
	switch tag {
	case tagHeader:
		return l.readHeader(c)
	case tagRole, tagDatabase, tagSchema, tagSequence:
		if !l.bare {
			return fmt.Errorf("record of type %d is allowed only in older snapshot versions", tag)
		}
		return l.bareObject(tag, c)
	case tagShared:
		return l.shared(c)
	case tagObject:
		return l.object(c)
	case tagPosition:
		return l.position(c)
	case tagPart:
		return l.part(c)
	case tagRoots:
		return l.roots(c)
	case tagKeyNode, tagKeySets, tagSuspension:
		return l.keys.record(tag, c)
	case tagArchive:
		return l.archive(c)
	case tagLease:
		return l.lease(c)
	case tagMember:
		return l.member(c)
	case tagGateway:
		return l.gateway(c)
	case tagFormat:
		return l.format(c)
	case tagOffline:
		return l.offline(c)
	case tagChunk:
		return l.chunk(c)
	}

	return l.outcome(c)
}

func (l *loader) readHeader(c *coder) error {
	var nextOID engine.OID
	var lastTransaction uint64
	err := c.decode(func() { c.header(&l.header, &nextOID, &lastTransaction) })

	if l.bare {
		l.restore = engine.NewRestoreBare(nextOID)
	} else {
		l.restore = engine.NewRestore(nextOID)
	}

	l.restore.SetLastTransaction(lastTransaction)
	return err
}

// shared decodes an Object record that holds a database or a shared object, such as a role.
func (l *loader) shared(c *coder) error {
	var o engine.Object
	if err := c.decode(func() { c.object(&o) }); err != nil {
		return err
	}
	return l.restore.Shared(o)
}
