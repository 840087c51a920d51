package session

import (
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/spi"
	"seqd/protocol/sqlstate"
)

// CallFunction implements query.Session.
func (e evaluator) CallFunction(c *spi.Call) (pgtypes.Value, error) {
	return pgtypes.Null(), sqlstate.Errorf(sqlstate.FeatureNotSupported, "language \"%s\" is not supported", c.Function.Language)
}
