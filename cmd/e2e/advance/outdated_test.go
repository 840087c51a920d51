package advance

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

// TestRestoreWithAnOutdatedCopy uses a real backup, whose key is between the numbers of two databases.
func TestRestoreWithAnOutdatedCopy(t *testing.T) {
	t.Parallel()

	c := newShop(t, withKeys+"CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 10)")
	current := tableWith(t, "(15, 'x')")
	outdated := tableWith(t, "(5, 'x')")
	warns := func(shop *tooltest.Database, flag string) bool {
		out := tooltest.Seqd(t, 0, "advance", advanceFile(c.ids, shop, shop, counterEntry), flag)
		return strings.Contains(out, "outdated copy")
	}

	c.run("seqd backup backup --node " + c.node)
	c.restore("")
	if !warns(outdated, "--resume") {
		t.Error("the outdated copy causes no warning")
	}

	// Follow the warning's advice.
	if warns(current, "--resume") || c.ids.Number("SELECT nextval('s', 'x')") != 16 {
		t.Error("the corrected file causes a warning, or does not advance the key")
	}
}
