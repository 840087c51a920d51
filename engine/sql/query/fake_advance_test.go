package query

import (
	"errors"

	"seqd/engine"
)

func (f *fakeSession) Advance(engine.OID, int64) (int64, error) { return 0, errors.ErrUnsupported }
