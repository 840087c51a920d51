package seqdserver

import (
	"slices"
	"testing"
)

func TestBugDetector(t *testing.T) {
	panics := func(output string) (panicked bool) {
		defer func() { panicked = recover() != nil }()

		var d bugDetector
		for chunk := range slices.Chunk([]byte(output), 5) {
			_, _ = d.Write(chunk)
		}
		return false
	}

	for line, want := range map[string]bool{
		`level=ERROR msg="BUG: x"`:           true,
		`{"level":"ERROR","msg":"BUG: x"}`:   true,
		`level=INFO msg=notice text="BUG: "`: false,
	} {
		if got := panics("first\n" + line + "\n"); got != want {
			t.Errorf("%s: panicked is %v, want %v", line, got, want)
		}
	}
}
