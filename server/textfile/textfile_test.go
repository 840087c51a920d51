package textfile

import "testing"

func TestDecode(t *testing.T) {
	for name, c := range map[string]struct{ content, want string }{
		"UTF-8":                    {"für\r\n", "für\r\n"},
		"UTF-8 with a mark":        {"\xef\xbb\xbffür", "für"},
		"UTF-16, as Notepad saves": {"\xff\xfef\x00\xfc\x00r\x00", "für"},
		"UTF-16, high byte first":  {"\xfe\xff\x00f\x00\xfc\x00r", "für"},
		"code page 1252":           {"f\xfcr \x80", "für €"},
		"nothing":                  {"", ""},
	} {
		if got := Decode([]byte(c.content)); string(got) != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
