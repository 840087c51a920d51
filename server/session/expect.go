package session

import (
	"seqd/engine"
	"seqd/server/session/template"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// A statement or pipeline that uses many sequences would wait for one commit per sequence that has no reserved values.
// The session therefore announces the sequences in advance, and the leader reserves values for all of them in one log
// entry. An announcement allocates no value and cannot fail, so it does not affect the results of any statement.

// maxLookAhead is the maximum number of statements of a pipeline or a script that are announced at once.
const maxLookAhead = 1024

// expect announces a nextval call.
func (s *state) expect(oid engine.OID, identity bool) { s.caller().Expect(oid, callKind(identity)) }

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

	in := s.conn.Ahead()
	statements := 0
	if len(in) < minPipeline {
		return
	}

	for statements < maxLookAhead {
		m := template.First(in)
		if m == nil || len(m) > maxFastMessage || !s.expectMessage(m) {
			break
		}
		if m.Kind() == 'B' || m.Kind() == 'Q' {
			statements++
		}
		in = in[len(m):]
	}

	if statements > 0 {
		s.fastState().named.announced = statements
	}
}

// expectMessage announces the calls in a message that has not been validated yet. It returns false if the message
// belongs to a statement of another kind.
func (s *Session) expectMessage(m template.Message) bool {
	switch m.Kind() {
	case 'D', 'E', 'S', 'H':
		return true

	case 'Q', 'P':
		return s.expectText(m.SQL())

	case 'B':
		p := s.prepared[string(m.Statement())]
		if p == nil || p.plan == nil { // A Parse message in the same pipeline may create the statement.
			return true
		}

		for _, call := range p.plan.Nextvals() {
			if call.Param < 0 {
				s.expect(call.Sequence, false)
			} else if name, ok := m.OnlyText(); ok {
				s.expectNamed(name)
			}
		}

		return p.plan.Nextvals() != nil
	}

	return false
}

// expectText reports whether the SQL text starts with a call of nextval. If the argument is a literal, expectText
// announces the call.
func (s *Session) expectText(sql []byte) bool {
	name, ok := template.NextvalCall(sql)
	if name != nil {
		s.expectNamed(name)
	}
	return ok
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
