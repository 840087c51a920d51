package pginspect

import (
	"slices"
	"testing"
)

func TestPatterns(t *testing.T) {
	for _, c := range []struct {
		pattern, schema, name string
		want                  bool
	}{
		{"orders", "sales", "orders", true},
		{"orders", "sales", "orders_id_seq", false},
		{"orders", "sales", "Orders", false},
		{"sales.*", "sales", "orders", true},
		{"sales.*", "public", "sales.orders", false},
		{"*_id_*", "public", "größe_id_seq", true},
		{"grö*", "public", "größe", true},
		{"a*a", "public", "a", false},
		{"s*.*seq", "sales", "seq", true},
		{`"a.b"`, "public", "a.b", true},
		{`"a*"`, "public", "ab", false},
		{`public."say ""hi"""*`, "public", `say "hi" twice`, true},
		{`public.U&"a\000ab"`, "public", "a\nb", true},
		{"shop.public.orders", "public", "orders", false},
	} {
		if got := (Patterns{c.pattern}).Match(&Sequence{Schema: c.schema, Name: c.name}); got != c.want {
			t.Errorf("pattern %s on %q.%q: got %v, want %v", c.pattern, c.schema, c.name, got, c.want)
		}
	}

	got := Patterns{"a*", "b"}.Unmatched([]*Sequence{{Schema: "public", Name: "ab"}})
	if !slices.Equal(got, Patterns{"b"}) {
		t.Errorf("unmatched patterns: got %q, want b", got)
	}
}
