package session

import "testing"

func TestCorruptCopyEndMarker(t *testing.T) {
	for _, c := range []struct {
		messages []string
		hidden   bool
	}{
		{[]string{"1\ta\n2\tb\n"}, false},
		{[]string{"1\n\\.\n"}, false},
		{[]string{"1\r\n\\.\r\n"}, false},
		{[]string{"1\n\\\\.x\n2 \\. \n"}, false},
		{[]string{"1\n\\. \nSELECT 1;\n"}, true},
		{[]string{"1\n", "\\", ".", " \n"}, true},
		{[]string{"1\n\\.\n", "\\.\t"}, true},
	} {
		var r skippedRows
		hidden := false
		for _, m := range c.messages {
			hidden = r.hasCorruptEndMarker([]byte(m)) || hidden
		}
		if hidden != c.hidden {
			t.Errorf("%q: %v", c.messages, hidden)
		}
	}
}
