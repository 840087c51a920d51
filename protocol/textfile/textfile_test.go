package textfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"seqd/cmd/e2e/harness/must"
)

func TestDecode(t *testing.T) {
	for name, c := range map[string]struct{ content, want string }{
		"UTF-8":                    {"für\r\n", "für\r\n"},
		"UTF-8 with a mark":        {"\xef\xbb\xbffür", "für"},
		"UTF-8 with U+FFFD":        {"\ufffd", "\ufffd"},
		"UTF-16, as Notepad saves": {"\xff\xfef\x00\xfc\x00r\x00", "für"},
		"UTF-16, high byte first":  {"\xfe\xff\x00f\x00\xfc\x00r", "für"},
		"UTF-16 with surrogates":   {"\xff\xfe\x3d\xd8\x00\xde", "😀"},
		"nothing":                  {"", ""},
	} {
		if got, err := Decode([]byte(c.content)); string(got) != c.want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, c.want)
		}

		r := NewReader(iotest.OneByteReader(strings.NewReader(c.content)))
		got, err := io.ReadAll(r)
		if string(got) != c.want || err != nil || r.IsUTF16() != strings.HasPrefix(name, "UTF-16") {
			t.Errorf("%s, byte by byte: got %q, %v and UTF-16=%t, want %q", name, got, err, r.IsUTF16(), c.want)
		}
	}
}

func TestOtherEncodings(t *testing.T) {
	const notUTF8, zero, damaged = "the text is not UTF-8", "the file contains a zero byte", "the UTF-16 text has"

	for name, c := range map[string]struct{ content, want string }{
		"Latin-1":               {"a\nf\xfcr", "line 2: " + notUTF8},
		"Latin-1 after a mark":  {"\xef\xbb\xbff\xfcr", "line 1: " + notUTF8},
		"UTF-16 without a mark": {"f\x00\xfc\x00", "line 1: " + zero},
		"UTF-32":                {"\xff\xfe\x00\x00f\x00\x00\x00", "line 1: " + zero},
		"UTF-32, high byte":     {"\x00\x00\xfe\xff\x00\x00\x00f", "line 1: " + zero},
		"truncated UTF-16":      {"\xff\xfe\n\x00f", "line 2: " + damaged},
		"half of a pair":        {"\xff\xfe\x3d\xd8", "line 1: " + damaged},
	} {
		file := filepath.Join(t.TempDir(), "file")
		must.OK(t, os.WriteFile(file, []byte(c.content), 0o600))
		if _, err := ReadFile(file); err == nil || !strings.Contains(err.Error(), file+": "+c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}

		text, err := ReadShared(file)
		if kept := err == nil && strings.Contains(string(text), "f\xfcr"); kept != strings.HasSuffix(c.want, notUTF8) {
			t.Errorf("%s as a shared file: got %q and %v", name, text, err)
		}
	}
}
