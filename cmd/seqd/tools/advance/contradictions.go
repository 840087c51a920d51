package advance

import (
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// contradictions holds the requests in seqd that contradict stored documents. A recovered node can have logged a
// request that its cluster never committed, and a reverted one can have repeated numbers that the application then
// rejected.
type contradictions struct {
	first    error
	requests []pgsql.Text // The key, the ID and the number of up to maxContradictions requests, as rows.
	freed    []string     // The numbers that the deletion of those requests frees.
}

// maxContradictions limits the length of the statement that deletes them.
const maxContradictions = 1000

// contradict lets the comparison continue, so that one statement can delete all such requests. That statement matches
// their numbers too, so that a second run of it cannot delete a document's next assignment.
func (c *comparison) contradict(key, request string, number int64, format string, args ...any) {
	x := &c.contradictions
	if x.first == nil {
		x.first = fmt.Errorf("key %s: %s", quoteKey(key), fmt.Sprintf(format, args...))
	}

	row := pgsql.Format("(%s, %s, %d)", pgsql.Literal(key), pgsql.Literal(request), number)
	if len(x.requests) < maxContradictions && !slices.Contains(x.requests, row) {
		x.requests = append(x.requests, row)
	}
}

// contradictByNumber records that a document has stored another number than seqd has allocated to it. Without the
// request, the allocated number is a gap, unless another document has it.
func (c *comparison) contradictByNumber(r record, allocated int64) {
	x := &c.contradictions
	listed := len(x.requests)
	c.contradict(r.Key, r.Request, allocated, "document %s has the number %d, but seqd gave it %d",
		quoteKey(r.Request), r.Number, allocated)

	if len(x.requests) > listed {
		x.freed = append(x.freed, describeNumber(record{Key: r.Key, Number: allocated}))
	}
}

// contradictByRival records that seqd has given the number of a document to another request.
func (c *comparison) contradictByRival(r record, rival string) {
	c.contradict(r.Key, rival, r.Number,
		"document %s has the number %d, but seqd has assigned that number to %s. If an earlier run omitted a table, that is the cause",
		quoteKey(r.Request), r.Number, quoteKey(rival))
}

// err returns nil if there is no contradiction.
func (x *contradictions) err(table, sequence pgsql.Text) error {
	if x.first == nil {
		return nil
	}

	var gaps string
	if x.freed != nil {
		gaps = fmt.Sprintf(`The deletion frees %s, and can leave gaps. To fill them, follow "A late writer" in docs/gapless.md. `,
			strings.Join(x.freed, ", "))
	}

	return refuse("%v. Before you delete anything, check that the queries return each request ID exactly as the application passes it. %s"+
		"If the stored numbers are right, as after a recovery, delete the requests that contradict them in seqd, and run the command again: "+
		"DELETE FROM %s WHERE sequence = %s AND (key, request, value) IN (VALUES %s);",
		x.first, gaps, table, sequence, pgsql.Join(x.requests, ", "))
}

// hasPlaceholders reports whether the queries seem to return other request IDs than the application passes: seqd holds
// requests for several stored numbers, but knows no document. The requests are then probably right.
func (c *comparison) hasPlaceholders() bool { return len(c.firstRivals) > 1 && !c.anyKnown }

// checkPlaceholders warns about placeholders if the run loads no request IDs, and otherwise returns a refusal.
func (c *comparison) checkPlaceholders() error {
	example := c.firstRivals[0]
	problem := fmt.Sprintf("seqd has requests for stored numbers, such as %s for %s, but none is the ID of a document. "+
		"Make the queries return each request ID exactly as the application passes it",
		quoteKey(example.Request), describeNumber(example))

	const otherwise = "If they already do, a retry of those requests would receive a duplicate. " +
		`See "Other request IDs" in docs/gapless.md`
	if c.gaps != KeepGaps {
		return refuse("%s, or pass --gaps keep, which loads no request IDs and fills no gaps. %s", problem, otherwise)
	}

	c.doubts = append(c.doubts, problem+". "+otherwise)
	return nil
}
