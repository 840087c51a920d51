package query

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// CallFunction implements Session. The fake catalog has no user-defined functions; the scenarios test their calls.
func (f *fakeSession) CallFunction(*spi.Call) (pgtypes.Value, error) {
	panic("unexpected call of a user-defined function")
}

// RunAsOwner implements Session. The fake has a single role.
func (f *fakeSession) RunAsOwner(engine.OID, OwnerMode) (func(), error) { return func() {}, nil }

// Shuffled implements Session. The fake has only plain sequences.
func (f *fakeSession) Shuffled() (uint64, engine.OID) { return 0, engine.InvalidOID }

// Tolerate implements Session.
func (f *fakeSession) Tolerate(err *sqlstate.Error) error { return err }

// UseLabel implements Session.
func (f *fakeSession) UseLabel(*engine.Type, *engine.Label) error { return nil }

// WarnAndLog implements Session.
func (f *fakeSession) WarnAndLog(_ engine.OID, warning *sqlstate.Error) { f.Notice(warning) }
