package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
	"seqd/protocol/sqlstate"
)

// nextKeyed allocates one value from each of the given keys of a sequence, or none at all. If request is not nil,
// there must be one key, and every call with that request ID returns the same value. The caller must not modify the
// keys afterward, and must not modify the result.
func (s *state) nextKeyed(oid engine.OID, keys []string, request *string) ([]int64, error) {
	if m, err := s.entryOrSuccessor(oid); err == nil {
		oid = m.oid
	}
	calls := []engine.KeyCall{{ID: engine.SequenceID{Database: s.database, Sequence: oid}, Keys: keys}}
	if request != nil {
		calls[0].Request, calls[0].Idempotent = *request, true
	}
	if len(keys) == 0 {
		return nil, s.checkKeyCall(&calls[0])
	}
	results, err := s.allocateKeys(calls, nil)
	if err != nil {
		return nil, err
	}
	return s.takeKeyed(&calls[0], results[0])
}

// checkKeyCall returns an error if the session cannot make the call.
func (s *state) checkKeyCall(call *engine.KeyCall) error {
	m, err := s.entryFor(call.ID.Sequence)
	if err != nil {
		return err
	}
	if err := s.checkSequencePrivilege(m, acl.Usage|acl.Update); err != nil {
		return err
	}
	seq, err := s.sequenceByOID(m.oid)
	if err != nil {
		return err
	}
	if err := engine.CheckKeyed(seq); err != nil {
		return err
	}
	if err := s.checkWritable("nextval()"); err != nil {
		return err
	}
	if _, own := s.privatePosition(m.oid); own {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"cannot use the keys of sequence \"%s\", because this transaction has created or altered the sequence", seq.Name).
			WithHint("Commit the transaction first.")
	}
	if err := call.Check(); err != nil {
		return err
	}
	if call.Idempotent && call.Request == "" { // KeyCall.Check must accept it, because older log entries can contain it.
		return sqlstate.New(sqlstate.InvalidParameterValue, "request ID must not be empty").
			WithHint("Pass a different request ID for each value that you need, or omit the argument.")
	}
	for _, key := range call.Keys {
		if err := keyext.CheckNotReserved(key); err != nil {
			return err
		}
	}
	return s.checkKeysUsable(seq)
}

// allocateKeys executes one or more calls from the start of the list in one command, and returns their results. The
// caller must pass each result to takeKeyed, and stop at the first error. If p is not nil, allocateKeys only
// starts the command and returns errParked.
func (s *state) allocateKeys(calls []engine.KeyCall, p *parking) ([]engine.KeyResult, error) {
	if err := s.requireCurrent(); err != nil {
		return nil, err
	}
	if err := s.checkKeyCall(&calls[0]); err != nil {
		return nil, err
	}
	n := 1
	for ; n < len(calls) && s.checkKeyCall(&calls[n]) == nil; n++ {
		calls[n].Chained = true
	}
	calls = calls[:n]
	calls[0].Chained = false                                                        // The previous call of the command belongs to another session.
	charged, rate := uint64(len(calls[0].Keys)), s.cachedSettings().valuesPerSecond // A quota disables the fast path, so there is one call.
	if rate != 0 {
		if err := s.chargeQuota(charged, rate); err != nil {
			return nil, err
		}
	}
	s.yieldCPU()
	if p != nil {
		return nil, s.startKeys(calls, p)
	}
	var results []engine.KeyResult
	err := s.committing(func() (err error) {
		results, err = s.backend.Allocate(s.interrupt, uint64(s.pid), calls)
		return err
	})
	if rate != 0 && (err != nil || results[0].Err != nil) {
		s.session.adjustQuota(charged, 0)
	}
	return results, s.keysError(err, len(calls))
}

// startKeys starts the calls and returns errParked, unless it fails. The commit lasts until resumeKeys returns.
func (s *state) startKeys(calls []engine.KeyCall, p *parking) (err error) {
	if cause := s.interrupt.beginCommit(); cause != nil {
		return cause
	}
	if p.keys, err = s.backend.StartAllocate(s.interrupt, uint64(s.pid), calls, p.wakeForStart()); err != nil {
		s.interrupt.endCommit()
		return s.keysError(err, len(calls))
	}
	p.calls = len(calls)
	return errParked
}

// resumeKeys returns the results of allocateKeys after errParked.
func (s *state) resumeKeys(p *parking) ([]engine.KeyResult, error) {
	defer s.interrupt.endCommit()
	results, err := p.keys.Wait(s.interrupt)
	p.keys = nil
	return results, s.keysError(err, p.calls)
}

// keysError converts the error of a command with the given number of calls for the client. The error may be nil.
func (s *state) keysError(err error, calls int) error {
	if err == nil {
		return nil
	}
	e := *s.clientError(err) // The sessions of a batch share the error.
	if calls > 1 && sqlstate.OutcomeOf(err) == sqlstate.Unknown {
		// An ordinary error would tell the client that the rest of its pipeline has not run yet.
		e.Severity = sqlstate.SeverityFatal
	}
	return &e
}

// takeKeyed returns the values of a call, and records them for currval, lastval and the statistics.
func (s *state) takeKeyed(call *engine.KeyCall, r engine.KeyResult) ([]int64, error) {
	m := s.sequences[call.ID.Sequence]
	if r.Err == nil {
		if m != nil {
			m.last, m.defined, s.lastUsed = r.Values[len(r.Values)-1], true, m
		}
		s.counters.values += uint64(len(r.Values))
		return r.Values, nil
	}
	e := *r.Err // The state machine keeps the original for retries.
	if m == nil {
		return nil, &e
	}
	next, err := s.recreatedSequence(m, &e)
	switch {
	case err != nil:
		return nil, err
	case call.Idempotent:
		return s.nextKeyed(next, call.Keys, &call.Request)
	}
	return s.nextKeyed(next, call.Keys, nil)
}
