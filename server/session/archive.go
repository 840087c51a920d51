package session

import (
	"bytes"
	"math"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	keyset "seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// A change is visible to sessions before it is archived. A client that learned of it could use a number that a restore
// returns again. A statement therefore notes the log index of everything that it reads, and its results, notices and
// error are withheld until that index is archived. A successful commit ends the wait, because it follows those changes
// in the Raft log and has been archived itself.
//
// Statistics note nothing, so that clients can monitor during an outage. For DDL, see redefinition.go.

// unarchivedOutput is the state of a statement that has read an unarchived change.
type unarchivedOutput struct {
	index    uint64 // Log index to wait for, or 0 once it is archived.
	messages []byte // Encoded messages that the connection has not received yet.
	// The reason that a wait failed. All further output is discarded, and the statement must fail.
	err *sqlstate.Error
}

// maxPending is the number of bytes of results after which a statement waits instead of buffering more.
const maxPending = 8 << 10

// hasArchive reports whether the cluster is attached to an archive.
func (s *state) hasArchive() bool { return s.backend.Archived() != math.MaxUint64 }

// noteRead records that the statement has read the effect of a log entry.
func (s *state) noteRead(index uint64) {
	if index == 0 || index <= s.backend.Archived() {
		return
	}
	if s.pending == nil {
		s.pending = &unarchivedOutput{}
	}

	s.pending.index = max(s.pending.index, index)
}

// readRows returns a table's committed rows in c. Every read that can reach a client must use it.
func (s *state) readRows(c *engine.Contents, table engine.OID) *engine.Rows {
	rows := c.Rows(s.database, table)
	if !s.hasArchive() {
		return rows
	}
	if rows != nil {
		s.noteRead(rows.Version)
	}

	if db, ok := c.Catalog.DatabaseByOID(s.database); ok {
		if t, ok := db.TableByOID(table); ok {
			s.noteRead(s.backend.Redefinitions().Defined(db, engine.ClassRelation, table, t.Version))
		}
	}

	return rows
}

// readKeys returns the keys and requests of a sequence. They have no version, so any change may have affected them.
func (s *state) readKeys(id engine.SequenceID) (*keyset.Set, error) {
	set, err := s.backend.Counters(s.interrupt, id)
	if s.hasArchive() {
		_, last := s.backend.LastChanges()
		s.noteRead(last)
	}
	return set, err
}

// positionIndex returns the log index of the last change that defined a sequence or set its position in the
// given epoch.
func (s *state) positionIndex(oid engine.OID, epoch uint64) uint64 {
	if db, ok := s.backend.Catalog().DatabaseByOID(s.database); ok {
		if seq, ok := db.SequenceByOID(oid); ok {
			return max(epoch, s.backend.Redefinitions().Defined(db, engine.ClassRelation, oid, seq.Version))
		}
	}
	return epoch
}

// noteCatalogRead records that the statement's result may confirm any DDL.
func (s *state) noteCatalogRead() {
	if s.hasArchive() && !s.tx.applied {
		last, _ := s.backend.LastChanges()
		s.noteRead(last)
	}
}

// watchDDL is called before a DDL statement, and its result afterward. DDL that fails or finds nothing to do has no
// commit that would wait for the catalog that it has read.
func (s *state) watchDDL() (done func(error)) {
	if !s.hasArchive() {
		return func(error) {}
	}

	committed := s.backend.Catalog()
	own := s.catalog()
	return func(err error) {
		if err != nil || s.catalog() == own || s.backend.Catalog() != committed {
			s.noteCatalogRead()
		}
	}
}

// IgnoreReads implements query.Session.
func (e evaluator) IgnoreReads() (end func()) {
	pending := e.s.pending
	e.s.pending = nil
	return func() { e.s.pending = pending }
}

// PositionArchived implements query.Session.
func (e evaluator) PositionArchived(seq engine.OID, epoch uint64) (bool, error) {
	err := e.s.awaitArchived(e.s.positionIndex(seq, epoch))
	if sqlstate.CodeOf(err) == sqlstate.IOError {
		return false, nil
	}
	return err == nil, err
}

func (s *state) awaitArchived(index uint64) error {
	if index <= s.backend.Archived() {
		return nil
	}

	s.interrupt.BeforeWait()
	if err := s.backend.AwaitArchived(s.interrupt, index); err != nil {
		return s.clientError(err)
	}

	return nil
}

// archiveError returns the error of the statement's failed wait, or nil.
func (s *state) archiveError() error {
	if s.pending == nil || s.pending.err == nil {
		return nil
	}
	return s.pending.err
}

// releaseOutput waits until the statement's reads are archived, and passes its pending messages to the connection.
func (s *Session) releaseOutput() error {
	h := s.pending
	if h == nil {
		return nil
	}
	if h.err == nil {
		h.err = sqlstate.From(s.awaitArchived(h.index))
	}
	if h.err != nil {
		return h.err
	}

	s.pending = nil
	if len(h.messages) > 0 {
		s.conn.SetOutput(append(s.conn.Output(len(h.messages)), h.messages...))
	}

	return nil
}

// endPending is called with the result of a message whose statement has read an unarchived change. It returns the error
// to report instead.
func (s *Session) endPending(err error) error {
	h := s.pending
	switch {
	case err != nil && outranksArchive(s.clientError(err)):
	case err == nil && h.err == nil && len(h.messages) == 0: // Parse, Bind and Describe return no data.
	case err == nil && h.err == nil && s.commitsNext():
		return nil
	case s.releaseOutput() != nil:
		err = h.err
	}

	s.pending = nil
	if err != nil {
		s.markOpenResults(h.index)
	}

	return err
}

// markOpenResults is called with the index that a failed statement has read. The transaction's cursors and portals may
// have kept the data, and can be used again after ROLLBACK TO.
func (s *Session) markOpenResults(index uint64) {
	for _, p := range s.portals {
		p.read = max(p.read, index)
	}

	for _, c := range s.cursors {
		if c.serial > 0 {
			c.read = max(c.read, index)
		}
	}
}

// outranksArchive reports whether an error must be reported as it is, without the output that precedes it.
func outranksArchive(e *sqlstate.Error) bool {
	return sqlstate.OutcomeOf(e) == sqlstate.Unknown || e.Severity == sqlstate.SeverityFatal ||
		e.Code == sqlstate.CannotConnectNow
}

// commitsNext reports whether the next message has arrived, and is a Sync that commits changes. Waiting before that
// commit would keep the transaction's row locks for a round trip to the archive.
func (s *Session) commitsNext() bool {
	return s.tx.state == txStarted && s.tx.overlay != nil &&
		bytes.HasPrefix(s.conn.Ahead(), []byte("S\x00\x00\x00\x04"))
}

// results is the destination of every message that depends on what a statement has read.
type results struct{ s *Session }

// Send sends or buffers a message. After a failed wait, which archiveError reports, it discards the message.
func (r results) Send(msg pgproto3.BackendMessage) {
	if h := r.s.pending; h == nil || (!h.add(msg) && r.s.releaseOutput() == nil) {
		r.s.conn.Send(msg)
	}
}

// add appends a message if there is room, and reports whether it did.
func (h *unarchivedOutput) add(msg pgproto3.BackendMessage) bool {
	size := len(h.messages)
	switch m := msg.(type) {
	case *pgproto3.CopyData:
		size += len(m.Data)
	case *pgproto3.DataRow:
		for _, v := range m.Values {
			size += len(v)
		}
	}

	if size > maxPending {
		return false
	}

	messages, err := msg.Encode(h.messages)
	if err == nil {
		h.messages = messages
	}

	return err == nil
}

// copyConn is the connection as COPY uses it.
type copyConn struct {
	Conn
	results results
}

func (c copyConn) Send(msg pgproto3.BackendMessage) {
	if _, prompt := msg.(*pgproto3.CopyInResponse); prompt {
		c.Conn.Send(msg) // The statement cannot continue until the client has received it.
	} else {
		c.results.Send(msg)
	}
}
