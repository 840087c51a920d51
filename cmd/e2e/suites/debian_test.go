package main

import "testing"

func TestBinaryRepositoriesBecomeSourceRepositories(t *testing.T) {
	for line, want := range map[string]string{
		"deb [trusted=yes] file:/deb stable main": "deb-src [trusted=yes] file:/deb stable main",
		"deb-src file:/deb stable main":           "deb-src file:/deb stable main",
		"# deb file:/deb stable main":             "# deb file:/deb stable main",
		"Types: deb\nURIs: file:/deb":             "Types: deb-src\nURIs: file:/deb",
		"Types: deb deb-src":                      "Types: deb-src",
	} {
		if got := string(asSourceRepositories([]byte(line))); got != want {
			t.Errorf("%q became %q, want %q", line, got, want)
		}
	}
}
