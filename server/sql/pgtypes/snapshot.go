package pgtypes

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
)

// Snapshot is a pg_snapshot value. Transactions below Min have finished, those at or above Max had not yet started,
// and those in Running were in progress.
type Snapshot struct {
	Min, Max uint64
	Running  []uint64 // Transaction IDs in ascending order.
}

// String returns the text form.
func (s Snapshot) String() string {
	running := make([]string, len(s.Running))
	for i, id := range s.Running {
		running[i] = strconv.FormatUint(id, 10)
	}
	return strconv.FormatUint(s.Min, 10) + ":" + strconv.FormatUint(s.Max, 10) + ":" + strings.Join(running, ",")
}

// ParseSnapshot parses the text form of a snapshot (parse_snapshot). The IDs must be in ascending order and between
// the bounds; duplicates are ignored. typ is the type name for error messages.
func ParseSnapshot(typ, text string) (Snapshot, error) {
	var s Snapshot
	bad := invalidSyntax(typ, text)

	edges := strings.SplitN(text, ":", 3)
	if len(edges) != 3 {
		return s, bad
	}

	var okMin, okMax bool
	s.Min, okMin = snapshotID(edges[0])

	s.Max, okMax = snapshotID(edges[1])
	if !okMin || !okMax || s.Min == 0 || s.Max < s.Min {
		return s, bad
	}

	list := strings.TrimSuffix(edges[2], ",")
	if edges[2] == "" {
		return s, nil
	}

	last := uint64(0)
	for one := range strings.SplitSeq(list, ",") {
		id, ok := snapshotID(one)
		if !ok || id < s.Min || id >= s.Max || id < last {
			return s, bad
		}
		if id != last {
			s.Running = append(s.Running, id)
		}
		last = id
	}

	return s, nil
}

// snapshotID reads a number as C's strtoull does, which takes spaces and a sign.
func snapshotID(s string) (uint64, bool) {
	id, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimLeft(s, spaces), "+"), 10, 64)
	return id, err == nil && id <= math.MaxInt64
}

// Visible reports whether a transaction had finished when the snapshot was taken.
func (s Snapshot) Visible(id uint64) bool {
	if id < s.Min {
		return true
	}
	if id >= s.Max {
		return false
	}

	return !slices.Contains(s.Running, id)
}

// appendSnapshotBinary appends the binary format of the snapshot that has the given text.
func appendSnapshotBinary(dst []byte, text string) ([]byte, error) {
	s, err := ParseSnapshot("pg_snapshot", text)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s.Running)))
	for _, id := range append([]uint64{s.Min, s.Max}, s.Running...) {
		dst = binary.BigEndian.AppendUint64(dst, id)
	}
	return dst, err
}

// parseSnapshotBinary is the inverse of appendSnapshotBinary.
func parseSnapshotBinary(b []byte) (Value, error) {
	if len(b) < 4 {
		return Null(), tooShort()
	}

	bad := sqlstate.New(sqlstate.InvalidBinaryRepresentation, "invalid external pg_snapshot data")
	running := int64(int32(binary.BigEndian.Uint32(b)))
	switch size := 20 + 8*running; {
	case running < 0:
		return Null(), bad
	case int64(len(b)) < size:
		return Null(), tooShort()
	case int64(len(b)) > size:
		return Null(), ErrBinaryLength
	}

	var ids []uint64
	for b = b[4:]; len(b) > 0; b = b[8:] {
		ids = append(ids, binary.BigEndian.Uint64(b))
	}

	// The text parser checks the order of the IDs and removes duplicates.
	s, err := ParseSnapshot("pg_snapshot", Snapshot{Min: ids[0], Max: ids[1], Running: ids[2:]}.String())
	if err != nil {
		return Null(), bad
	}

	return NewText(s.String()), nil
}
