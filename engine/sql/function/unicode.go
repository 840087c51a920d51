package function

import (
	"strings"

	"seqd/engine/sql/builtin"
	"seqd/engine/sql/meter"
	"seqd/engine/sql/scalar"
)

// FindUnicode returns the implementation of a function for a database whose LC_CTYPE is not C. It returns nil if the
// function does not depend on LC_CTYPE.
func FindUnicode(fn *builtin.Function) *Implementation {
	if metered, ok := scalar.UnicodeFunctions[fn.Source]; ok {
		return &Implementation{Metered: metered, AnySize: true}
	}
	ascii := Find(fn)
	if ascii == nil || !strings.Contains(fn.Source, "regex") || len(fn.Args) < 2 {
		return nil
	}
	impl := *ascii
	if ascii.Metered != nil {
		impl.Metered = func(m *meter.Meter, a []Value) (Value, error) { return ascii.Metered(m, scalar.UnicodePattern(a)) }
	}
	if ascii.Set != nil {
		impl.Set = func(s Session, c *Call, a []Value) (Set, error) { return ascii.Set(s, c, scalar.UnicodePattern(a)) }
	}
	return &impl
}
