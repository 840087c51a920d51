package function

import "seqd/engine"

// withStandardBody extends a function that describes functions. For a function with a SQL-standard body, the result is
// the text from header, followed by the body and by end.
func withStandardBody(other Func, header func(Session, *engine.Function) string, end string) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		f, ok := s.Database().FunctionByOID(engine.OID(a[0].OID()))
		if !ok || f.Standard == nil {
			return other(s, c, a)
		}
		body, err := s.BodyText(f)
		if err != nil {
			return Value{}, err
		}
		return orUser(other, func(Session, *engine.Function) (string, bool) { return header(s, f) + body + end, true })(s, c, a)
	}
}

func noHeader(Session, *engine.Function) string { return "" }
