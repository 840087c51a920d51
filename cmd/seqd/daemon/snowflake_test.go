package daemon

import (
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
)

// TestSnowflakeRecipe runs the statements in docs/worker-ids.md for lease holders whose clocks differ.
func TestSnowflakeRecipe(t *testing.T) {
	page := manual.Section(t, "docs/worker-ids.md", "Snowflake IDs") + manual.Section(t, "docs/worker-ids.md", "Restore and recovery")
	code := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(code) != 3 {
		t.Fatalf("the page has %d statements", len(code))
	}
	reserve := func(number, clock string) string {
		return strings.NewReplacer("$1", number, "$2", clock).Replace(code[1][1])
	}
	afterRestore := strings.ReplaceAll(code[2][1], "$1", "900000")
	answers(t, startSQL(t).connect("postgres"), []answer{
		{code[0][1] + reserve("0", "100000"), "100000 109999"},
		{reserve("0", "95000"), "110000 119999"}, // The next holder's clock is slow.
		{reserve("0", "500000"), "500000 509999"},
		{reserve("1", "95000"), "95000 104999"},
		{afterRestore + reserve("0", "600000"), "900000 909999"},
		{reserve("7", "600000"), "900000 909999"},
	})
}
