package session

import (
	"bytes"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/query"
)

// A statement or pipeline that uses many sequences would wait for one commit per sequence that has no reserved values.
// The session therefore announces the sequences in advance, and the leader reserves values for all of them in one log
// entry. An announcement allocates no value and cannot fail, so it does not affect the results of any statement.

// expecter is implemented by a Sequence that benefits from announcements.
type expecter interface {
	// Expect announces that the session is about to call NextBlock. It never blocks.
	Expect()
}

// maxLookAhead is the maximum number of statements of a pipeline or a script that are announced at once.
const maxLookAhead = 1024

// expect announces a nextval call, unless the call would fail or would not need the leader.
func (s *state) expect(oid engine.OID, identity bool) {
	if engine.IsTemporary(oid) || s.readOnly() {
		return
	}
	m, err := s.entryFor(oid)
	if err != nil || m.cached || !identity && s.checkSequencePrivilege(m, acl.Usage|acl.Update) != nil {
		return
	}
	if _, own := s.privatePosition(oid); own {
		return
	}
	if h, ok := m.handle.(expecter); ok {
		h.Expect()
	}
}

// Expect implements query.Expecter.
func (e evaluator) Expect(seq engine.OID, identity bool) { e.s.expect(seq, identity) }

var _ query.Expecter = evaluator{}

// expectRow announces the calls of SELECT nextval(…), nextval(…), ….
func (s *state) expectRow(oids []engine.OID) {
	if len(oids) < query.MinExpected {
		return
	}
	for _, oid := range oids {
		s.expect(oid, false)
	}
}

// expectUnits announces the calls of a pipeline on the fast path. Consecutive statements for the same sequence need
// no announcement, because they are allocated together.
func (s *Session) expectUnits(units []fastUnit) {
	s.fast.named.announced = 0
	runs := 0
	for i := 0; i < len(units) && runs < query.MinExpected; i++ {
		if u := &units[i]; u.single == 0 {
			runs += len(u.oids)
		} else if i == 0 || u.single != units[i-1].single {
			runs++
		}
	}
	if runs < query.MinExpected {
		return
	}
	for i := range units {
		if u := &units[i]; u.single == 0 {
			for _, oid := range u.oids {
				s.expect(oid, false)
			}
		} else if i == 0 || u.single != units[i-1].single {
			s.expect(u.single, false)
		}
	}
}

// expectScript announces the calls in the leading SELECT statements of a Query message.
func (s *Session) expectScript(statements []parser.RawStmt) {
	if len(statements) < query.MinExpected || !s.isCurrent() {
		return
	}
	for i := range min(len(statements), maxLookAhead) {
		raw := &statements[i]
		if controlOf(raw.Stmt) != begins && (len(raw.Text) > maxFastMessage || !s.expectText([]byte(raw.Text))) {
			return
		}
	}
}

// minPipeline is a lower bound of the size, in bytes, of a pipeline that is worth announcing.
const minPipeline = 48

// expectPipeline announces the calls in the buffered input. It is called when a nextval statement takes the slow
// path, and stops at the first statement of another kind.
func (s *Session) expectPipeline() {
	if s.fast != nil && s.fast.named.announced > 0 {
		s.fast.named.announced--
		return
	}
	in, statements := s.conn.Ahead(), 0
	if len(in) < minPipeline {
		return
	}
	for n := lengthOf(in); n > 0 && n <= min(len(in), maxFastMessage) && statements < maxLookAhead; n = lengthOf(in) {
		if n < bindNames || !s.expectMessage(in[:n]) {
			break
		}
		if in[0] == 'B' || in[0] == 'Q' {
			statements++
		}
		in = in[n:]
	}
	if statements > 0 {
		s.fastState().named.announced = statements
	}
}

// expectMessage announces the calls in a message that has not been validated yet. It returns false if the message
// belongs to a statement of another kind.
func (s *Session) expectMessage(message []byte) bool {
	first, rest, _ := bytes.Cut(message[bindNames:], []byte{0})
	second, _, _ := bytes.Cut(rest, []byte{0})
	switch message[0] {
	case 'Q':
		return s.expectText(first)
	case 'P':
		return s.expectText(second)
	case 'B':
		p := s.prepared[string(second)]
		if p == nil || p.plan == nil { // A Parse message in the same pipeline may create the statement.
			return true
		}
		for _, call := range p.plan.Nextvals() {
			if call.Param < 0 {
				s.expect(call.Sequence, false)
			} else if from, to := nameInBind(message); from > 0 {
				s.expectNamed(message[from:to])
			}
		}
		return p.plan.Nextvals() != nil
	}
	return message[0] == 'D' || message[0] == 'E' || message[0] == 'S' || message[0] == 'H'
}

// expectText reports whether the SQL text starts with a call of nextval. If the argument is a plain name, expectText
// announces the call.
func (s *Session) expectText(sql []byte) bool {
	const call = "select nextval("
	if sql = bytes.TrimSpace(sql); len(sql) < len(call) || !bytes.EqualFold(sql[:len(call)], []byte(call)) {
		return false
	}
	if rest, ok := bytes.CutPrefix(sql[len(call):], []byte{'\''}); ok {
		name, _, _ := bytes.Cut(rest, []byte{'\''})
		s.expectNamed(name)
	}
	return true
}

func (s *Session) expectNamed(name []byte) {
	if s.tx.overlay != nil || s.tx.state == txFailed {
		return
	}
	s.fastState()
	if found := s.sequenceNamed(name); found != nil {
		s.expect(found.oid, false)
	}
}

// fastState returns the session's fast-path state, which it creates if necessary.
func (s *Session) fastState() *fastPath {
	if s.fast == nil {
		s.fast = s.newFastPath()
	}
	return s.fast
}
