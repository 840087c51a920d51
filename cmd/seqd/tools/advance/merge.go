package advance

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// The application's databases sort their rows, and this file merges the results. The command therefore sees each key
// once, and needs memory only for one batch.

// batchSize is the number of records that one statement looks up or loads in seqd.
const batchSize = 10000

// record is a number with its key. The fields are exported for the spool.
type record struct {
	Key      string // the key's columns, separated by NUL bytes
	Request  string // "" except in a gapless series
	Number   int64
	Numbered bool // false for a document that waits for its number
}

// keyedQueries describes how to read the records of some queries.
type keyedQueries struct {
	queries    []query
	params     sequence.Params
	keyColumns int
	requests   bool // whether the queries have a column for the request ID
	documents  bool // whether to return every row, instead of each key's furthest number
	byRequest  bool // whether to sort the documents of a key by request ID, instead of by number
}

// sql returns one query that combines those of k, which are all for one database. Its order is that of compare.
func (k keyedQueries) sql(d *dialect) pgsql.Text {
	all := k.union(d)
	order := pgsql.Text("ASC")
	if k.params.Increment < 0 {
		order = "DESC"
	}

	// A document without a key cannot have been given a number.
	documents := pgsql.Format("SELECT k, r, v FROM %s WHERE k IS NOT NULL OR v IS NOT NULL ORDER BY 1, ", all)
	if k.byRequest {
		return documents + "2"
	}
	if k.documents {
		return documents + pgsql.Format(d.nullsFirst, order) + ", 2"
	}

	group := pgsql.Text("k")
	if isInterleaved(k.params) { // Keep the furthest number of each generator.
		group = pgsql.Format("k, v %% (%d)", k.params.Increment)
	}

	return pgsql.Format("%s k, %s, %s(v) FROM %s WHERE v IS NOT NULL GROUP BY %s ORDER BY 1, 3 %s",
		d.selectGroups, d.noBytes, d.furthest(k.params.Increment), all, group, order)
}

// union returns a FROM item with the rows of all queries. Its columns are the key k, the request ID r and the number v.
func (k keyedQueries) union(d *dialect) pgsql.Text {
	key := d.noBytes
	if k.keyColumns > 0 {
		var parts []pgsql.Text
		for _, name := range keyNames(k.keyColumns) {
			parts = append(parts, pgsql.Format(d.bytes, name))
		}
		key = d.joinBytes(parts)
	}

	request := d.noBytes
	if k.documents {
		request = pgsql.Format(d.bytes, pgsql.Text("r"))
	}

	var branches []pgsql.Text
	for _, q := range k.queries {
		branches = append(branches, pgsql.Format("SELECT %s AS k, %s AS r, %s AS v FROM %s",
			key, request, pgsql.Format(d.bigint, pgsql.Text("v")), k.from(d, q)))
	}

	return "(" + pgsql.Join(branches, " UNION ALL ") + ") u"
}

// keyNames returns k0, k1 and so on.
func keyNames(count int) (names []pgsql.Text) {
	for i := range count {
		names = append(names, pgsql.Format("k%d", i))
	}
	return names
}

// from returns a query as a FROM item. Its columns are k0, k1 and so on, r if it has request IDs, and v.
func (k keyedQueries) from(d *dialect, q query) pgsql.Text {
	names := keyNames(k.keyColumns)
	if k.requests {
		names = append(names, "r")
	}

	return pgsql.Format(d.subquery, q.sql, pgsql.Join(append(names, "v"), ", "))
}

// numbersOf returns queries for the numbers of one key of a sequence.
func (r *run) numbersOf(k keyedQueries, key string) []query {
	hexKey := pgsql.Literal(hex.EncodeToString([]byte(key)))

	queries := slices.Clone(k.queries)
	for i, q := range queries {
		d := r.dialect(q)
		queries[i].sql = pgsql.Format("SELECT v FROM %s WHERE %s = %s",
			k.from(d, q), pgsql.Format(d.bytes, pgsql.Text("k0")), pgsql.Format(d.fromHex, hexKey))
	}
	return queries
}

// compare orders records by key. Within a key, the waiting documents come first, and then the numbers in the order of
// the sequence.
func (k keyedQueries) compare(a, b record) int {
	numbers := cmp.Compare(a.Number, b.Number)
	switch {
	case k.byRequest:
		numbers = 0
	case a.Numbered && !b.Numbered:
		numbers = 1
	case !a.Numbered && b.Numbered:
		numbers = -1
	case k.params.Increment < 0:
		numbers = -numbers
	}

	return cmp.Or(strings.Compare(a.Key, b.Key), numbers, strings.Compare(a.Request, b.Request))
}

// cursor is the unread part of one database's records.
type cursor struct {
	query query // the first of the database's queries
	rows  rows
	row   resultRow // the source of head
	head  record
	done  bool
}

// next reads the next record into c.head, or sets c.done.
func (c *cursor) next() error {
	found, err := c.rows.next(&c.row)
	c.done = !found
	switch {
	case err != nil:
		return c.query.wrap(err)
	case c.done:
		return nil
	case c.row.key == nil:
		nullKey := errors.New("a row has a number, but its key is NULL. Exclude such rows with WHERE")
		return refuse("%v", c.query.wrap(nullKey))
	}

	c.head = record{string(c.row.key), string(c.row.request), c.row.number, c.row.hasNumber}
	return nil
}

// perDatabase divides the queries by their database.
func (k keyedQueries) perDatabase() (parts []keyedQueries) {
	byDatabase := map[string][]query{}
	for _, q := range k.queries {
		byDatabase[q.database] = append(byDatabase[q.database], q)
	}

	for _, database := range slices.Sorted(maps.Keys(byDatabase)) {
		k.queries = byDatabase[database]
		parts = append(parts, k)
	}

	return parts
}

// checkKeys returns a refusal if comparing the keys as bytes would split one of them.
func (e *evidence) checkKeys(ctx context.Context, k keyedQueries) error {
	r := e.run
	parts := k.perDatabase()

	var readErr error // It names its query already.
	all := sync.OnceValues(func() (*changes, error) {
		records := &changes{spool: &r.spool}
		if len(parts) > 1 {
			readErr = r.eachBatch(ctx, k, func(batch []record) error {
				records.pending = batch
				return records.flush()
			})
		}
		return records, readErr
	})

	for _, part := range parts {
		q := part.queries[0]
		s, err := r.source(ctx, q.database)
		if err != nil {
			return err
		}
		if err := s.checkKeys(ctx, e, part, all); err != nil {
			return cmp.Or(readErr, q.wrap(err))
		}
	}

	return nil
}

// eachBatch calls visit with all records of the queries, in order. The slice is valid only during the call. Every
// database has taken its snapshot before the first call.
func (r *run) eachBatch(ctx context.Context, k keyedQueries, visit func([]record) error) error {
	var cursors []*cursor
	for _, part := range k.perDatabase() {
		q := part.queries[0]
		s, err := r.source(ctx, q.database)
		if err != nil {
			return err
		}

		result, err := s.stream(ctx, part.sql(r.dialect(q)))
		if err != nil {
			return q.wrap(err)
		}
		defer result.close()

		cursors = append(cursors, &cursor{query: q, rows: result})
	}

	return k.merge(cursors, visit)
}

// merge calls visit with the records of all cursors, in order. It reads from every cursor before the first call.
func (k keyedQueries) merge(cursors []*cursor, visit func([]record) error) error {
	for _, c := range cursors {
		if err := c.next(); err != nil {
			return err
		}
	}

	var batch []record
	for {
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return c.done })
		isLastBatch := len(cursors) == 0 && len(batch) > 0
		if len(batch) == batchSize || isLastBatch {
			if err := visit(batch); err != nil {
				return err
			}
			batch = batch[:0]
		}

		if len(cursors) == 0 {
			return nil
		}

		first := slices.MinFunc(cursors, func(a, b *cursor) int { return k.compare(a.head, b.head) })
		batch = append(batch, first.head)
		if err := first.next(); err != nil {
			return err
		}
	}
}
