package advance

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

var suggestedDelete = regexp.MustCompile("DELETE FROM .*;")

// TestRivals looks for a request named "gone", which holds the number of another document. The cases without one
// resemble it, and must pass at once.
func TestRivals(t *testing.T) {
	t.Parallel()

	// In each of these, the request ID of a document is its number.
	documents := func(key string, last int) string {
		return fmt.Sprintf("INSERT INTO t SELECT n, '%s', n FROM generate_series(1, %d) n; ", key, last)
	}
	requests := func(key string, first, last int) string {
		return fmt.Sprintf("INSERT INTO sequence_requests SELECT 's'::regclass, '%s', n, n FROM generate_series(%d, %d) n; ",
			key, first, last)
	}
	gone := func(key string, number int) string {
		return fmt.Sprintf("INSERT INTO sequence_requests VALUES ('s', '%s', 'gone', %d); ", key, number)
	}

	const (
		moved = "INSERT INTO sequence_keys VALUES ('s', 'x', 5); "
		// deleteRequests follows "Deleting old request IDs".
		deleteRequests = "COMMIT; WITH deleted AS (DELETE FROM sequence_keys RETURNING *) " +
			"INSERT INTO sequence_keys SELECT * FROM deleted; COMMIT; "
	)

	for name, c := range map[string]struct {
		seqd, shop, gaps string
		isRival          bool
	}{
		"after many deleted requests": {requests("x", 1, 1) + gone("x", 10500), documents("x", 10500), "fill", true},
		"in a later key": {requests("x", 1, 1) + requests("x", 10500, 10500) + requests("y", 1, 1) + gone("y", 2),
			documents("x", 10500) + documents("y", 2), "fill", true},
		"in an earlier key":        {gone("a", 2), documents("a", 2) + documents("x", 10500), "fill", true},
		"before the first request": {gone("x", 3) + requests("x", 4, 5), documents("x", 5), "fill", true},
		"the only request":         {gone("x", 3), documents("x", 5), "fill", true},
		"gaps are kept":            {requests("x", 1, 2) + gone("x", 3), documents("x", 5), "keep", true},

		"requests were deleted": {requests("x", 1, 5) + deleteRequests + requests("x", 6, 7),
			documents("x", 8), "fill", false},
		"after a move": {moved + requests("x", 6, 7),
			documents("x", 8) + "DELETE FROM t WHERE id = 3", "fill", false},
		"document deleted":  {moved + gone("x", 3), documents("x", 5) + "DELETE FROM t WHERE id = 3", "keep", false},
		"number of another": {moved + gone("y", 3), documents("x", 5) + documents("y", 2), "fill", false},
		"row of a counter": {moved + requests("x", 6, 7),
			documents("x", 7) + "INSERT INTO t VALUES (6, 'x', '#counter'), (7, 'x', 'counter')", "keep", false},
		"no request IDs": {requests("x", 1, 5), documents("x", 5) + "UPDATE t SET r = NULL", "keep", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ids := tooltest.InSeqd(t, gapless+c.seqd)
			shop := tooltest.InPostgres(t, storeTable+c.shop)
			args := []string{
				"advance", advanceFile(ids, shop, shop, entryIn("gapless", "SELECT k, r, id FROM t")), "--gaps", c.gaps,
			}

			if c.isRival {
				tooltest.WantLine(t, tooltest.Seqd(t, 2, append(args, "--dry-run")...), "error: s: ", `"gone"`)
				statement := suggestedDelete.FindString(tooltest.Seqd(t, 2, args...))
				if !strings.Contains(statement, ", 'gone', ") || strings.Contains(statement, "), (") {
					t.Fatalf("the remedy is %q", statement)
				}
				ids.Exec(statement)
			}

			if out := tooltest.Seqd(t, 0, args...); !c.isRival {
				wantWarning(t, out, "")
			}
		})
	}
}

// A second run of the suggested DELETE must keep the number that the document has received since.
func TestSuggestedDeleteIsRepeatable(t *testing.T) {
	t.Parallel()

	for increment, sign := range map[string]string{"1": "", "-1": "-"} {
		ids := tooltest.InSeqd(t, gapless+"ALTER SEQUENCE s MINVALUE -9 START "+sign+"1 RESTART INCREMENT "+increment)
		ids.Exec("SELECT nextval('s', 'x', 'w')")
		shop := tableWith(t, "("+sign+"1, 'x', 'p'), (NULL, 'x', 'w')")
		file := advanceFile(ids, shop, shop, entryIn("gapless", "SELECT k, r, id FROM t"))

		statement := suggestedDelete.FindString(tooltest.Seqd(t, 2, "advance", file))
		ids.Exec(statement)
		tooltest.Seqd(t, 0, "advance", file)

		assigned := ids.Number("SELECT nextval('s', 'x', 'w')")
		ids.Exec(statement)
		if again := ids.Number("SELECT nextval('s', 'x', 'w')"); again != assigned {
			t.Errorf("the document has received %d, and then %d", assigned, again)
		}
	}
}
