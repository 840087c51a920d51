package manual

import (
	"reflect"
	"testing"
)

func TestShownOutputIsCompared(t *testing.T) {
	for shown, want := range map[string]bool{
		"n\n---\n12\n(1 row)": true,
		"n\n--\n…\n(1 row)":   true,
		"n\n---\n1\n(1 row)":  false,
		"12":                  false,
	} {
		if got := Matches(shown, "  n  \n-----\n  12\n(1 row)\n\n"); got != want {
			t.Errorf("Matches(%q) = %v", shown, got)
		}
	}
}

func TestOnlyWordingIsChecked(t *testing.T) {
	const output = "degraded: node \"node-wwso3r3ah63h\" at 127.0.0.1:22103 is down\n"
	for shown, want := range map[string]bool{
		"": true,
		"degraded: node \"node-6rdumyblbkq6\"\nat 192.0.2.3:5533 is down": true,
		"degraded: …": true,
		"degraded:":   false,
		"healthy: …":  false,
		"… is up":     false,
	} {
		if err := CheckOutput("seqd health", shown, output); (err == nil) != want {
			t.Errorf("CheckOutput(%q) = %v", shown, err)
		}
	}
}

func TestBlocksSeparateCommandsFromOutput(t *testing.T) {
	got := Blocks("Run:\n\n    # On db1:\n    $ a\n    $ b\n    one\n    two\n\n    c\n    d\n\n```yaml\n    e\n```\n")
	want := []Block{
		{Where: "db1", Commands: []string{"a", "b"}, Shown: []string{"", "one\ntwo\n"}},
		{Commands: []string{"c", "d"}, Shown: []string{"", ""}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
