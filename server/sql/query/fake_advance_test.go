package query

import (
	"errors"

	"seqd/engine"
)

func (f *fakeSession) Advance(engine.OID, int64) (int64, error) { return 0, errors.ErrUnsupported }

func (*fakeSession) Skip(string, engine.OID, engine.SkipCount, bool) (int64, error) {
	return 0, errors.ErrUnsupported
}

func (*fakeSession) CatalogChanges(string) (*engine.Tx, error) { return nil, errors.ErrUnsupported }

func (*fakeSession) LoadIsIntact(engine.Loader) (bool, error) { return true, nil }

func (*fakeSession) SettleLoad(engine.OID, engine.Loader) error { return nil }
