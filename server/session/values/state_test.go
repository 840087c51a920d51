package values_test

import (
	"testing"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/server/session/values"
)

func TestPrivilegesOfOtherFunctions(t *testing.T) {
	for privilege, want := range map[acl.Privileges]string{ // currval, lastval, setval, seqd.advance
		acl.Usage:  "1 1 " + denied + " " + denied,
		acl.Select: "1 1 " + denied + " " + denied,
		acl.Update: denied + " " + denied + " 5 7",
	} {
		s := newSession(t, 1)
		s.expect("1", s.next(values.Plain))
		s.grant(privilege)
		s.expect(want, s.currval(), s.lastval(), s.setval(5, true), outcome(s.caller().Advance(s, s.seq, 7)))
	}
}

func TestSetvalAndAdvance(t *testing.T) {
	for _, private := range []bool{false, true} {
		s := newSession(t, 5)
		s.grant(acl.Usage | acl.Update)
		if private {
			s.must(s.restart(s.begin(), 1))
		}

		next := func() string { return s.next(values.Plain) }
		advance := func(to int64) string { return outcome(s.caller().Advance(s, s.seq, to)) }
		s.expect("10 "+notReady+" 10", s.setval(10, false), s.currval(), next())
		s.expect("20 20 21", s.setval(20, true), s.currval(), next())
		s.expect("25 26", advance(3), next()) // The cached values 22 to 25 are discarded.
		s.expect("40 26 41", advance(40), s.currval(), next())
		s.expect("22003", s.setval(0, true))
		s.view.ReadOnly = true
		s.expect(readOnly+" "+readOnly, s.setval(1, true), advance(1))
	}
}

// TestDiscard checks what the statistics learn about discarded values of each origin.
func TestDiscard(t *testing.T) {
	for want, allocate := range map[string]func(s *session){
		"2-5 counted=true": func(s *session) { s.next(values.Plain) },
		"": func(s *session) {
			s.must(s.restart(s.begin(), 50))
			s.next(values.Plain)
		},
		"52-54 counted=false": func(s *session) {
			s.must(s.restart(s.begin(), 50))
			s.next(values.Plain)
			s.commit()
			s.expect("51", s.next(values.Plain))
		},
	} {
		s := newSession(t, 5)
		allocate(s)
		s.state.Trim()
		s.state.Discard(1)
		s.expect(want, s.node.unused...)
		s.expect(notReady+" "+notReady, s.currval(), s.lastval())
	}
}

// TestCommitDiscardsUndoneVersion checks that a commit does not revive values of a version that ROLLBACK TO has undone.
func TestCommitDiscardsUndoneVersion(t *testing.T) {
	s := newSession(t, 5)
	tx := s.begin()
	s.must(s.restart(tx, 100))
	savepoint := tx.Savepoint()
	s.must(s.restart(tx, 200))
	s.expect("200", s.next(values.Plain))
	tx.RollbackTo(savepoint)
	s.commit()
	s.expect("100", s.next(values.Plain))
}

func TestGiveBack(t *testing.T) {
	s := newSession(t, 5)
	c := s.call(values.Plain)
	c.Count = 3
	s.must(s.caller().Run(c))
	s.state.GiveBack(1, s.seq, sequence.Block{First: 2, Last: 3, Increment: 1})
	s.expect("1 1 2-3 counted=true", s.currval(), outcome(int64(s.state.Count()), nil), s.node.unused[0])
}

func TestForgetDropped(t *testing.T) {
	s := newSession(t, 1)
	for range 3 {
		s.recreate()
		s.seq = named(engine.Begin(s.node.Catalog(), s.database, nil)).OID
		s.next(values.Plain)
	}

	db, _ := s.node.Catalog().DatabaseByOID(s.database)
	s.state.ForgetDropped(1, db)
	if s.state.Len() != 1 {
		t.Errorf("the state has %d sequences, want 1", s.state.Len())
	}
}
