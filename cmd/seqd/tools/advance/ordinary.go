package advance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// ordinaryJob covers the counter that nextval uses without a key.
type ordinaryJob struct {
	*Result
	run      *run
	entry    sequenceEntry
	evidence *evidence

	before  sequence.State // the position at the start
	goal    *furthestID    // what to pass; nil if there is nothing
	poolEnd *int64         // the counter's last value in an old generator's pool, if that is after the goal
}

func newOrdinaryJob(r *run, e sequenceEntry) *ordinaryJob {
	return &ordinaryJob{Result: r.newResult(e.objectName, "", ""), run: r, entry: e}
}

func (j *ordinaryJob) validate(ctx context.Context) (err error) {
	j.sequence, err = j.run.find(ctx, j.entry)
	if j.sequence != nil {
		j.Kind = cmp.Or(j.sequence.values, "plain")
	}
	if err != nil {
		return err
	}

	j.ledger = j.sequence.ledger
	want := shape{columns: []string{"ID"}, useless: uselessAggregates(j.sequence)}
	if j.evidence, err = j.run.describe(ctx, j.Result, j.entry.ordinary, want); err != nil {
		return err
	}

	j.evidence.warnAboutDefinition(j.entry)
	return nil
}

func (j *ordinaryJob) read(ctx context.Context) error {
	d := j.sequence
	e := j.evidence
	if !j.run.Check {
		e.awaitWriters(ctx)
	}

	stored, err := j.search(ctx, j.run.Check)
	if err != nil {
		return err
	}

	j.before = stored.seqd
	j.goal = stored.furthest
	j.Count = stored.count
	j.noteAge()

	j.Status = OK
	j.Found = "no IDs"
	j.Detail = describePosition(d, j.before)

	if j.goal != nil {
		j.describeGoal()
		if err := checkRange(d.Params, j.goal.id); err != nil {
			return err
		}
	}

	generators, err := e.generators(ctx, d.Params, j.before)
	if err != nil {
		return err
	}

	if d.values == "shuffled" {
		err = j.checkShuffled(stored.positions, generators)
	} else {
		err = j.passGenerators(ctx, generators)
	}
	if err != nil {
		return err
	}

	e.warnIfInUse(generators)

	explainsIDs := func(g *generator) bool {
		return j.StoredID == nil || !isAhead(d.Params, after(g.last), *j.StoredID)
	}
	j.warnAboutMissedIDs(ctx, slices.ContainsFunc(generators, explainsIDs))
	return nil
}

// describeGoal reports the furthest stored ID.
func (j *ordinaryJob) describeGoal() {
	d := j.sequence
	goal := j.goal

	j.StoredID = new(goal.id)
	j.Found = "last ID " + strconv.FormatInt(goal.id, 10)
	if isAhead(d.Params, j.before, goal.position) {
		j.Status = Ahead
	}

	if d.values == "shuffled" {
		j.Found = phrase.GroupedCount(j.Count, "ID")
		if j.Status == Ahead {
			j.Detail += fmt.Sprintf(", but ID %d has position %d", goal.id, goal.position)
		}
	}
}

// predict returns the position after advancing.
func (j *ordinaryJob) predict() sequence.State {
	if j.poolEnd != nil {
		return after(*j.poolEnd)
	}
	if j.goal == nil {
		return j.before
	}

	return sequence.Past(j.sequence.Params, j.before, j.goal.position)
}

// checkOutcome checks the position at the end of the run. A dry run also describes it.
func (j *ordinaryJob) checkOutcome(ctx context.Context, resumes bool) {
	at := j.predict()
	if resumes {
		at = sequence.Skip(j.sequence.Params, at, j.margin(at))
	}

	j.warnIfTooLarge(ctx, at)
	if j.run.DryRun {
		j.describeMoveTo(at)
	}
}

// passGenerators moves the goal past the old generators, and checks the move for strays.
func (j *ordinaryJob) passGenerators(ctx context.Context, all []*generator) error {
	p := j.sequence.Params
	e := j.evidence
	reached := j.predict()
	if j.run.Check {
		all = slices.DeleteFunc(slices.Clone(all), func(g *generator) bool { return g.interleaved })
	}

	// An AUTO_INCREMENT can have followed IDs that seqd has returned since the search.
	if slices.ContainsFunc(all, func(g *generator) bool { return g.follows && isAhead(p, reached, g.last) }) {
		now, err := j.sequence.position(ctx)
		if err != nil {
			return err
		}

		isPassed := func(g *generator) bool { return g.follows && !isAhead(p, now, g.last) }
		all = slices.DeleteFunc(slices.Clone(all), isPassed)
	}

	g := e.furthestGenerator(ctx, p, reached, all)

	if j.goal != nil && !j.run.Check {
		from := e.vouchedFor(p, j.before, g)
		if err := e.checkMove(ctx, p, from, j.goal.id, e.unaggregated(j.entry.ordinary)); err != nil {
			return err
		}
	}

	switch {
	case g == nil:
		// There is no generator to pass.
	case !j.run.Check:
		j.aimPast(g)
	case isAhead(p, reached, g.last): // The generator may have skipped those values.
		e.warn("%s is at %d, so seqd may return the IDs of deleted rows. Run the command without --check", g, g.last)
	}

	return nil
}

// aimPast makes the job pass a generator and its pool.
func (j *ordinaryJob) aimPast(g *generator) {
	p := j.sequence.Params
	isBehind := isAhead(p, j.predict(), g.last)
	if isBehind {
		j.goal = &furthestID{g.last, g.last}
	}
	if last, exists := lastUpTo(p, j.predict(), g.poolEnd); exists {
		j.poolEnd = &last
	}

	if isBehind || j.poolEnd != nil {
		j.Status = Ahead
		j.Found += g.describe()
	}
}

// checkShuffled checks the positions of the stored IDs. No position can be past the IDs of a plain generator.
func (j *ordinaryJob) checkShuffled(m *move, generators []*generator) error {
	d := j.sequence
	for _, g := range generators {
		if g.last >= d.Min {
			j.evidence.doubt("%s is at %d, so seqd may return the IDs of deleted rows. Give the sequence in seqd a range above that value",
				g, g.last)
		}
	}

	if j.goal == nil || j.run.Check || !m.isFar(j.goal.position) {
		return nil
	}

	m.earlier = true // A shuffled sequence never starts late.
	if m.findStrays() == nil && !m.isScattered(j.goal.position) {
		return nil
	}

	problem := fmt.Sprintf("IDs such as %d seem not to come from this sequence's secret, and a range above all old IDs would avoid them",
		j.goal.id)
	return m.refusal(j.goal.position, problem)
}

// warnAboutMissedIDs warns about signs that the queries do not show how far the numbering has come.
func (j *ordinaryJob) warnAboutMissedIDs(ctx context.Context, hasGenerator bool) {
	d := j.sequence
	e := j.evidence
	hasCounted := j.before.IsCalled && d.values != "time" // A time-ordered sequence follows the clock.

	switch {
	case j.wasHeld() && !j.hasOwnID():
		j.run.markEstimated(j.Result)
		if j.StoredID != nil {
			j.Found += ", ignored because it is before START"
		}
	case j.StoredID != nil:
		// The queries have returned an ID.
	case j.run.onHold:
		// The operator has resumed the sequence.
	case j.entry.ordinary == nil, hasGenerator, !hasCounted:
		// No IDs are expected, or a generator shows the position.
	case (j.run.Check || j.run.Resume) && d.isIdle(ctx):
		// A restore moves unused sequences too, and every later check would warn about them.
	default:
		e.warn("the sequence is %s, but the queries return no IDs. Unless it has never been used, or its rows were deleted, check that they read the right tables",
			describePosition(d, j.before))
	}

	if j.run.Check || j.entry.ordinary == nil {
		return
	}

	isFirstMove := j.ledger.remember(wasUncalled, !j.before.IsCalled)
	if isFirstMove && !hasGenerator && d.values == "" {
		e.warnAboutUnknownGenerator()
	}

	if d.values == "shuffled" {
		e.warnAboutRelatives(ctx, d.Params, sequence.State{LastValue: d.Min})
	} else {
		e.warnAboutRelatives(ctx, d.Params, j.predict())
	}
}

// hasOwnID reports whether the queries have returned an ID that the counter can have reached. One before START is older
// than the sequence, or comes from an expression such as coalesce(max(id), 0).
func (j *ordinaryJob) hasOwnID() bool {
	p := j.sequence.Params
	isEarly := func(value int64) bool { return isAhead(p, after(value), p.Start) }
	return j.StoredID != nil && (!isEarly(*j.StoredID) || isEarly(j.before.LastValue) || j.sequence.values == "shuffled")
}

// advance calls seqd even if the sequence is past the IDs, because that makes sessions and nodes discard their caches.
func (j *ordinaryJob) advance(ctx context.Context) error {
	if j.goal == nil {
		return nil
	}

	d := j.sequence
	sql := pgsql.Format("SELECT seqd.advance(%s, (%d)::int8)", d.regclass(), j.goal.id)
	if d.values == "shuffled" { // checkShuffled replaces the function's own guard, which sees only one ID.
		sql = pgsql.Format("SELECT seqd.advance_shuffled(%s, ARRAY[%d]::int8[], true)", d.regclass(), j.goal.id)
	}
	if err := d.target.change(ctx, sql); err != nil || j.Status == OK {
		return err
	}

	j.Status = Advanced
	return j.describeMove(ctx)
}

func (j *ordinaryJob) verify(ctx context.Context) error {
	d := j.sequence
	e := j.evidence
	e.awaitWriters(ctx)

	generators, err := e.generators(ctx, d.Params, j.before)
	if err != nil {
		return err
	}

	stored, err := j.search(ctx, true)
	if err != nil {
		return err
	}

	for _, g := range generators {
		wasPassed := d.values != "shuffled" && !isAhead(d.Params, stored.seqd, g.previous)
		isAheadAgain := wasPassed && isAhead(d.Params, stored.seqd, g.last)
		if !isAheadAgain || g.interleaved {
			continue
		}

		if g.direct {
			return j.run.stillWritten(fmt.Sprintf("%s has reached %d", g, g.last))
		}
		e.doubt("%s is still in use, and has reached %d. If its IDs share this numbering, stop its clients, and run the command again",
			g, g.last)
	}

	if late := stored.furthest; late != nil && isAhead(d.Params, stored.seqd, late.position) {
		return j.run.stillWritten(fmt.Sprintf("the ID %d is new", late.id))
	}

	return nil
}

func (j *ordinaryJob) passPool(ctx context.Context) error {
	if j.poolEnd == nil {
		return nil
	}

	j.goal = &furthestID{*j.poolEnd, *j.poolEnd}
	return j.advance(ctx)
}

// describeMove reads the position, and describes how it differs from the first one.
func (j *ordinaryJob) describeMove(ctx context.Context) error {
	now, err := j.sequence.position(ctx)
	if err != nil {
		return err
	}

	j.describeMoveTo(now)
	return nil
}

func (j *ordinaryJob) describeMoveTo(now sequence.State) {
	if now == j.before {
		return
	}

	before := "unused"
	if j.before.IsCalled {
		before = strconv.FormatInt(j.before.LastValue, 10)
	}

	j.Detail = describePosition(j.sequence, now) + ", was " + before
	if j.run.DryRun {
		j.Detail = "would be " + describePosition(j.sequence, now) + ", is " + before
	}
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
