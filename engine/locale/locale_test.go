package locale

import (
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for _, name := range strings.Fields(
		"C POSIX C.UTF-8 C.utf8 en_US en_US.utf8 en_US.UTF-8 en_US.UTF8 fil_PH.utf-8 sr_RS.UTF-8@latin") {
		if err := Check(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	for _, name := range []string{"", "c", "UTF-8", "english", "en-US", "en_us.UTF-8",
		"en_US.UTF-16", "de_DE.ISO-8859-1", "en_US.UTF-8 UTF-8", "C\n"} {
		if Check(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestEqual(t *testing.T) {
	groups := [][]string{
		{"", "C", "POSIX"},
		{"C.UTF-8", "C.utf8"},
		{"en_US.UTF-8", "en_US.utf8", "en_US"},
		{"sr_RS.utf8"},
		{"sr_RS.utf8@latin", "sr_RS@latin"},
	}
	for i, group := range groups {
		for j, other := range groups {
			for _, name := range group {
				if got := Equal(name, other[0]); got != (i == j) {
					t.Errorf("Equal(%q, %q) = %t", name, other[0], got)
				}
			}
		}
	}
}
