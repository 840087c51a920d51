package advance

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// generator is a used sequence in PostgreSQL that belongs to a column of a job. It shows the IDs of deleted rows.
type generator struct {
	pginspect.Generator
	column *column
	last   int64 // the furthest ID that it may have generated
	// poolEnd is the furthest ID in the counter's range that an application may have derived from last. It determines
	// only how far a counter moves, and never whether the generator counts.
	poolEnd int64
	// previous is the value of last when the job first read the sequence.
	previous int64
	// interleaved is set if its coming values lie between those of the counter. Its earlier values may not have.
	interleaved bool
}

func (g *generator) String() string {
	return fmt.Sprintf("the sequence %s in database %s",
		pgsql.Printable(g.Sequence.String()), pgsql.Printable(g.column.query.database))
}

// describe returns the part of Findings.Found that explains a move past the generator.
func (g *generator) describe() string {
	if g.poolEnd != g.last {
		return fmt.Sprintf(", sequence at %d, block to %d", g.last, g.poolEnd)
	}
	return fmt.Sprintf(", sequence at %d", g.last)
}

// generators reads the sequences that can have generated values of a counter, which is at the given position.
func (e *evidence) generators(ctx context.Context, p sequence.Params, at sequence.State) []*generator {
	var all []*generator
	seen := map[*pginspect.Sequence]bool{}

	for _, c := range e.columns {
		e.look(ctx, c.query.database, func(s *source) error {
			for _, found := range s.layout.Generators(c.schema, c.table, c.column) {
				if seen[found.Sequence] {
					continue
				}

				seen[found.Sequence] = true

				reach, used, err := found.ReadReach(ctx, s.conn)
				if pgclient.HasCode(err, "42501") { // insufficient_privilege
					e.warnOfFailedLook(c.query.database,
						explain(err)+". Grant the role SELECT on the sequence "+pgsql.Printable(found.Sequence.String()))
					continue
				}
				if err != nil {
					return err
				}

				if _, known := e.positions[found.Sequence]; !known {
					e.positions[found.Sequence] = reach.Last
				}

				g := &generator{Generator: found, column: c, previous: e.positions[found.Sequence]}
				g.setReach(reach, p, at)
				if used && g.overlaps(p, at) {
					all = append(all, g)
				}
			}

			return nil
		})
	}

	return all
}

// setReach records how far the generator has come, in relation to a counter at the given position.
func (g *generator) setReach(reach pginspect.Reach, p sequence.Params, at sequence.State) {
	g.last = reach.Last

	keepsItsResidue := sequence.Apart(g.Stored(0), g.Stored(g.Sequence.Increment), p.Increment)
	g.interleaved = keepsItsResidue && !sequence.Apart(g.last, at.LastValue, p.Increment)

	switch {
	case g.interleaved: // The IDs after its value are the counter's own.
		g.poolEnd = g.last
	case checkRange(p, reach.PoolEnd) != nil:
		g.poolEnd = end(p)
	default:
		g.poolEnd = reach.PoolEnd
	}
}

// overlaps reports whether the generator's range has any of the values that a counter has left.
func (g *generator) overlaps(p sequence.Params, at sequence.State) bool {
	s := g.Sequence
	startsLater := isAhead(p, after(end(p)), g.Stored(s.Start))
	endsEarlier := !isAhead(p, at, g.Stored(s.Unfed().Limit(nil)))
	sameDirection := s.Ascending() == (p.Increment > 0)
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
	all := e.generators(ctx, p, reached)
	if len(all) == 0 {
		return nil, nil
	}

	e.warnIfInUse(all)

	for _, q := range k.queries {
		sql := pgsql.Format("SELECT %s(v)::pg_catalog.int8 FROM %s", furthest(p), k.from(q))
		err := e.run.eachNumber(ctx, q, sql, func(number int64) error {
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

// vouches reports whether a generator at a value shows that the IDs before it are no strays. setval(max(id)) makes a
// sequence follow a placeholder, so a position in the last tenth of the range shows nothing.
func (e *evidence) vouches(p sequence.Params, value int64) bool {
	p = e.storable(p)
	if e.run.MaxGap != nil || checkRange(p, value) != nil {
		return false
	}

	return p.StepsLeft(value) >= p.StepsLeft(p.Start)/10
}

// vouchedFor returns the position from which a move needs a check for strays. The generator can be nil.
func (e *evidence) vouchedFor(p sequence.Params, from sequence.State, g *generator) sequence.State {
	if g != nil && isAhead(p, from, g.last) && e.vouches(p, g.last) {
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
	case gap > halfRange && !e.vouches(p, g.last):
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

	var id *int64
	e.look(ctx, g.column.query.database, func(s *source) error {
		from := sequence.Skip(p, reached, pginspect.DefaultMaxGap)
		id, _ = g.column.findBetween(ctx, s.conn, p, from, g.last) // Without an answer, the generator counts.
		return nil
	})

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
		c := g.Filled
		if c == nil || g.interleaved || g.Sequence.Note != nil {
			continue
		}

		action := "DROP DEFAULT"
		if c.Identity {
			action = "DROP IDENTITY"
		} else if c.Domain != "" {
			action = "SET DEFAULT NULL"
		}

		condition := ""
		if !g.Direct {
			condition = ", and if that table shares this numbering"
		}

		warn("inserts can still take IDs from %s, and seqd would return them again. Once a run has advanced this entry%s, run there: ALTER TABLE %s ALTER %s %s;",
			g, condition, c.Table.SQL(), pgsql.Identifier(c.Name), action)
	}
}
