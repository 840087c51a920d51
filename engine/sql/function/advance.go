package function

import "seqd/engine"

func init() { register(map[string]Func{"seqd.advance": advance}) }

// advance implements seqd.advance.
func advance(s Session, _ *Call, a []Value) (Value, error) {
	return integerOr(s.Advance(engine.OID(a[0].OID()), a[1].Int()))
}
