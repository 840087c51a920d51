package advance

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// keysJob covers the counters per key, or the gapless numbers, of a sequence.
type keysJob struct {
	*Result
	run      *run
	entry    sequenceEntry
	evidence *evidence
	changes  changes
	pools    changes        // for passPool
	before   sequence.State // the position of the ordinary counter
	filled   changes        // the gaps that this run fills and, during a suspension, those that are already filled

	onlyRestored bool // whether all gaps in filled were already filled in the restored data
}

func newKeysJob(r *run, e sequenceEntry) *keysJob {
	return &keysJob{
		Result:  r.newResult(e.objectName, "", e.keys),
		run:     r,
		entry:   e,
		changes: changes{spool: &r.spool},
		pools:   changes{spool: &r.spool},
		filled:  changes{spool: &r.spool},
	}
}

func (j *keysJob) validate(ctx context.Context) (err error) {
	if j.sequence, err = j.run.find(ctx, j.entry); err != nil {
		return err
	}

	j.ledger = j.sequence.ledger
	j.before, err = j.sequence.position(ctx)
	if err != nil { // Without the SELECT privilege, the keys would seem to be missing.
		return err
	}

	want := shape{columns: []string{"key", "number"}, useless: uselessAggregates(j.sequence)}
	if j.entry.keys == gaplessKeys {
		want = shape{columns: []string{"key", "request ID", "number"}, useless: []string{"max", "min"}}
	}

	if j.evidence, err = j.run.describe(ctx, j.Result, j.entry.withKey, want); err != nil {
		return err
	}

	j.evidence.warnAboutDefinition(j.entry)
	return nil
}

func (j *keysJob) queries() keyedQueries {
	return keyedQueries{
		queries:    j.entry.withKey,
		params:     j.sequence.Params,
		keyColumns: 1,
		requests:   j.entry.keys == gaplessKeys,
	}
}

// newComparison returns the comparison of a check. It treats gapless numbers like counters, because it needs only the
// furthest number of each key.
func (j *keysJob) newComparison(f *Findings) *comparison {
	return &comparison{Findings: f, params: j.sequence.Params, offset: j.sequence.keyOffset}
}

// isRestored reports whether seqd has lost allocations of a numbering that it may have served. A sequence without keys
// is also suspended if it was created during a hold, or by a dump without them. Only a restore moves its ordinary
// counter.
func (j *keysJob) isRestored() bool {
	d := j.sequence
	movedByRestore := d.suspension.isFromRestore() && j.before.IsCalled
	return d.isSuspended() && (d.keys > 0 || movedByRestore) && !j.hasNote(wasKeyless)
}

func (j *keysJob) read(ctx context.Context) error {
	if err := j.evidence.checkKeys(ctx, j.queries()); err != nil {
		return err
	}

	c := j.newComparison(&j.Findings)
	if !j.run.Check {
		return j.planChanges(ctx, c)
	}

	if err := j.compare(ctx, c); err != nil {
		return err
	}

	j.reportDoubts(c)
	return nil
}

// planChanges compares the stored numbers with seqd, and writes the changes that they require to the spool.
func (j *keysJob) planChanges(ctx context.Context, c *comparison) (err error) {
	d := j.sequence
	e := j.evidence

	c.load = j.changes.add
	c.loadPool = j.pools.add
	c.noteGap = j.filled.add
	c.suspended = d.isSuspended()
	c.listAll = j.run.DryRun
	c.gapless = j.entry.keys == gaplessKeys
	c.mayHaveFilledFirst = j.hasNote(filledFirst)
	c.hadPassedGap = j.hasNote(passedGap)
	isFirstMove := j.ledger.remember(wasKeyless, d.keys == 0 && !j.isRestored())

	if d.isSuspended() && d.keys > 0 {
		if c.unreturned, err = j.sampleKeys(ctx); err != nil {
			return err
		}
	}

	hasForgotten := j.isRestored() || (c.gapless && j.run.Gaps == FillGaps)
	if c.gapless {
		c.gaps = j.run.Gaps
	}
	if c.gapless && c.gaps == "" && hasForgotten {
		c.gaps = FillGaps
	}

	writer := e.awaitWriters(ctx)
	if !hasForgotten {
		c.generated, err = e.lastGenerated(ctx, j.queries())
		if err != nil {
			return err
		}
	}

	if err := j.compare(ctx, c); err != nil {
		return err
	}

	j.reportDoubts(c)
	if err := j.noteAge(ctx, c); err != nil {
		return err
	}

	if !j.filled.isEmpty() {
		if err := j.checkFilled(ctx, writer); err != nil {
			return err
		}
	}

	if err := j.checkLoad(ctx, c); err != nil {
		return err
	}

	if !hasForgotten && isFirstMove && c.generated == nil {
		e.warnAboutUnknownGenerator()
	}

	e.warnAboutRelatives(ctx, d.Params, sequence.State{LastValue: d.Start})
	return errors.Join(j.changes.flush(), j.pools.flush(), j.filled.flush())
}

// compare passes all records to a comparison.
func (j *keysJob) compare(ctx context.Context, c *comparison) error {
	d := j.sequence
	k := j.queries()
	k.documents = c.gapless

	if c.gapless && c.gaps != KeepGaps {
		if err := j.checkRequestIDs(ctx, k); err != nil {
			return err
		}
	}

	records, err := j.addRecords(ctx, k, c)
	switch {
	case c.hasPlaceholders():
		err = cmp.Or(err, c.checkPlaceholders()) // After an error, a document that was not read may still match.
	case err == nil || isRefusal(err): // Contradictions can cause other refusals.
		err = cmp.Or(c.contradictions.err(d.keyTable(pginspect.RequestsTable), d.regclass()), err)
	}

	c.finish("key")
	if k.documents {
		c.Found += ", " + phrase.GroupedCount(records, "document")
	}

	return err
}

// addRecords runs the queries, and adds their records to a comparison. It returns their number, even after an error.
func (j *keysJob) addRecords(ctx context.Context, k keyedQueries, c *comparison) (records int64, err error) {
	err = j.run.eachBatch(ctx, k, func(batch []record) error {
		last, requests, err := j.lookUp(ctx, batch, k.documents)
		if err != nil {
			return err
		}

		records += int64(len(batch))
		j.run.progress(": " + phrase.GroupedCount(records, "row"))
		if err := c.addBatch(batch, last, requests); err != nil {
			return err
		}

		return j.checkRequests(ctx, c, false)
	})
	if err != nil {
		return records, err
	}

	if err := c.endKey(true); err != nil {
		return records, err
	}

	return records, j.checkRequests(ctx, c, true)
}

// checkRequests looks for the requests in seqd that belong to no document. The flag is set after the last record.
func (j *keysJob) checkRequests(ctx context.Context, c *comparison, isLast bool) error {
	if err := j.eachRequest(ctx, c.takeUnclaimed(isLast), c.addRival); err != nil {
		return err
	}
	return j.checkOldest(ctx, c)
}

// reportDoubts adds the warnings of a comparison. seqd should have no keys that the queries do not return, although a
// key can be too new for them while it serves.
func (j *keysJob) reportDoubts(c *comparison) {
	d := j.sequence
	j.passedGaps = c.passedGaps
	j.ledger.remember(passedGap, c.passedGaps.count > 0)
	j.ledger.remember(filledFirst, c.filledFirst)
	for _, doubt := range c.doubts {
		j.evidence.doubt("%s", doubt)
	}

	if c.exhausted > 0 {
		j.evidence.warn("the range is exhausted for %s, so nextval will fail. If possible, extend it",
			phrase.GroupedCount(c.exhausted, "key"))
	}

	// An empty table and a sequence without keys agree that none was used. Without a table, nothing shows that.
	mayHaveKeys := d.keys > 0 || d.suspension.cause == "keys_not_loaded" || j.entry.withKey == nil
	j.needsSkip = c.Count == 0 && mayHaveKeys && j.entry.keys == counterKeys

	var ifMisspelled string
	if j.hasNote(begun) {
		ifMisspelled = ". If an earlier run has loaded misspelled keys, delete those from sequence_keys"
	}

	switch {
	case c.Count == 0 && d.suspension.isFromRestore():
		j.run.markEstimated(j.Result)

	case c.Count == 0 && d.isSuspended():
		j.evidence.doubt("no key was read, so its keys can repeat numbers. %s", pgsql.Printable(d.suspension.hint))

	case j.entry.withKey == nil || c.matched >= d.keys:
		// Either no keys are expected, or the queries have returned them all.

	case j.run.onHold && !d.isSuspended():
		// The operator has resumed the sequence.

	case c.Count == 0:
		j.evidence.warn("seqd has %s, but the queries return no numbers. Check that they read the right databases",
			phrase.GroupedCount(d.keys, "key"))

	case c.matched == 0 || d.isSuspended():
		j.evidence.doubt("the queries do not return %s of the %s in sequence_keys%s, which may therefore repeat numbers. "+
			"Check that they return each key exactly as the application passes it%s",
			humanize.Comma(d.keys-c.matched), phrase.GroupedCount(d.keys, "key"), examples(c.unreturned), ifMisspelled)
	}
}

// examples returns a clause that shows the last few of some keys, which are the latest if they are dates.
func examples(keys map[string]bool) string {
	if len(keys) == 0 {
		return ""
	}

	var quoted []string
	for _, key := range slices.Sorted(maps.Keys(keys))[max(len(keys)-phrase.Listed, 0):] {
		quoted = append(quoted, quoteKey(key))
	}

	return " (such as " + strings.Join(quoted, ", ") + ")"
}

// checkLoad returns a refusal if the changes would pass strays, or do not fit in seqd.
func (j *keysJob) checkLoad(ctx context.Context, c *comparison) error {
	for _, m := range c.longest {
		from := j.evidence.vouchedFor(c.params, m.from, c.generated)
		err := j.evidence.checkMove(ctx, c.params, from, m.to, j.run.numbersOf(j.queries(), m.key))
		if isRefusal(err) {
			return refuse("key %s: %v", quoteKey(m.key), err)
		}
		if err != nil {
			return err
		}
	}

	advice := ""
	if c.gapless && c.gaps != KeepGaps {
		advice = ", or pass --gaps keep, which loads only the last number of each key and suits a move to seqd"
	}

	return j.run.reserveKeyMemory(ctx, j.sequence.target, j.label, c.growth, advice)
}

func (j *keysJob) verify(ctx context.Context) error {
	// A gap is not the furthest number of its key, so the comparison ignores it.
	if j.filled.isEmpty() {
		j.evidence.awaitWriters(ctx)
	} else if err := j.confirmGaps(ctx); err != nil {
		return err
	}

	c := j.newComparison(&Findings{})
	if err := j.compare(ctx, c); err != nil || c.Status == OK {
		return err
	}

	return j.run.stillWritten(c.Detail)
}

// checkRequestIDs returns an error unless the documents of each key have different request IDs.
func (j *keysJob) checkRequestIDs(ctx context.Context, k keyedQueries) error {
	var previous record
	k.byRequest = true
	return j.run.eachBatch(ctx, k, func(batch []record) error {
		for _, r := range batch {
			switch {
			case r.Request == "":
				return refuse("key %s: a document has a NULL or empty request ID. Give it one, or exclude it with WHERE",
					quoteKey(r.Key))
			case r.Key == previous.Key && r.Request == previous.Request:
				return refuse("key %s: document %s occurs twice. Check that no table is listed twice, and that request IDs differ between tables",
					quoteKey(r.Key), quoteKey(r.Request))
			}
			previous = r
		}

		j.run.progress(": request IDs")
		return nil
	})
}

func (j *keysJob) advance(ctx context.Context) error {
	j.mayHaveAssigned = j.Assigned > 0
	if err := j.load(ctx, &j.changes); err != nil {
		return err
	}

	j.hasAssigned = j.mayHaveAssigned
	return nil
}

func (j *keysJob) passPool(ctx context.Context) error { return j.load(ctx, &j.pools) }

// load applies changes to seqd, with one transaction for each batch.
func (j *keysJob) load(ctx context.Context, c *changes) error {
	var loaded int64
	err := c.each(func(batch []record) error {
		j.run.progress(": " + phrase.GroupedCount(loaded, "row"))
		loaded += int64(len(batch))

		return j.sequence.target.conn.Transact(ctx, lockTimeout, func(tx pgclient.Tx) error {
			return j.loadBatch(ctx, tx, batch)
		})
	})
	if err != nil {
		return err
	}

	if j.Status == Ahead {
		j.Status = Advanced
		j.Detail = phrase.GroupedCount(j.Ahead, "key")
		if j.Assigned > 0 {
			j.Detail += ", " + phrase.GroupedCount(j.Assigned, "number") + " assigned"
		}
	}

	return nil
}
