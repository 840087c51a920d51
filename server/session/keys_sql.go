package session

import (
	"seqd/engine"
	keyset "seqd/engine/counters"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/pgtypes"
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
	if err := e.s.backend.CatchUp(e.s.interrupt); err != nil {
		return e.s.clientError(err)
	}
	return nil
}

// Counters implements keyext.Session.
func (e evaluator) Counters(seq engine.OID) (*keyset.Set, error) {
	if err := e.s.interrupted(); err != nil {
		return nil, err
	}
	set, err := e.s.backend.Counters(e.s.interrupt, engine.SequenceID{Database: e.s.database, Sequence: seq})
	if err != nil {
		return nil, e.s.clientError(err)
	}
	return set, nil
}

// ResumeKeys implements keyext.Session.
func (e evaluator) ResumeKeys(seq *engine.Sequence, skip uint64) error {
	if err := e.s.checkWritable("resume_keys()"); err != nil {
		return err
	}
	if err := e.s.changes().ResumeKeys(seq, skip); err != nil {
		return err
	}
	return e.Grow(&engine.Table{OID: seq.OID, Owner: seq.Owner}, 0)
}
