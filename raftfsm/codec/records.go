package codec

import (
	"cmp"
	"fmt"
	"io"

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
	bare     bool // the format is older than engine.CatalogFormat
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
	return r.each(func(tag byte, length int) error {
		body, err := r.read(length)
		if err != nil {
			return err
		}

		l.pipeline.record = r.count
		if err := l.record(tag, body); err != nil {
			return fmt.Errorf("snapshot record %d: %w", r.count, err)
		}

		return nil
	})
}

func (l *loader) record(tag byte, body []byte) error {
	c := decoder(body)
	switch tag {
	case tagHeader:
		return l.readHeader(c)
	case tagRole, tagDatabase, tagSchema, tagSequence:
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
