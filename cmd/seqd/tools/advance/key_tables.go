package advance

import (
	"context"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/counters"
)

// This file holds the statements on the tables of the extension seqd_keys.

// lookUp returns seqd's last value for each key of a batch. If withRequests is set, it also returns seqd's number for
// each request, by its index in the batch. What seqd lacks is absent from the maps.
func (j *keysJob) lookUp(
	ctx context.Context, batch []record, withRequests bool,
) (last map[string]int64, requests map[int]int64, err error) {
	var keys []string
	for i, r := range batch {
		if len(r.Key) > counters.MaxKey || len(r.Request) > counters.MaxRequest {
			return nil, nil, refuse("key %s: a key or a request ID can have at most %d bytes. Exclude such rows with WHERE",
				quoteKey(r.Key), counters.MaxKey)
		}
		if i == 0 || r.Key != batch[i-1].Key {
			keys = append(keys, r.Key)
		}
	}

	d := j.sequence
	last = map[string]int64{}
	requests = map[int]int64{}
	err = d.target.readKeys(ctx, func(ctx context.Context, tx pgclient.Tx) error {
		sql := pgsql.Format("SELECT key, last_value FROM %s WHERE sequence = %s AND key = ANY ($1::text[])",
			d.keyTable(pginspect.KeysTable), d.regclass())

		var key string
		var value int64
		err := tx.Each(ctx, sql, []any{&key, &value}, func() { last[key] = value }, keys)
		if err != nil || !withRequests {
			return err
		}

		requests, err = j.lookUpRequests(ctx, tx, batch, last)
		return err
	})

	return last, requests, err
}

// lookUpRequests returns seqd's number for each request, by its index in the batch. It asks only about the keys in
// last, because seqd has no others.
func (j *keysJob) lookUpRequests(
	ctx context.Context, tx pgclient.Tx, batch []record, last map[string]int64,
) (map[int]int64, error) {
	var indexes []int
	var known []record
	for i, r := range batch {
		if _, exists := last[r.Key]; exists {
			indexes = append(indexes, i)
			known = append(known, r)
		}
	}

	d := j.sequence
	keys, ids, _ := columnsOf(known)
	sql := pgsql.Format(`SELECT i, value FROM unnest($1::text[], $2::text[], $3::int4[]) u (k, r, i)
JOIN %s ON sequence = %s AND key = k AND request = r`, d.keyTable(pginspect.RequestsTable), d.regclass())

	var index int
	var value int64
	requests := map[int]int64{}
	err := tx.Each(ctx, sql, []any{&index, &value}, func() { requests[index] = value }, keys, ids, indexes)
	return requests, err
}

// maxSampledKeys limits the keys among which a warning finds its examples.
const maxSampledKeys = 10000

// sampleKeys returns some of the sequence's keys in seqd.
func (j *keysJob) sampleKeys(ctx context.Context) (map[string]bool, error) {
	d := j.sequence
	sql := pgsql.Format("SELECT key FROM %s WHERE sequence = %s LIMIT %d",
		d.keyTable(pginspect.KeysTable), d.regclass(), maxSampledKeys)

	var key string
	keys := map[string]bool{}
	err := d.target.readKeys(ctx, func(ctx context.Context, tx pgclient.Tx) error {
		return tx.Each(ctx, sql, []any{&key}, func() { keys[key] = true })
	})

	return keys, err
}

// readKeys calls f in a transaction that can read the tables of the extension seqd_keys.
func (t *target) readKeys(ctx context.Context, f func(context.Context, pgclient.Tx) error) error {
	return t.ask(ctx, func(ctx context.Context) error {
		return t.conn.ReadOwnTables(ctx, lockTimeout, t.keysSchema, pginspect.KeyTables, func(tx pgclient.Tx) error {
			return f(ctx, tx)
		})
	})
}

// loadBatch loads the requests of a batch, and the counters, which are the records without a request.
func (j *keysJob) loadBatch(ctx context.Context, tx pgclient.Tx, batch []record) error {
	d := j.sequence
	if err := tx.UseOwnTables(ctx, pgclient.ToWrite, d.target.keysSchema, pginspect.KeyTables...); err != nil {
		return err
	}

	keys, requests, numbers := columnsOf(batch)
	hasRequests := slices.ContainsFunc(requests, func(id string) bool { return id != "" })
	hasCounters := slices.Contains(requests, "")

	const rows = " FROM unnest($1::text[], $2::text[], $3::int8[]) u (k, r, v) WHERE r "
	if hasRequests {
		sql := pgsql.Format("INSERT INTO %s SELECT %s, k, r, v"+rows+"<> ''",
			d.keyTable(pginspect.RequestsTable), d.regclass())
		if err := tx.Exec(ctx, sql, keys, requests, numbers); err != nil || !hasCounters {
			return err
		}
	}

	sql := pgsql.Format("INSERT INTO %s SELECT %s, k, v"+rows+"= ''", d.keyTable(pginspect.KeysTable), d.regclass())
	return tx.Exec(ctx, sql, keys, requests, numbers)
}

// keyTable returns the qualified name of a table of the extension seqd_keys.
func (d *definition) keyTable(name string) pgsql.Text { return pgsql.Name(d.target.keysSchema, name) }

// columnsOf returns the fields of a batch as parallel slices, for use with unnest.
func columnsOf(batch []record) (keys, requests []string, numbers []int64) {
	for _, r := range batch {
		keys = append(keys, r.Key)
		requests = append(requests, r.Request)
		numbers = append(numbers, r.Number)
	}
	return keys, requests, numbers
}
