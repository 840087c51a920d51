package advance

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// ordinaryJob covers the counter that nextval uses without a key.
type ordinaryJob struct {
	*Result
	run   *run
	entry sequenceEntry

	// furthest is the stored ID that the sequence reaches last, and reached is its position. They differ only if the
	// sequence is shuffled. Both are valid if found is set.
	furthest, reached int64
	found             bool
	before            sequence.State
}

func newOrdinaryJob(r *run, e sequenceEntry) *ordinaryJob {
	return &ordinaryJob{Result: r.newResult(e.objectName, "", ""), run: r, entry: e}
}

func (j *ordinaryJob) validate(ctx context.Context) (err error) {
	if j.sequence, err = j.run.find(ctx, j.entry); j.sequence != nil {
		j.Kind = cmp.Or(j.sequence.values, "plain")
	}
	if err != nil {
		return err
	}
	return j.run.describe(ctx, j.entry.ordinary, shape{[]string{"ID"}, uselessAggregates(j.sequence)})
}

func (j *ordinaryJob) read(ctx context.Context) (err error) {
	d, find := j.sequence, j.findLast
	if d.values == "shuffled" {
		find = j.findShuffled
	}
	j.found = false
	for _, q := range j.entry.ordinary {
		if err := find(ctx, q); err != nil {
			return err
		}
	}
	if j.before, err = d.position(ctx); err != nil {
		return err
	}
	j.Status, j.Found, j.Detail = OK, "no IDs", describePosition(d, j.before)
	if !j.found {
		return nil
	}
	if j.StoredID, j.Found = new(j.furthest), "last ID "+strconv.FormatInt(j.furthest, 10); d.values == "shuffled" {
		j.Found = count(j.Count, "ID")
	}
	if isAhead(d.Params, j.before, j.reached) {
		if j.Status = Ahead; d.values == "shuffled" {
			j.Detail += fmt.Sprintf(", but ID %d has position %d", j.furthest, j.reached)
		}
	}
	return checkRange(d.Params, j.furthest)
}

func (j *ordinaryJob) note(id, position int64) {
	if !j.found || isAhead(j.sequence.Params, after(j.reached), position) {
		j.furthest, j.reached, j.found = id, position, true
	}
}

// findLast finds a query's furthest ID. PostgreSQL uses an index for that, if there is one.
//
// A check ignores the IDs of another, interleaved generator, which may be far ahead. Advancing passes them too, because
// an application that reserves a block with each call stores the values between those of the sequence.
func (j *ordinaryJob) findLast(ctx context.Context, q query) error {
	d := j.sequence
	sql := pgsql.Format("SELECT %s(v)::pg_catalog.int8 FROM (%s) q (v)", furthest(d.Params), q.sql)
	if j.run.Check && isInterleaved(d.Params) {
		at, err := d.position(ctx)
		if err != nil {
			return err
		}
		sql += pgsql.Format(" WHERE (v::numeric - (%d)) %% (%d) = 0", at.LastValue, d.Increment)
	}
	return j.run.eachNumber(ctx, q, sql, func(id int64) error { j.note(id, id); return nil })
}

// shuffledBatch is the number of IDs whose positions one statement computes.
const shuffledBatch = 20000

// findShuffled finds the ID with the highest position among all IDs of a query. IDs below the range are from an earlier
// range, to which the sequence never returns.
func (j *ordinaryJob) findShuffled(ctx context.Context, q query) error {
	d := j.sequence
	batch := make([]int64, 0, shuffledBatch)
	flush := func() error {
		var id, position int64
		err := d.target.conn.Each(ctx, "SELECT v, seqd.position_of("+d.regclass()+", v) FROM unnest($1::int8[]) v ORDER BY 2 DESC LIMIT 1",
			[]any{&id, &position}, func() { j.note(id, position) }, batch)
		j.Count, batch = j.Count+int64(len(batch)), batch[:0]
		j.run.progress(": " + count(j.Count, "ID"))
		return err
	}
	err := j.run.eachNumber(ctx, q, pgsql.Format("SELECT v::pg_catalog.int8 FROM (%s) q (v) WHERE v >= (%d)", q.sql, d.Min), func(id int64) error {
		if err := checkRange(d.Params, id); err != nil {
			return err
		}
		if batch = append(batch, id); len(batch) < shuffledBatch {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// advance calls seqd even if the sequence is past the IDs, because that makes sessions and nodes discard their caches.
func (j *ordinaryJob) advance(ctx context.Context) error {
	if !j.found {
		return nil
	}
	d := j.sequence
	sql := pgsql.Format("SELECT seqd.advance(%s, (%d)::int8)", d.regclass(), j.furthest)
	if d.values == "shuffled" {
		sql = pgsql.Format("SELECT seqd.advance_shuffled(%s, ARRAY[%d]::int8[])", d.regclass(), j.furthest)
	}
	err := d.target.change(ctx, sql)
	if d.values == "shuffled" && pgclient.HasCode(err, "55000") { // object_not_in_prerequisite_state
		return fmt.Errorf("%s. The statement for that is: SELECT seqd.advance_shuffled(%s, '{%d}', force => true)",
			explain(err), pgsql.Regclass(d.schema, d.name), j.furthest)
	}
	if err == nil && j.Status == Ahead {
		j.Status = Advanced
		err = j.describeMove(ctx)
	}
	return err
}

// describeMove reads the position, and describes how it differs from the first one.
func (j *ordinaryJob) describeMove(ctx context.Context) error {
	now, err := j.sequence.position(ctx)
	if err == nil && now != j.before {
		j.Detail = describePosition(j.sequence, now) + ", was unused"
		if j.before.IsCalled {
			j.Detail = fmt.Sprintf("%s, was %d", describePosition(j.sequence, now), j.before.LastValue)
		}
	}
	return err
}

func describePosition(d *definition, at sequence.State) string {
	unit := ""
	if d.values == "shuffled" {
		unit = "position "
	}
	if !at.IsCalled {
		return fmt.Sprintf("starts at %s%d", unit, at.LastValue)
	}
	return fmt.Sprintf("at %s%d", unit, at.LastValue)
}
