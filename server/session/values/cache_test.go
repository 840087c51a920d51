package values_test

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session/values"
)

// TestCachedValuesFollowTheirSource changes a sequence with CACHE 5 in a transaction, without discarding the session
// cache as a statement would. Before the change, the session has returned 1 and cached the values up to 5.
func TestCachedValuesFollowTheirSource(t *testing.T) {
	alter := func(s *session, tx *engine.Tx) {
		_, pos, err := s.caller().Lock(named(tx), "s", engine.ShareRowExclusive)
		s.must(err)
		s.must(tx.AlterSequence(named(tx), engine.Definition{Params: named(tx).Params, State: pos.State}, pos))
	}

	setOptions := func(s *session, tx *engine.Tx) { s.must(tx.SetOptions(named(tx), engine.Position{})) }
	for name, test := range map[string]struct {
		change func(*session, *engine.Tx)
		want   string // The next value in the transaction, and the one after the commit.
		direct int    // Number of requests that bypass the node cache.
	}{
		"privileges": {func(s *session, tx *engine.Tx) { s.must(tx.Put(named(tx))) }, "2 3", 0},
		"options":    {setOptions, "6 11", 1},
		"options twice": {func(s *session, tx *engine.Tx) {
			setOptions(s, tx)
			s.next(values.Plain)
			setOptions(s, tx)
		}, "11 16", 2},
		"ALTER": {alter, "6 7", 0},
		"ALTER and options": {func(s *session, tx *engine.Tx) {
			alter(s, tx)
			s.next(values.Plain)
			setOptions(s, tx)
		}, "11 12", 0},
		"private position set": {func(s *session, tx *engine.Tx) {
			alter(s, tx)
			s.next(values.Plain)
			s.Private(s.seq).Set(sequence.State{LastValue: 100})
		}, "100 101", 0},
		"private position skipped": {func(s *session, tx *engine.Tx) {
			alter(s, tx)
			s.next(values.Plain)
			s.Private(s.seq).Skip(sequence.State{LastValue: 99, IsCalled: true})
		}, "100 101", 0},
		"rolled back, with a first temporary object": {func(s *session, tx *engine.Tx) {
			alter(s, tx)
			engine.NewTemp(s.database, 1).Make(tx)
			savepoint := tx.Savepoint()
			s.must(s.restart(tx, 100))
			s.next(values.Plain)
			tx.RollbackTo(savepoint)
		}, "6 7", 0},
		"rolled back to the start": {func(s *session, tx *engine.Tx) {
			s.must(s.restart(tx, 100))
			s.next(values.Plain)
			alter(s, s.begin())
		}, "6 7", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSession(t, 5)
			s.next(values.Plain)
			test.change(s, s.begin())
			inside := s.next(values.Plain)
			s.commit()
			s.expect(test.want, inside, s.next(values.Plain))

			if s.node.direct != test.direct {
				t.Errorf("%d requests bypassed the node cache, want %d", s.node.direct, test.direct)
			}
		})
	}
}

// TestNewSecretAppliesAtOnce checks that a transaction never returns a value of the secret that it has replaced.
func TestNewSecretAppliesAtOnce(t *testing.T) {
	s := newSession(t, 1)
	s.change(func(tx *engine.Tx) error { return s.shuffle(tx, 1) })
	tx := s.begin()
	next := *named(tx)
	next.Options = &engine.LabelOptions{
		Values: engine.ShuffledValues,
		Secret: [16]byte{2}}
	pos, _ := s.Lock(s.seq, engine.ShareUpdateExclusive)
	s.must(tx.SetOptions(&next, pos))

	if at := position(t, 2, s.next(values.Plain)); at != 1 {
		t.Errorf("the first value has the position %d under the new secret", at)
	}
}

// TestLockRejectsOutdatedDefinition checks that a transaction whose catalog hides a concurrent ALTER SEQUENCE cannot
// combine its definition with the new position.
func TestLockRejectsOutdatedDefinition(t *testing.T) {
	s := newSession(t, 1)
	tx := s.begin()
	s.must(tx.Put(named(tx)))

	s.change(func(other *engine.Tx) error {
		d := engine.Definition{Params: named(other).Params, State: sequence.State{LastValue: 100}, Restarted: true}
		d.Params.Increment = -1
		return other.AlterSequence(named(other), d, engine.Position{})
	})

	tx.Refresh(s.node.Catalog())
	_, _, err := s.caller().Lock(named(tx), "s", engine.ShareRowExclusive)
	s.expect("40001", outcome(0, err))
}
