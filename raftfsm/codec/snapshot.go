package codec

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"seqd/engine"
)

// SnapshotVersion is the newest snapshot format version. This release reads all versions from oldestSnapshot on,
// and writes the newest version that all members support (see Cluster.Format).
//   - Version 2 holds only the sequences of database postgres, and does not record the cluster format.
//   - Version 3 adds all other kinds of objects. It stores each database in full.
//   - Version 4 stores data that is shared between databases only once.
//   - Version 5 adds table rows.
//   - Version 6 adds views and the Origin of rows.
//   - Version 7 allows records of any length, and adds the object options of OptionsFormat.
//   - Version 8 adds the label options, counters per key and idempotent requests of KindsFormat.
//   - Version 9 adds the functions and triggers of FunctionsFormat.
//   - Version 10 adds the label option and the unconfirmed changes of OfflineFormat.
//   - Version 11 allows chunks that change key offsets. Its reader must enforce engine.SuspensionMarker.
const SnapshotVersion = 11

// oldestSnapshot is the oldest snapshot version that any release has written. Release 0.1.0 writes it until the
// cluster's first leader has switched to a newer log format.
const oldestSnapshot = 2

const (
	// formatRecord is the first cluster format whose snapshots contain a Format record.
	formatRecord = 2
	// formatParts is the first cluster format whose snapshots can share tree nodes (engine.Part) between databases.
	formatParts = 3
)

func snapshotVersion(c *Cluster) byte {
	switch f := c.KnownFormat(); {
	case f < formatRecord:
		return 2
	case f < formatParts:
		return 3
	case f < rowsFormat:
		return 4
	case f < viewsFormat:
		return 5
	case f < LargeFormat:
		return 6
	case f < KindsFormat:
		return 7
	case f < FunctionsFormat:
		return 8
	case f < OfflineFormat:
		return 9
	case f < engine.SuspensionFormat:
		return 10
	}
	return 11
}

const snapshotMagic = "seqdsnap"

// Snapshot record tags. A number must never be reused.
const (
	tagHeader   byte = 1
	tagRole     byte = 2
	tagDatabase byte = 3
	tagSchema   byte = 4
	tagSequence byte = 5
	tagPosition byte = 6
	tagLease    byte = 7
	tagMember   byte = 8
	tagGateway  byte = 9
	tagOutcome  byte = 10
	tagFormat   byte = 11
	tagShared   byte = 12
	tagObject   byte = 13
	tagPart     byte = 14
	tagRoots    byte = 15
	tagChunk    byte = 16

	tagKeyNode    byte = 17 // since version 8
	tagKeySets    byte = 18 // since version 8
	tagSuspension byte = 19 // since version 8

	tagOffline byte = 20 // since version 10

	tagEnd byte = 0xff
)

// maxRecord returns the maximum length of a record, in bytes, for a snapshot version. Three kinds of records can be
// arbitrarily long, because they cannot be split:
//   - A row.
//   - The comments and labels of one object.
//   - The result of a transaction.
func maxRecord(version int) int {
	if version < 7 {
		return 64 << 20
	}
	return math.MaxInt
}

// readAtOnce is the number of bytes by which the snapshot reader grows its buffer at a time. Growing in steps
// prevents a corrupted record length from causing a huge allocation.
const readAtOnce = 1 << 20

// Header identifies the cluster and the Raft log position of a snapshot.
type Header struct {
	Index, Term uint64 // index and term of the last log entry included in the snapshot
	Cluster     string // the cluster's ID
}

// WriteSnapshot writes a snapshot of s and cluster. Equal states with equal headers produce identical bytes. The
// layout is:
//
//	magic "seqdsnap", format version (1 byte)
//	records: tag (1 byte), length (uvarint), protobuf message
//	checksum: CRC-32C of all preceding bytes (4 bytes, little endian)
//
// The records appear in the following order. Unless noted, records of one kind are sorted by key.
//   - The Header.
//   - The shared objects and then the databases, as Object messages (see the package comment).
//   - For each database, the Part records that no earlier database shares, followed by a Roots record.
//   - The KeyNode, KeySets and Suspension records (see keys_snapshot.go).
//   - The LeaseRecord, if a leader lease has ever been recorded.
//   - The Member, Gateway and Outcome records.
//   - The Format record.
//   - The Offline record, unless it is empty (see offline.go).
//   - The Chunk records, in log order.
//   - The End record, which holds the number of preceding records.
//
// The messages are defined below. The fields of Part correspond to those of engine.NewPart, and parts are numbered
// from 1. Its repeated fields contain only the fresh entries, which are those that differ from the base part.
//
//	message Header   { uint64 index = 1; uint64 term = 2; bytes cluster = 3; uint32 next_oid = 4; }
//	message Part     { uint32 kind = 1; uint32 first = 2; uint32 level = 3; uint64 there = 4;
//	                   uint32 base = 5; uint64 fresh = 6 /* only with a base; otherwise all entries are fresh */;
//	                   repeated uint32 child = 7; repeated Object object = 8; repeated Where position = 9;
//	                   repeated bytes row = 10; repeated RowsOf rows = 11 /* since version 5 */;
//	                   repeated uint64 origin = 12 /* of the preceding row, omitted if 0; since version 6 */; }
//	message RowsOf   { uint64 version = 1; uint32 next = 2; uint32 part = 3;
//	                   uint64 relied = 4; }
//	message Where    { State state = 1; uint64 epoch = 2; uint64 serial = 3; }
//	message Roots    { uint32 database = 1; uint32 schemas = 2; uint32 default_acls = 3; uint32 tables = 4; uint32 indexes = 5;
//	                   uint32 notes = 6; uint32 sequences = 7; uint32 positions = 8;
//	                   uint32 rows = 10; uint32 types = 11 /* since version 5 */;
//	                   uint32 functions = 12 /* since version 9 */; }
//	message LeaseRecord { bytes holder = 1; bytes boot = 2; uint64 term = 3; uint64 millis = 4; }
//	message Member   { bytes id = 1; bytes address = 2; uint64 version = 3; bool voter = 4; }
//	message Gateway  { uint64 id = 1; uint64 used = 2; uint64 below = 3; }
//	message Outcome  { uint64 gateway = 1; uint64 counter = 2; Error error = 3; repeated Effect effects = 4;
//	                   repeated KeyResult keys = 5 /* since version 8 */;
//	                   uint64 offline_index = 6; uint32 offline_seconds = 7 /* since version 10 */; }
//	message Error    { bytes severity = 1; bytes code = 2; bytes message = 3; bytes detail = 4; bytes hint = 5;
//	                   bytes where = 6; sint64 position = 7; }
//	message Effect   { uint32 kind = 1; uint32 database = 2; uint32 sequence = 3; uint64 epoch = 4; Block block = 5; State state = 6; }
//	message Block    { sint64 first = 1; sint64 last = 2; sint64 increment = 3; }
//	message Format   { uint64 format = 1; uint64 largest = 2; }
//	message End      { uint64 count = 1; }
//
// Versions 2 and 3 have no Part and Roots records. Instead, they list the objects of all databases, followed by the
// positions of all sequences:
//
//	message InDatabase { uint32 database = 1; Object object = 2; }
//	message Position { uint32 database = 1; uint32 sequence = 2; State state = 3; uint64 epoch = 4; uint64 serial = 5; }
func WriteSnapshot(out io.Writer, h Header, s *engine.Store, cluster *Cluster) error {
	sum := crc32.New(castagnoli)
	w := &recordWriter{out: bufio.NewWriter(io.MultiWriter(out, sum)), version: int(snapshotVersion(cluster))}
	w.raw(append([]byte(snapshotMagic), snapshotVersion(cluster)))
	c := s.Catalog()
	w.record(tagHeader, func(b []byte) []byte {
		b = appendUint(b, 1, h.Index)
		b = appendUint(b, 2, h.Term)
		b = appendString(b, 3, h.Cluster)
		return appendUint(b, 4, uint64(c.NextOID()))
	})
	switch snapshotVersion(cluster) {
	case 2:
		w.bareCatalog(c)
		w.positions(s)
	case 3:
		w.shared(c)
		w.objects(c)
		w.positions(s)
	default:
		w.shared(c)
		w.databases(s)
	}
	w.keys(s)
	w.cluster(cluster)
	count := w.count
	w.record(tagEnd, func(b []byte) []byte { return appendUint(b, 1, count) })
	if w.err == nil {
		w.err = w.out.Flush()
	}
	if w.err != nil {
		return w.err
	}
	_, err := out.Write(binary.LittleEndian.AppendUint32(nil, sum.Sum32()))
	return err
}

// shared writes the shared objects, such as roles, followed by the definitions of the databases.
func (w *recordWriter) shared(c *engine.Catalog) {
	for o := range c.Shared {
		w.checkOptions(o)
		w.record(tagShared, func(b []byte) []byte { return appendObject(b, o) })
	}
	for db := range c.Databases {
		w.checkOptions(&db.DatabaseInfo)
		w.record(tagShared, func(b []byte) []byte { return appendObject(b, &db.DatabaseInfo) })
	}
}

// objects writes the objects of every database, for snapshot version 3.
func (w *recordWriter) objects(c *engine.Catalog) {
	for db := range c.Databases {
		for o := range db.Objects {
			w.record(tagObject, func(b []byte) []byte {
				b = appendUint(b, 1, uint64(db.OID))
				return appendMessage(b, 2, func(b []byte) []byte { return appendObject(b, o) })
			})
		}
	}
}

// positions writes the positions of all sequences, for snapshot versions 2 and 3.
func (w *recordWriter) positions(s *engine.Store) {
	for id, pos := range s.Positions {
		w.record(tagPosition, func(b []byte) []byte { return appendPosition(b, id, pos) })
	}
}

func (w *recordWriter) cluster(c *Cluster) {
	if c.Lease.Holder != "" {
		w.record(tagLease, func(b []byte) []byte { return appendRecord(b, c.Lease) })
	}
	for _, m := range c.Members {
		w.record(tagMember, func(b []byte) []byte { return appendMember(b, m) })
	}
	for i := range c.Gateways {
		w.record(tagGateway, func(b []byte) []byte { return appendGateway(b, &c.Gateways[i]) })
	}
	for i := range c.Gateways {
		g := &c.Gateways[i]
		for j := range g.Results {
			w.record(tagOutcome, func(b []byte) []byte { return appendOutcome(b, g.ID, &g.Results[j]) })
		}
	}
	if c.Format >= formatRecord {
		w.record(tagFormat, func(b []byte) []byte { return appendFormat(b, c) })
	}
	w.offline(c.Offline)
	for i := range c.Chunks { // chunks exist only since format 3
		w.record(tagChunk, func(b []byte) []byte { return appendChunk(b, &c.Chunks[i]) })
	}
}

type recordWriter struct {
	out     *bufio.Writer
	version int
	head    [1 + binary.MaxVarintLen64]byte
	body    []byte
	count   uint64
	err     error
}

func (w *recordWriter) raw(b []byte) {
	if w.err == nil {
		_, w.err = w.out.Write(b)
	}
}

func (w *recordWriter) record(tag byte, write func([]byte) []byte) {
	if w.err != nil {
		return
	}
	w.body = write(w.body[:0])
	if len(w.body) > maxRecord(w.version) {
		w.err = fmt.Errorf("a snapshot record of %d bytes is too large for nodes of older releases; upgrade all nodes", len(w.body))
		return
	}
	w.head[0] = tag
	w.raw(w.head[:1+binary.PutUvarint(w.head[1:], uint64(len(w.body)))])
	w.raw(w.body)
	w.count++
}

// ReadHeader reads only the header of a snapshot. It does not verify that the snapshot is intact.
func ReadHeader(in io.Reader) (Header, error) {
	r, err := newRecordReader(in)
	if err != nil {
		return Header{}, err
	}
	tag, body, err := r.record()
	if err != nil {
		return Header{}, err
	}
	load := &loader{}
	if tag == tagEnd {
		return Header{}, ErrDamaged
	}
	err = load.record(tag, body)
	return load.header, err
}

func newRecordReader(in io.Reader) (*recordReader, error) {
	r := &recordReader{in: bufio.NewReader(in), sum: crc32.New(castagnoli)}
	start := make([]byte, len(snapshotMagic)+1)
	if err := r.full(start); err != nil || string(start[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errors.New("not a seqd snapshot")
	}
	r.version = int(start[len(snapshotMagic)])
	if r.version < oldestSnapshot || r.version > SnapshotVersion {
		return nil, &VersionError{What: "snapshot", Have: r.version, Know: SnapshotVersion}
	}
	return r, nil
}

// ReadSnapshot reads a snapshot written by WriteSnapshot. It returns the state only if the checksum matches.
func ReadSnapshot(in io.Reader) (Header, *engine.Store, *Cluster, error) {
	load := &loader{}
	err := load.all(in)
	if err == nil {
		err = load.keys.finish(load.restore)
	}
	if err != nil {
		return Header{}, nil, nil, err
	}
	store, err := load.restore.Store()
	if err == nil {
		err = checkFeatures(store, load.cluster.KnownFormat())
	}
	if err != nil {
		return Header{}, nil, nil, err
	}
	return load.header, store, &load.cluster, nil
}

// checkFeatures rejects a catalog that uses a feature which the cluster's format lacks. A node could not write a
// snapshot of such a state.
func checkFeatures(s *engine.Store, format uint64) error {
	switch {
	case format < OfflineFormat && usesOffline(s):
		return errOffline
	case format < FunctionsFormat && usesFunctions(s):
		return errFunctions
	case format < KindsFormat && usesKinds(s):
		return errKinds
	}
	return nil
}

type recordReader struct {
	in      *bufio.Reader
	version int
	sum     hash.Hash32
	body    []byte
}

// full reads exactly len(b) bytes into b and adds them to the checksum.
func (r *recordReader) full(b []byte) error {
	if _, err := io.ReadFull(r.in, b); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return ErrDamaged // the input is truncated
		}
		return err
	}
	r.sum.Write(b)
	return nil
}

// ReadByte reads one byte for binary.ReadUvarint.
func (r *recordReader) ReadByte() (byte, error) {
	var b [1]byte
	err := r.full(b[:])
	return b[0], err
}

func (r *recordReader) record() (tag byte, body []byte, err error) {
	if tag, err = r.ReadByte(); err != nil {
		return 0, nil, err
	}
	length, err := binary.ReadUvarint(r)
	if err != nil || length > uint64(maxRecord(r.version)) {
		return 0, nil, ErrDamaged
	}
	r.body = r.body[:0]
	for rest := int(length); rest > 0; {
		n := min(rest, readAtOnce)
		r.body = slices.Grow(r.body, n)
		next := r.body[len(r.body) : len(r.body)+n]
		if err := r.full(next); err != nil {
			return 0, nil, err
		}
		r.body = r.body[:len(r.body)+n]
		rest -= n
	}
	return tag, r.body, nil
}

// end verifies the record count and the checksum, and checks that there is no trailing data.
func (r *recordReader) end(body []byte, count uint64) error {
	sum := binary.LittleEndian.AppendUint32(nil, r.sum.Sum32())
	have := make([]byte, len(sum))
	if err := r.full(have); err != nil || !bytes.Equal(have, sum) {
		return ErrDamaged
	}
	var want uint64
	err := eachField(body, func(x field) error {
		if x.number != 1 {
			return errUnknownField
		}
		return x.uint(&want)
	})
	if err != nil || want != count {
		return ErrDamaged
	}
	if _, err := r.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the end of the snapshot")
	}
	return nil
}
