package artifact

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
)

// TestWheelContents checks what pip ignores, but stricter installers read.
func TestWheelContents(t *testing.T) {
	var b bytes.Buffer
	must.OK(t, WriteWheel(&b, &Wheel{
		Name:      "tool",
		Version:   "1.0",
		Platforms: []string{"a", "b"},
		When:      time.Unix(0, 0),
		Scripts:   []File{{Path: "tool", Mode: 0o755, Body: []byte("abc")}},
	}))

	z, err := zip.NewReader(bytes.NewReader(b.Bytes()), int64(b.Len()))
	must.OK(t, err)

	script := z.File[0]
	if mode := script.ExternalAttrs >> 16; mode != 0o100755 || script.Modified.Year() != 1980 {
		t.Errorf("%s has the mode %o and the time %v", script.Name, mode, script.Modified)
	}

	for _, c := range []struct{ file, want string }{
		{"WHEEL", "Tag: py3-none-a\nTag: py3-none-b\n"},
		{"RECORD", "tool-1.0.data/scripts/tool,sha256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0,3\n"},
		{"RECORD", "tool-1.0.dist-info/RECORD,,\n"},
	} {
		text, err := fs.ReadFile(z, "tool-1.0.dist-info/"+c.file)
		if err != nil || !strings.Contains(string(text), c.want) {
			t.Errorf("%s lacks %q: %v\n%s", c.file, c.want, err, text)
		}
	}
}
