package query

import (
	"seqd/engine"
	"seqd/engine/counters"
	"seqd/server/sql/keyext"
	"seqd/server/sql/pgtypes"
)

func (*fakeSession) Sequence(oid engine.OID) (*engine.Sequence, error) {
	return &engine.Sequence{OID: oid}, nil
}

func (*fakeSession) Regclass(oid engine.OID) pgtypes.Value { return pgtypes.NewReg(uint32(oid), "") }

func (*fakeSession) NextKeyed(_ engine.OID, keys, _ []string) ([]int64, error) {
	return make([]int64, len(keys)), nil
}

func (*fakeSession) CatchUp() error                             { return nil }
func (*fakeSession) Counters(engine.OID) (*counters.Set, error) { return nil, nil }

func (*fakeSession) ResumeKeys(*engine.Sequence, uint64) (bool, bool, error) {
	return false, false, nil
}

func (*fakeSession) LoadsPgDump() bool                                             { return false }
func (*fakeSession) LockKeys(engine.OID, engine.LockModes) error                   { return nil }
func (*fakeSession) LockKeysAndSequence(engine.OID, bool) error                    { return nil }
func (*fakeSession) ClearKeyOffset(*engine.Sequence) error                         { return nil }
func (*fakeSession) KeyLoaded(keyext.Table, *engine.Sequence, string, int64) error { return nil }
func (*fakeSession) RestoringDump() bool                                           { return false }
func (*fakeSession) IsPgDump() bool                                                { return false }
func (*fakeSession) DumpProgress() *DumpProgress                                   { return nil }

func (*fakeSession) AnnouncementLoaded(*engine.Sequence, engine.DumpedKeys) bool { return false }
