package advance

import (
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

// TestRestoreWithAnOutdatedCopy uses a real backup, whose key is between the numbers of two databases.
func TestRestoreWithAnOutdatedCopy(t *testing.T) {
	t.Parallel()

	c := newShop(t, withKeys+"CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 10)")
	current := tableWith(t, "(15, 'x')")
	outdated := tableWith(t, "(5, 'x')")

	c.run("seqd backup backup --node " + c.node)
	c.restore("")
	out := tooltest.Seqd(t, 1, "advance", advanceFile(c.ids, outdated, outdated, counterEntry), "--resume")
	wantWarning(t, out, "outdated copy")
	wantSuspended(c.ids, "nextval('s', 'x')")

	// Follow the warning's advice.
	wantWarning(t, tooltest.Seqd(t, 0, "advance", advanceFile(c.ids, current, current, counterEntry), "--resume"), "")
	if next := c.ids.Number("SELECT nextval('s', 'x')"); next != 16 {
		t.Errorf("the key continues at %d", next)
	}
}
