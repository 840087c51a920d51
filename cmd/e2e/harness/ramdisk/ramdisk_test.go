package ramdisk

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestUse(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name, before, dir    string
		bytes, unwantedFlags uint64
		want                 string
	}{
		{name: "suitable", dir: dir, bytes: 1, want: dir},
		{name: "chosen by the user", before: "chosen", dir: dir, want: "chosen"},
		{name: "missing", dir: filepath.Join(dir, "missing")},
		{name: "too small", dir: dir, bytes: math.MaxUint64},
		{name: "unwanted mount flag", dir: dir, unwantedFlags: math.MaxUint64},
	} {
		t.Setenv("TMPDIR", c.before)
		use(c.dir, c.bytes, c.unwantedFlags)

		if got := os.Getenv("TMPDIR"); got != c.want {
			t.Errorf("%s: TMPDIR is %q, want %q", c.name, got, c.want)
		}
	}
}
