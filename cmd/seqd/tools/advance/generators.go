package advance

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// generator is a used sequence or AUTO_INCREMENT that belongs to a column of a job. It shows the IDs of deleted rows.
// Its values are those that the column stores.
type generator struct {
	kind   string // "sequence" or "AUTO_INCREMENT"
	name   string // the words that follow the kind in a message
	column *column

	start, limit int64 // the ends of its range
	ascending    bool
	step         uint64 // the distance between two of its values
	follows      bool   // whether it also moves past the IDs that inserts supply
	direct       bool   // whether the inserts that use it store IDs of this numbering
	retirement   string // the statement after which no insert uses it; "" if none does

	used bool  // Only store.generators returns one that is not.
	last int64 // the furthest ID that it may have generated
	// poolEnd is the furthest ID in the counter's range that an application may have derived from last. It determines
	// only how far a counter moves, and never whether the generator counts.
	poolEnd int64
	// previous is the value of last when the job first read the generator.
	previous int64
	// interleaved is set if its coming values lie between those of the counter. Its earlier values may not have.
	interleaved bool
}

func (g *generator) String() string {
	return pgsql.Printable(fmt.Sprintf("the %s %s in database %s", g.kind, g.name, g.column.query.database))
}

// describe returns the part of Findings.Found that explains a move past the generator.
func (g *generator) describe() string {
	if g.poolEnd != g.last {
		return fmt.Sprintf(", %s at %d, block to %d", g.kind, g.last, g.poolEnd)
	}
	return fmt.Sprintf(", %s at %d", g.kind, g.last)
}

// generators reads the generators that can have produced values of a counter, which is at the given position.
func (e *evidence) generators(ctx context.Context, p sequence.Params, at sequence.State) ([]*generator, error) {
	var all []*generator
	seen := map[[2]string]bool{}

	for _, c := range e.columns {
		isNew := func(name string) bool {
			place := [2]string{c.query.database, name}
			defer func() { seen[place] = true }()
			return !seen[place]
		}

		var found []*generator
		err := e.look(ctx, c.query, func(s *source) (err error) {
			found, err = s.generators(ctx, e, c, isNew)
			return err
		})
		if err != nil {
			return nil, err
		}

		for _, g := range found {
			if _, known := e.positions[g.String()]; !known {
				e.positions[g.String()] = g.last
			}

			g.previous = e.positions[g.String()]
			g.relateTo(p, at)
			if g.used && g.overlaps(p, at) {
				all = append(all, g)
			}
		}
	}

	return all, nil
}

// relateTo sets the fields that depend on a counter, which is at the given position.
func (g *generator) relateTo(p sequence.Params, at sequence.State) {
	keepsItsResidue := g.step%sequence.Distance(p.Increment, 0) == 0
	g.interleaved = keepsItsResidue && !sequence.Apart(g.last, at.LastValue, p.Increment)

	switch {
	case g.interleaved: // The IDs after its value are the counter's own.
		g.poolEnd = g.last
	case checkRange(p, g.poolEnd) != nil:
		g.poolEnd = end(p)
	}
}

// overlaps reports whether the generator's range has any of the values that a counter has left.
func (g *generator) overlaps(p sequence.Params, at sequence.State) bool {
	startsLater := isAhead(p, after(end(p)), g.start)
	endsEarlier := !isAhead(p, at, g.limit)
	sameDirection := g.ascending == (p.Increment > 0)
	return sameDirection && !startsLater && !endsEarlier
}

// furthestGenerator returns the generator after which a counter must continue, or nil. The argument "reached" is the
// counter's position after the stored IDs. The function warns about each generator that it would be a guess to pass.
// The result has the furthest poolEnd of all that it passes.
func (e *evidence) furthestGenerator(
	ctx context.Context, p sequence.Params, reached sequence.State, all []*generator,
) *generator {
	var furthest *generator
	for _, g := range all {
		if reason := e.reasonNotToPass(ctx, p, reached, g); reason != "" {
			e.doubt("seqd does not continue after %s, which is at %d, because %s", g, g.last, reason)
			continue
		}

		poolEnd := g.poolEnd
		if furthest != nil && isAhead(p, after(poolEnd), furthest.poolEnd) {
			poolEnd = furthest.poolEnd
		}
		if furthest == nil || isAhead(p, after(furthest.last), g.last) {
			furthest = new(*g)
		}

		furthest.poolEnd = poolEnd
	}

	return furthest
}

// lastGenerated is like furthestGenerator for keys or rows, which share their generators. It returns nil if there is
// none.
func (e *evidence) lastGenerated(ctx context.Context, k keyedQueries) (*generator, error) {
	p := k.params
	reached := sequence.State{LastValue: p.Start}
	all, err := e.generators(ctx, p, reached)
	if len(all) == 0 {
		return nil, err
	}

	e.warnIfInUse(all)

	for _, q := range k.queries {
		d := e.run.dialect(q)
		err := e.run.eachNumber(ctx, q, d.selectFurthest(p.Increment, k.from(d, q)), func(number int64) error {
			if isAhead(p, reached, number) {
				reached = after(number)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}

	g := e.furthestGenerator(ctx, p, reached, all)
	if g != nil && k.requests { // Pools leave gaps, so gapless numbers have not come from one.
		g.poolEnd = g.last
	}

	return g, nil
}

// vouches reports whether a generator shows that the IDs before its position are no strays. setval(max(id)) makes a
// sequence follow a placeholder, so a position in the last tenth of the range shows nothing. Neither does any position
// of a generator that follows by itself.
func (e *evidence) vouches(p sequence.Params, g *generator) bool {
	p = e.storable(p)
	if g.follows || e.run.MaxGap != nil || checkRange(p, g.last) != nil {
		return false
	}

	return p.StepsLeft(g.last) >= p.StepsLeft(p.Start)/10
}

// vouchedFor returns the position from which a move needs a check for strays. The generator can be nil.
func (e *evidence) vouchedFor(p sequence.Params, from sequence.State, g *generator) sequence.State {
	if g != nil && isAhead(p, from, g.last) && e.vouches(p, g) {
		return after(g.last)
	}
	return from
}

// reasonNotToPass returns a reason not to move a counter from a position to a generator, or "".
func (e *evidence) reasonNotToPass(ctx context.Context, p sequence.Params, reached sequence.State, g *generator) string {
	if !isAhead(p, reached, g.last) {
		return ""
	}

	gap := sequence.Distance(reached.LastValue, g.last)
	halfRange := sequence.Distance(p.Start, end(e.storable(p))) / 2
	limit := e.run.MaxGap

	const ifSo = ". If it has generated the IDs up to there, "
	override := fmt.Sprintf("%spass --max-gap %d", ifSo, gap)

	switch {
	case checkRange(p, g.last) != nil:
		return "that is beyond its range" + ifSo + "extend the range, and run the command again"
	case limit != nil && gap > *limit:
		return "the gap exceeds --max-gap" + override
	case limit != nil:
		return "" // The user's limit replaces the remaining checks.
	case gap > halfRange && !e.vouches(p, g):
		return "few values would remain" + override
	case e.excludesIDs(ctx, p, reached, g):
		return "the queries exclude later IDs of " + g.column.String() + override
	}

	return ""
}

// excludesIDs reports whether a generator is among IDs that the queries do not return, and that are far from those that
// they do.
func (e *evidence) excludesIDs(ctx context.Context, p sequence.Params, reached sequence.State, g *generator) bool {
	if !g.column.isNumber {
		return false
	}

	s, err := e.run.source(ctx, g.column.query.database)
	if err != nil {
		return false
	}

	from := sequence.Skip(p, reached, pginspect.DefaultMaxGap)
	id, _ := s.findAfter(ctx, g.column, p, from, g.last) // Without an answer, the generator counts.
	return id != nil
}

// warnIfInUse warns about the generators that an INSERT without an ID still calls. That is a doubt only during a
// suspension, because a move to seqd must keep them until a run has succeeded.
func (e *evidence) warnIfInUse(all []*generator) {
	warn := e.warn
	if e.result.ledger.blocked {
		warn = e.doubt
	}

	for _, g := range all {
		if g.retirement == "" || g.interleaved {
			continue
		}

		condition := ""
		if !g.direct {
			condition = ", and if that table shares this numbering"
		}

		warn("inserts can still take IDs from %s, and seqd would return them again. Once a run has advanced this entry%s, run there: %s;",
			g, condition, g.retirement)
	}
}
