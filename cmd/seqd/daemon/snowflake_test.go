package daemon

import (
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
)

// TestSnowflakeRecipe runs the statements in docs/worker-ids.md for lease holders whose clocks differ.
func TestSnowflakeRecipe(t *testing.T) {
	page := manual.Section(t, "docs/worker-ids.md", "Snowflake IDs")
	code := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(code) != 2 {
		t.Fatalf("the page has %d statements", len(code))
	}

	reserve := func(number, clock string) string {
		return strings.NewReplacer("$1", number, "$2", clock).Replace(code[1][1])
	}

	answers(t, startSQL(t).connect("postgres"), []answer{
		{code[0][1] + reserve("0", "100000"), "100000 109999"},
		{reserve("0", "95000"), "110000 119999"}, // The next holder's clock is slow.
		{reserve("0", "500000"), "500000 509999"},
		{reserve("1", "95000"), "95000 104999"},
	})
}
