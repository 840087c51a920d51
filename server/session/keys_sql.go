package session

import (
	"seqd/engine"
	keyset "seqd/engine/counters"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/pgtypes"
	"seqd/server/session/pinned"
)

// Sequence implements keyext.Session.
func (e evaluator) Sequence(oid engine.OID) (*engine.Sequence, error) { return e.s.sequenceByOID(oid) }

// Regclass implements keyext.Session.
func (e evaluator) Regclass(oid engine.OID) pgtypes.Value {
	return namespace.RegValue(e, pgtypes.Regclass, uint32(oid))
}

// NextKeyed implements keyext.Session.
func (e evaluator) NextKeyed(seq engine.OID, keys []string, request *string) ([]int64, error) {
	return e.s.nextKeyed(seq, keys, request)
}

// CatchUp implements keyext.Session.
func (e evaluator) CatchUp() error {
	e.s.yieldCPU()
	if err := e.s.backend.CatchUpKeys(e.s.interrupt); err != nil {
		return e.s.clientError(err)
	}
	return nil
}

// Counters implements keyext.Session.
func (e evaluator) Counters(seq engine.OID) (*keyset.Set, error) {
	if err := e.s.interrupted(); err != nil {
		return nil, err
	}
	id := engine.SequenceID{Database: e.s.database, Sequence: seq}
	set, err := e.s.backend.Counters(e.s.interrupt, id)
	if err != nil {
		return nil, e.s.clientError(err)
	}
	if pinned.WorthwhileKeys(set) {
		e.s.directory.pins.AddKeys(e.s.pins(), id, set)
	}
	return set, nil
}

// ResumeKeys implements keyext.Session.
func (e evaluator) ResumeKeys(seq *engine.Sequence, skip uint64) (bool, error) {
	if err := e.s.checkWritable("resume_keys()"); err != nil || e.s.changes().ResumesKeys(seq.OID) {
		return false, err
	}
	if err := e.LockKeys(seq.OID, keyext.ResumeLock); err != nil {
		return false, err
	}
	if set, err := e.Counters(seq.OID); err != nil || !set.Suspended() {
		return false, err
	}
	if err := e.s.changes().ResumeKeys(seq, skip); err != nil {
		return false, err
	}
	return true, e.Grow(&engine.Table{OID: seq.OID, Owner: seq.Owner}, 0)
}

// LockKeys implements keyext.Session. It takes a table lock with the sequence's OID, which does not block nextval.
func (e evaluator) LockKeys(seq engine.OID, mode engine.LockModes) error {
	_, err := e.s.takeLock(engine.TableKey(e.s.database, seq), mode, false)
	return err
}
