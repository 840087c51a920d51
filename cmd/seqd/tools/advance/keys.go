package advance

import (
	"cmp"
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/counters"
)

// keysJob covers the counters per key, or the gapless numbers, of a sequence.
type keysJob struct {
	*Result
	run     *run
	entry   sequenceEntry
	changes changes
}

func newKeysJob(r *run, e sequenceEntry) *keysJob {
	return &keysJob{Result: r.newResult(e.objectName, "", e.keys), run: r, entry: e, changes: changes{spool: &r.spool}}
}

func (j *keysJob) validate(ctx context.Context) (err error) {
	if j.sequence, err = j.run.find(ctx, j.entry); err != nil {
		return err
	}
	if _, err := j.sequence.position(ctx); err != nil { // Without the SELECT privilege, the keys would seem to be missing.
		return err
	}
	want := shape{[]string{"key", "number"}, uselessAggregates(j.sequence)}
	if j.entry.keys == gaplessKeys {
		want = shape{[]string{"key", "request ID", "number"}, []string{"max", "min"}}
	}
	return j.run.describe(ctx, j.entry.withKey, want)
}

// read treats gapless numbers like counters in a check, which needs only the furthest number of each key.
func (j *keysJob) read(ctx context.Context) error {
	d, gapless := j.sequence, j.entry.keys == gaplessKeys
	k := keyedQueries{queries: j.entry.withKey, params: d.Params, keyColumns: 1, requests: gapless, documents: gapless && !j.run.Check}
	c := &comparison{Findings: &j.Findings, params: d.Params, offset: d.keyOffset}
	if !j.run.Check {
		c.load = j.changes.add
	}
	if k.documents {
		if err := j.checkRequestIDs(ctx, k); err != nil {
			return err
		}
	}
	var records int64
	err := j.run.eachBatch(ctx, k, func(batch []record) error {
		last, requests, err := j.lookUp(ctx, batch, k.documents)
		for i := 0; i < len(batch) && err == nil; i++ {
			c.startKey(batch[i], last)
			if allocated, known := requests[i]; k.documents {
				err = c.addDocument(batch[i], allocated, known)
			} else {
				err = c.addCounter(batch[i])
			}
		}
		records += int64(len(batch))
		j.run.progress(": " + count(records, "row"))
		return err
	})
	err = cmp.Or(c.contradictions.err(d.keyTable(pginspect.RequestsTable), d.regclass()), err) // They can cause other errors.
	if c.finish("key"); k.documents {
		j.Found += ", " + count(records, "document")
	}
	if err == nil && records == 0 && d.keys > 0 && j.entry.withKey != nil {
		c.doubt("seqd has " + count(d.keys, "key") + ", but the queries return no numbers. Check that they read the right databases")
	}
	for _, doubt := range c.doubts {
		j.run.report.warn("%s: %s", j.label, doubt)
	}
	return cmp.Or(err, j.changes.flush())
}

// checkRequestIDs returns an error unless the documents of each key have different request IDs.
func (j *keysJob) checkRequestIDs(ctx context.Context, k keyedQueries) error {
	var previous record
	k.byRequest = true
	return j.run.eachBatch(ctx, k, func(batch []record) error {
		for _, r := range batch {
			switch {
			case r.Request == "":
				return fmt.Errorf("key %s: a document has a NULL or empty request ID", quoteKey(r.Key))
			case r.Key == previous.Key && r.Request == previous.Request:
				return fmt.Errorf("key %s: document %s occurs twice. Check that no table is listed twice, and that request IDs differ between tables",
					quoteKey(r.Key), quoteKey(r.Request))
			}
			previous = r
		}
		j.run.progress(": request IDs")
		return nil
	})
}

// lookUp returns seqd's last value for each key of a batch. If withRequests is set, it also returns seqd's number for each
// request, by its index in the batch. What seqd lacks is absent from the maps.
func (j *keysJob) lookUp(ctx context.Context, batch []record, withRequests bool) (last map[string]int64, requests map[int]int64, err error) {
	var keys []string
	for i, r := range batch {
		if len(r.Key) > counters.MaxKey || len(r.Request) > counters.MaxRequest {
			return nil, nil, fmt.Errorf("key %s: a key or a request ID can have at most %d bytes", quoteKey(r.Key), counters.MaxKey)
		}
		if i == 0 || r.Key != batch[i-1].Key {
			keys = append(keys, r.Key)
		}
	}
	d := j.sequence
	last, requests = map[string]int64{}, map[int]int64{}
	err = d.target.conn.ReadOwnTables(ctx, lockTimeout, d.target.keysSchema, pginspect.KeyTables, func(tx pgclient.Tx) error {
		var key string
		var value int64
		err := tx.Each(ctx, pgsql.Format("SELECT key, last_value FROM %s WHERE sequence = %s AND key = ANY ($1::text[])", d.keyTable(pginspect.KeysTable), d.regclass()),
			[]any{&key, &value}, func() { last[key] = value }, keys)
		if err != nil || !withRequests {
			return err
		}
		var index int
		var indexes []int
		var known []record
		for i, r := range batch {
			if _, exists := last[r.Key]; exists {
				indexes, known = append(indexes, i), append(known, r)
			}
		}
		keys, ids, _ := columnsOf(known)
		return tx.Each(ctx, pgsql.Format(`SELECT i, value FROM unnest($1::text[], $2::text[], $3::int4[]) u (k, r, i)
JOIN %s ON sequence = %s AND key = k AND request = r`, d.keyTable(pginspect.RequestsTable), d.regclass()), []any{&index, &value}, func() { requests[index] = value }, keys, ids, indexes)
	})
	return last, requests, err
}

func (j *keysJob) advance(ctx context.Context) error {
	d := j.sequence
	var loaded int64
	err := j.changes.each(func(batch []record) error {
		j.run.progress(": " + count(loaded, "row"))
		loaded += int64(len(batch))
		keys, requests, numbers := columnsOf(batch)
		return d.target.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
			if err := tx.UseOwnTables(ctx, pgclient.ToWrite, d.target.keysSchema, pginspect.KeyTables...); err != nil {
				return err
			}
			if j.entry.keys == gaplessKeys {
				return tx.Exec(ctx, pgsql.Format("INSERT INTO %s SELECT %s, * FROM unnest($1::text[], $2::text[], $3::int8[])", d.keyTable(pginspect.RequestsTable), d.regclass()), keys, requests, numbers)
			}
			return tx.Exec(ctx, pgsql.Format("INSERT INTO %s SELECT %s, * FROM unnest($1::text[], $2::int8[])", d.keyTable(pginspect.KeysTable), d.regclass()), keys, numbers)
		})
	})
	if err == nil && j.Status == Ahead {
		if j.Status, j.Detail = Advanced, count(j.Ahead, "key"); j.Assigned > 0 {
			j.Detail += ", " + count(j.Assigned, "number") + " assigned"
		}
	}
	return err
}

// keyTable returns the qualified name of a table of the extension seqd_keys.
func (d *definition) keyTable(name string) pgsql.Text { return pgsql.Name(d.target.keysSchema, name) }

func columnsOf(batch []record) (keys, requests []string, numbers []int64) {
	for _, r := range batch {
		keys, requests, numbers = append(keys, r.Key), append(requests, r.Request), append(numbers, r.Number)
	}
	return keys, requests, numbers
}
