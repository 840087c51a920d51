package partial

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// used is a session whose sequence has returned a value.
type used struct{ *session }

func (used) Replicated(engine.SequenceID) (engine.Position, bool) {
	return engine.Position{State: sequence.State{LastValue: 1, IsCalled: true}}, true
}

func TestProgressChangesMarker(t *testing.T) {
	type state = engine.Unpositioned
	me := engine.Loader{PID: 1, Start: 1}
	mine, others := state{Loader: me}, state{Loader: engine.Loader{PID: 1, Start: 2}}
	failed, interrupted := state{Suspended: true}, state{Loader: me, Suspended: true}
	created := map[engine.OID]bool{sequenceS: true}
	const stranger = engine.FirstNormalObjectID + 100

	for name, c := range map[string]struct {
		from     state
		progress Progress
		used     bool
		want     state
	}{
		"takes over":            {state{}, Progress{Stage: Begun}, false, mine},
		"in service":            {state{}, Progress{Stage: Begun}, true, state{}},
		"of another owner":      {state{}, Progress{Stage: Begun, Role: stranger}, false, state{}},
		"of a running load":     {others, Progress{Stage: Begun}, false, others},
		"finishes":              {mine, Progress{Stage: Finished}, false, state{}},
		"was taken for gone":    {interrupted, Progress{Stage: Finished}, false, state{}},
		"another one failed":    {failed, Progress{Stage: Finished}, false, failed},
		"is interrupted":        {mine, Progress{Stage: Interrupted}, false, interrupted},
		"interrupted, but used": {mine, Progress{Stage: Interrupted}, true, state{}},
		"another is running":    {others, Progress{Stage: Interrupted}, false, others},
		"fails":                 {mine, Progress{Stage: Failed, Created: created}, false, failed},
		"fails, but used":       {mine, Progress{Stage: Failed, Created: created}, true, state{}},
		"a separate one fails":  {mine, Progress{Stage: Failed}, false, state{}},
		"another job fails":     {others, Progress{Stage: Failed, Continues: true}, false, failed},
	} {
		s, tracker := newSession(t)
		check(t, s.tx.SetUnpositioned(sequenceS, c.from))
		_, err := s.Commit(t.Context(), 1, s.tx.Commit())
		check(t, err)

		c.progress.Loader = me
		if c.progress.Role == 0 {
			c.progress.Role = engine.BootstrapSuperuser
		}
		tracker.Reached(c.progress)

		var b Backend = s
		if c.used {
			b = used{s}
		}
		s.notes.Store(b, engine.PostgresDatabase, 1)

		db, _ := s.Catalog().DatabaseByOID(engine.PostgresDatabase)
		if got, marked := db.Unpositioned(sequenceS); got != c.want || !marked {
			t.Errorf("%s: got %+v, %t, want %+v", name, got, marked, c.want)
		}
	}
}

func TestRowSecuritySurvivesFailedCommit(t *testing.T) {
	s, tracker := newSession(t)
	tracker.RowSecurityRejected(tableA, engine.RowSecurityEnabled)
	noQuorum := sqlstate.New(sqlstate.ConnectionFailure, "no quorum")
	s.commitErrs = []error{noQuorum, noQuorum, noQuorum}

	for _, want := range []bool{false, true} {
		if s.end(); s.Database().IsClosed(tableA) != want {
			t.Errorf("closed: %t, want %t", !want, want)
		}
	}
}
