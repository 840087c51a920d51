package hba

import (
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// TestIsGenerated checks the files that earlier releases wrote, as tools save them and as operators edit them.
func TestIsGenerated(t *testing.T) {
	for _, release := range []string{"0.1.0", "0.3.0", "1.1.0"} {
		content, err := os.ReadFile("testdata/generated/" + release + ".conf")
		must.OK(t, err)

		text := string(content)
		for variant, want := range map[string]bool{
			text:                    true,
			strings.TrimSpace(text): true,
			"\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"): true,
			text + "# Checked.\n":                             false,
			strings.Replace(text, "/32", "/8", 1):             false,
			strings.Replace(text, "host ", "#host ", 1):       false,
			"": false,
		} {
			parsed := ParseRules("f", func(string) ([]byte, error) { return []byte(variant), nil }, true)
			if got := IsGenerated([]byte(variant)); got != want || parsed.Generated != want {
				t.Errorf("got %v and %v, want %v, for:\n%s", got, parsed.Generated, want, variant)
			}
		}
	}
}
