package archive

import (
	"crypto/sha256"
	"encoding/binary"

	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
)

// Version is the format in which records are written. Version 1 lacks the stamp.
const Version = 2

// header describes the whole archive as of one record, so that a new leader needs to read only the newest one, the tip.
type header struct {
	Link
	previous [16]byte // Checksum of the preceding record.

	archive string // attachment.State.ID.
	cluster string // ID of the cluster that a restore would replace.
	mark    string // The mark of the record's writer.
	index   uint64 // The Raft log is complete up to this index.
	stage   uint64

	// A snapshot is identified by the number of the record at which its upload began. It covers all earlier records.
	base     uint64 // The newest complete snapshot, or 0.
	baseSize uint64 // Its size in bytes.
	growth   uint64 // Bytes written since it was completed.

	stamp
}

// stamp says where a record was written. It is zero in version 1.
type stamp struct {
	origin attachment.Origin
	// arrived is when the record's cluster, or a restore, began to write to that origin, in milliseconds since 1970.
	arrived uint64
	// owed is the index that the log must reach before this copy has everything that was acknowledged. It is 0 unless
	// the copy is catching up after it may have lost records.
	owed uint64
}

func (s *stamp) numbers() []*uint64 {
	return []*uint64{&s.origin.System, &s.origin.Timeline, &s.origin.Database, &s.origin.Table, &s.arrived, &s.owed}
}

// These are the values of header.stage.
const (
	incomplete = iota // The cluster is still attaching.
	restorable
	closed // The cluster has detached.
)

// record holds log entries, a part of a snapshot, both or neither.
type record struct {
	header
	snapshot  uint64 // The snapshot to which part belongs.
	part      []byte
	fragments []fragment
}

// fragment is a log entry, or a section of a large one. A fragment with offset 0 discards any unfinished entry.
type fragment struct {
	index, term  uint64
	offset, rest uint64 // Numbers of bytes before and after data.
	data         []byte
}

func (r *record) texts() []*string { return []*string{&r.archive, &r.cluster, &r.mark} }

func (r *record) numbers(version byte) []*uint64 {
	numbers := []*uint64{&r.index, &r.stage, &r.base, &r.baseSize, &r.growth, &r.snapshot}
	if version > 1 {
		numbers = append(numbers, r.stamp.numbers()...)
	}
	return numbers
}

func (f *fragment) numbers() []*uint64 { return []*uint64{&f.index, &f.term, &f.offset, &f.rest} }

// seal makes r the successor of the given record, and returns its row. The format is: the version (1 byte), the
// previous checksum, texts, numbers, the part, and the numbers and data of each fragment. Numbers and lengths are
// uvarints.
func (r *record) seal(previous Link) Row {
	b := make([]byte, 0, r.size())
	b = append(b, Version)
	b = append(b, previous.Checksum[:]...)
	for _, text := range r.texts() {
		b = appendBytes(b, *text)
	}
	b = appendNumbers(b, r.numbers(Version))
	b = appendBytes(b, r.part)

	for _, f := range r.fragments {
		b = appendNumbers(b, f.numbers())
		b = appendBytes(b, f.data)
	}

	r.previous = previous.Checksum
	r.Link = linkOf(previous.Number+1, b)
	return Row{Link: r.Link, Data: b}
}

// These are the approximate sizes in the store of an empty record and an empty fragment, in bytes.
const (
	recordOverhead   = 248
	fragmentOverhead = 16
)

func (r *record) size() uint64 {
	size := recordOverhead + len(r.part)
	for i := range r.fragments {
		size += fragmentOverhead + len(r.fragments[i].data)
	}
	return uint64(size)
}

// linkOf returns the link of a row. The checksum covers both the number and the data.
func linkOf(number uint64, data []byte) Link {
	sum := sha256.New()
	sum.Write(binary.BigEndian.AppendUint64(nil, number))
	sum.Write(data)
	return Link{Number: number, Checksum: [16]byte(sum.Sum(nil))}
}

func appendBytes[T string | []byte](b []byte, v T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

func appendNumbers(b []byte, numbers []*uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, *n)
	}
	return b
}

// decode verifies a row, and returns its record, which shares the row's data.
func decode(row Row) (record, error) {
	r := record{Link: row.Link}
	if linkOf(row.Number, row.Data) != row.Link || len(row.Data) <= len(r.previous) {
		return record{}, errDamaged("record %d has a wrong checksum", row.Number)
	}

	version := row.Data[0]
	if version < 1 || version > Version {
		return record{}, &codec.VersionError{What: "the archive", Have: int(version), Know: Version}
	}

	n := copy(r.previous[:], row.Data[1:])
	in := reader{rest: row.Data[1+n:]}
	for _, text := range r.texts() {
		*text = string(in.bytes())
	}
	in.numbers(r.numbers(version)...)
	r.part = in.bytes()

	for len(in.rest) > 0 {
		var f fragment
		in.numbers(f.numbers()...)
		f.data = in.bytes()
		r.fragments = append(r.fragments, f)
	}

	if in.failed || r.stage > closed || r.base > r.Number {
		return record{}, errDamaged("record %d is malformed", row.Number)
	}

	return r, nil
}

// reader decodes the fields of a record. After a malformed field, failed is set and no input remains.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) numbers(into ...*uint64) {
	for _, p := range into {
		v, n := binary.Uvarint(r.rest)
		if n <= 0 {
			*r = reader{failed: true}
			return
		}
		*p = v
		r.rest = r.rest[n:]
	}
}

func (r *reader) bytes() (b []byte) {
	var n uint64
	r.numbers(&n)
	if n > uint64(len(r.rest)) {
		*r = reader{failed: true}
		return nil
	}

	b = r.rest[:n]
	r.rest = r.rest[n:]
	return b
}
