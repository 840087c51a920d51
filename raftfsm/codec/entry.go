package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"seqd/engine"
	"seqd/engine/bigslice"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/lease"
)

// EntryVersion is the newest log entry format that this release supports. All earlier formats can be read too. Each
// entry is written in the oldest format that can represent it (see FormatOf).
const EntryVersion = 10

// LargeFormat is the first format without two older size limits. Snapshot records may have any length, and requests
// between nodes may exceed 16 MiB.
const LargeFormat = 6

// FormatOf returns the oldest log format that can represent the entry e. The entry must not be proposed until
// Cluster.Format has reached that format, because a member that cannot decode an entry has to shut down.
//
// When you add something to entries or snapshots, increment EntryVersion (at most once per release) and return the
// new format here for the entries that need it.
func FormatOf(e Entry) uint64 {
	if changesKeyOffset(e) {
		return engine.SuspensionFormat
	}
	if writesOffline(e) {
		return OfflineFormat
	}
	if writesFunctions(e) {
		return FunctionsFormat
	}
	if writesKinds(e) || hasKeys(e) {
		return KindsFormat
	}
	if writesOptions(e) {
		return OptionsFormat
	}
	if hasViews(e) {
		return viewsFormat
	}
	if hasRowLocks(e) {
		return RowLocksFormat
	}
	if e.Join != 0 {
		return 3
	}
	switch c := e.Command.(type) {
	case *engine.SkipAll, *engine.CreateDatabase, *engine.DropDatabase:
		return 2
	case *engine.Recheck:
		return 3
	case *engine.Commit:
		if len(c.Rows) > 0 || len(c.Notifications) > 0 {
			return rowsFormat
		}
		if len(c.Exact) > 0 {
			return 3
		}
		format := uint64(1)
		for _, w := range c.Writes {
			format = max(format, formatOfWrite(w))
		}
		return format
	}
	switch {
	case e.Chunk != nil && len(e.Chunk.Rows) > 0:
		return rowsFormat
	case e.Chunk != nil:
		format := uint64(3)
		for _, w := range e.Chunk.Writes {
			format = max(format, formatOfWrite(w))
		}
		return format
	case e.Format != 0:
		return 2
	}
	return 1
}

// NotificationsFormat is the first format in which a Commit may contain notifications.
const NotificationsFormat = 4

func formatOfWrite(w engine.Write) uint64 {
	switch w := w.(type) {
	case *engine.PutSequence:
		if w.Move != engine.MoveSeen {
			return 3
		}
		if s := &w.Sequence; s.Order == engine.OrderStrict && s.ACL == nil && s.OwnedBy == (engine.OwnedBy{}) {
			return 1
		}
	case *engine.DropSequence:
		return 1
	case *engine.Drop:
		if w.Key.Class == engine.ClassType {
			return typesFormat
		}
	case *engine.Put:
		if hasTypes(w.Object) {
			return typesFormat
		}
	}
	return 2
}

// Fit adapts the commit c to the given log format, and returns the result. It does not modify c.
//   - Before format 3, every sequence write must use engine.MoveSeen.
//   - From format 3 on, Fit clears the fields of a sequence write that its Move does not need.
//   - Before format 4, tables have no rows. Fit drops the ChangeRows items that only record a dependency on rows.
//   - Before format 5, rows have no Origin field, so Fit clears it.
//   - Before format 6, NOT NULL constraints have no names. Fit discards the names, as earlier releases did.
func Fit(c *engine.Commit, format uint64) *engine.Commit {
	if format < OptionsFormat {
		c = withoutNotNullNames(c)
	}
	var writes []engine.Write // copy of c.Writes, made at the first change
	for i, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || put.Move == engine.MoveSeen {
			continue
		}
		fit := *put
		if format < 3 {
			fit.Move, fit.From, fit.ResetLogCount = engine.MoveSeen, sequence.State{}, false
		} else {
			fit.ExpectSerial = 0
			if put.Move == engine.MoveNone {
				fit.Position, fit.From = nil, sequence.State{}
			}
		}
		if writes == nil {
			writes = bigslice.Clone(c.Writes)
		}
		writes[i] = &fit
	}
	rows := c.Rows
	if format < rowsFormat && !slices.ContainsFunc(rows, changesRows) {
		rows = nil
	}
	if format < RowLocksFormat && len(c.Rows) > 0 {
		rows = withoutOrigins(rows)
	} else if writes == nil {
		return c
	}
	next := *c
	next.Rows = rows
	if writes != nil {
		next.Writes = writes
	}
	return &next
}

func changesRows(c engine.ChangeRows) bool { return c.Clear || len(c.Delete)+len(c.Put) > 0 }

const (
	entryHeader  = 2 // format version and entry type
	entryTrailer = 4 // checksum
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrDamaged means that the data is corrupted or truncated.
var ErrDamaged = errors.New("checksum does not match: the data is damaged")

// VersionError means that the data has an unsupported format version, usually because a newer release wrote it.
type VersionError struct {
	What       string
	Have, Know int
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("%s has format version %d, but this release supports only up to version %d", e.What, e.Have, e.Know)
}

// ErrOldFormat returns the error for an operation that the cluster's current log format, f, is too old to support.
func ErrOldFormat(f uint64) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"this operation requires a newer data format: the cluster keeps using format %d until all nodes support a newer one", f).
		WithHint("Upgrade all nodes, and remove any that are permanently down. Run `seqd cluster status` to list the nodes.")
}

// Request is the ID of a command that a node sends to the leader. The sending node is called a gateway. The ID lets
// the state machine recognize a retry. A request with Counter 0 is never retried.
type Request struct {
	Gateway, Counter uint64
	// AckBelow is the sender's promise not to retry any request whose counter is less than this value. The stored
	// results of those requests can be discarded.
	AckBelow uint64
}

// Lease is the leader lease carried by an entry. Its holder is the node that proposed the entry, and its term is
// the entry's term.
type Lease struct {
	lease.Record
	// Asked is the leader's clock reading just before it proposed the lease, in nanoseconds. The value is
	// meaningless on other nodes.
	Asked uint64
}

// Member is the replicated metadata of one cluster node.
type Member struct {
	ID      string
	Address string // address of the node's cluster port
	Version uint64 // newest format that the node's release supports
	Voter   bool   // the node is a voter, or will be promoted once it has caught up
}

// PutMember is the command that adds, updates or removes a node's metadata. It does not change Raft's own
// configuration, which determines the voters.
type PutMember struct {
	Member
	Gone bool // remove the member
}

// Entry is a decoded Raft log entry.
type Entry struct {
	// Term is the Raft term in which the proposer was leader. An entry that was appended in a different term is
	// rejected (see raftfsm.FSM).
	Term    uint64
	Request Request
	// Lease may accompany any command, or be the entry's only content.
	Lease *Lease
	// Join is set on the final Commit of a transaction that was split into chunks. It holds the ID of those chunks.
	// The writes in the chunks are applied before the Commit's own writes. Join is zero in all other entries.
	Join uint64
	// At most one of the fields Command, Member, Format, Chunk and OfflineConfirmed is set. All are unset if the entry
	// contains only a Lease. They are also unset if the entry has an unknown type that may safely be skipped.
	Command engine.Command
	Member  *PutMember
	// Format is the cluster format that takes effect with this entry. All members support it.
	Format uint64
	Chunk  *Chunk
	// OfflineConfirmed lists log indexes. The entry deletes every OfflineChange that has one of them.
	OfflineConfirmed []uint64
}

// EncodeEntry encodes an entry. Equal entries produce identical bytes.
func EncodeEntry(e Entry) ([]byte, error) {
	if err := Encodable(e); err != nil {
		return nil, err
	}
	typ, _ := typeOf(e)
	b := append(make([]byte, 0, 64), byte(FormatOf(e)), typ)
	b = appendUint(b, 1, e.Term)
	if e.Request != (Request{}) {
		b = appendMessage(b, 2, func(b []byte) []byte {
			b = appendUint(appendUint(b, 1, e.Request.Gateway), 2, e.Request.Counter)
			return appendUint(b, 3, e.Request.AckBelow)
		})
	}
	b = appendMessage(b, 3, func(b []byte) []byte {
		switch {
		case e.Member != nil:
			return appendBool(appendMember(b, e.Member.Member), 5, e.Member.Gone)
		case e.Chunk != nil:
			return appendChunk(b, e.Chunk)
		case typ == typeOfflineConfirmed:
			return appendConfirmed(b, e.OfflineConfirmed)
		}
		return appendCommand(appendUint(b, 1, e.Format), e.Command)
	})
	if e.Lease != nil {
		b = appendMessage(b, 4, func(b []byte) []byte { return appendLease(b, e.Lease) })
	}
	b = appendUint(b, 5, e.Join)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), nil
}

// DecodeEntry decodes an entry. On error, the caller must stop applying the log. Skipping the entry would make this
// node's state diverge from that of the other nodes.
func DecodeEntry(b []byte) (Entry, error) {
	if len(b) < entryHeader+entryTrailer {
		return Entry{}, ErrDamaged
	}
	content, sum := b[:len(b)-entryTrailer], b[len(b)-entryTrailer:]
	if crc32.Checksum(content, castagnoli) != binary.LittleEndian.Uint32(sum) {
		return Entry{}, ErrDamaged
	}
	version, typ, body := content[0], content[1], content[entryHeader:]
	if version < 1 || version > EntryVersion {
		return Entry{}, &VersionError{What: "log entry", Have: int(version), Know: EntryVersion}
	}
	if typ == typePacked && version >= packedFormat {
		entry, err := unpack(body)
		if err != nil {
			return Entry{}, fmt.Errorf("could not decode a Raft log entry of type %d: %w", typ, err)
		}
		return DecodeEntry(entry)
	}
	var e Entry
	var command []byte
	err := eachField(body, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&e.Term)
		case 2:
			return embedded(x, func(b []byte) error { return decodeRequest(b, &e.Request) })
		case 3:
			return embedded(x, func(b []byte) error { command = b; return nil })
		case 4:
			e.Lease = &Lease{}
			return embedded(x, func(b []byte) error { return decodeLease(b, e.Lease) })
		case 5:
			return x.uint(&e.Join)
		}
		return errUnknownField
	})
	if err == nil {
		err = e.decodeBody(typ, command)
	}
	if errors.Is(err, errUnknownType) && typ&maySkip != 0 {
		return Entry{Term: e.Term}, nil
	}
	if _, commit := e.Command.(*engine.Commit); err == nil && (FormatOf(e) > uint64(version) || e.Join != 0 && !commit) {
		err = errMalformed
	}
	if err != nil {
		return Entry{}, fmt.Errorf("could not decode a Raft log entry of type %d: %w", typ, err)
	}
	return e, nil
}

func (e *Entry) decodeBody(typ byte, body []byte) (err error) {
	if e.Lease != nil {
		e.Lease.Term = e.Term
	}
	switch typ {
	case typeLease:
		if e.Lease == nil || len(body) > 0 {
			return errMalformed
		}
	case typeMember:
		e.Member = &PutMember{}
		return decodeMember(body, &e.Member.Member, &e.Member.Gone)
	case typeFormat:
		if err = decodeNumber(body, &e.Format); err == nil && e.Format == 0 {
			return errMalformed
		}
		if e.Format > EntryVersion {
			return &VersionError{What: "the cluster", Have: int(e.Format), Know: EntryVersion}
		}
	case typeChunk:
		e.Chunk = &Chunk{}
		return decodeChunk(body, e.Chunk)
	case typeOfflineConfirmed:
		e.OfflineConfirmed, err = decodeConfirmed(body)
	default:
		e.Command, err = decodeCommand(typ, body)
	}
	return err
}

func decodeRequest(b []byte, id *Request) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&id.Gateway)
		case 2:
			return x.uint(&id.Counter)
		case 3:
			return x.uint(&id.AckBelow)
		}
		return errUnknownField
	})
}

func appendLease(b []byte, l *Lease) []byte {
	b = appendString(b, 1, l.Holder)
	b = appendString(b, 2, l.Boot)
	b = appendUint(b, 3, l.Millis)
	return appendUint(b, 4, l.Asked)
}

func decodeLease(b []byte, l *Lease) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.string(&l.Holder)
		case 2:
			return x.string(&l.Boot)
		case 3:
			return x.uint(&l.Millis)
		case 4:
			return x.uint(&l.Asked)
		}
		return errUnknownField
	})
	if err == nil {
		err = checkLease(l.Record)
	}
	return err
}

// maxLease is a sanity limit on the duration of a lease: one day, in milliseconds.
const maxLease = 24 * 60 * 60 * 1000

func checkLease(r lease.Record) error {
	if r.Holder == "" || r.Millis > maxLease {
		return fmt.Errorf("invalid leader lease: holder %q, duration %d ms", r.Holder, r.Millis)
	}
	return nil
}

func appendMember(b []byte, m Member) []byte {
	b = appendString(b, 1, m.ID)
	b = appendString(b, 2, m.Address)
	b = appendUint(b, 3, m.Version)
	return appendBool(b, 4, m.Voter)
}

func decodeMember(b []byte, m *Member, gone *bool) error {
	err := eachField(b, func(x field) error {
		switch {
		case x.number == 1:
			return x.string(&m.ID)
		case x.number == 2:
			return x.string(&m.Address)
		case x.number == 3:
			return x.uint(&m.Version)
		case x.number == 4:
			return x.bool(&m.Voter)
		case x.number == 5 && gone != nil:
			return x.bool(gone)
		}
		return errUnknownField
	})
	if err == nil && m.ID == "" {
		err = errors.New("cluster member has no node ID")
	}
	return err
}
