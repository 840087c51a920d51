package advance

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// generator is a used sequence in PostgreSQL that belongs to a column of a job. It shows the IDs of deleted rows.
type generator struct {
	pginspect.Generator
	column *column
	last   int64 // the furthest ID that it may have generated
	// previous is the value of last when the job first read the sequence.
	previous int64
}

func (g *generator) String() string {
	return fmt.Sprintf("the sequence %s in database %s", pgsql.Printable(g.Sequence.String()), pgsql.Printable(g.column.query.database))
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

				last, used, err := found.ReadLast(ctx, s.conn)
				if err != nil {
					return fmt.Errorf("%s. Grant the role SELECT on the sequence %s", explain(err), pgsql.Printable(found.Sequence.String()))
				}

				if _, known := e.positions[found.Sequence]; !known {
					e.positions[found.Sequence] = found.Stored(last)
				}

				g := &generator{found, c, found.Stored(last), e.positions[found.Sequence]}
				if used && g.overlaps(p, at) {
					all = append(all, g)
				}
			}
			return nil
		})
	}
	return all
}

// overlaps reports whether the generator and a counter can ever return the same value. Separate ranges and interleaved
// values are the usual ways to run two generators side by side.
func (g *generator) overlaps(p sequence.Params, at sequence.State) bool {
	s := g.Sequence
	startsLater := isAhead(p, after(end(p)), g.Stored(s.Start))
	endsEarlier := !isAhead(p, at, g.Stored(s.Unfed().Limit(nil)))
	keepsItsResidue := sequence.Apart(g.Stored(0), g.Stored(s.Increment), p.Increment)
	isInterleaved := keepsItsResidue && !sequence.Apart(g.last, at.LastValue, p.Increment)

	return s.Ascending() == (p.Increment > 0) && !startsLater && !endsEarlier && !isInterleaved
}

// furthestGenerator returns the generator after which a counter must continue, or nil. The argument "reached" is the
// counter's position after the stored IDs. The function warns about each generator that it would be a guess to pass.
func (e *evidence) furthestGenerator(ctx context.Context, p sequence.Params, reached sequence.State, all []*generator) *generator {
	var furthest *generator
	for _, g := range all {
		if doubt := e.doubtAbout(ctx, p, reached, g); doubt != "" {
			if isAhead(p, reached, g.last) {
				e.warn("seqd does not continue after %s, which is at %d, because %s", g, g.last, doubt)
			}
		} else if furthest == nil || isAhead(p, after(furthest.last), g.last) {
			furthest = g
		}
	}
	return furthest
}

// lastGenerated returns the value after which keys or rows must continue, or nil. They share the generators, so the
// queries' numbers cannot show whether a generator is far from them.
func (e *evidence) lastGenerated(ctx context.Context, p sequence.Params) *int64 {
	start := sequence.State{LastValue: p.Start}
	all := e.generators(ctx, p, start)
	e.warnIfInUse(all)

	var last *int64
	for _, g := range all {
		if !leavesRoom(p, g.last) {
			e.warn("seqd does not continue after %s, because almost no values remain after %d", g, g.last)
		} else if last == nil || isAhead(p, after(*last), g.last) {
			last = &g.last
		}
	}
	return last
}

// leavesRoom reports whether a hundredth of a counter's range follows a value.
func leavesRoom(p sequence.Params, value int64) bool {
	return checkRange(p, value) == nil && p.StepsLeft(value) >= p.StepsLeft(p.Start)/100
}

// doubtAbout returns a reason not to trust the position of a generator, or "". setval(max(id)) makes a sequence follow a
// placeholder, or the IDs of another range.
func (e *evidence) doubtAbout(ctx context.Context, p sequence.Params, reached sequence.State, g *generator) string {
	const ifSo = ". If it has generated the IDs up to there, "
	gap := distance(reached.LastValue, g.last)

	switch limit := e.run.MaxGap; {
	case checkRange(p, g.last) != nil:
		return "that is beyond its range" + ifSo + "extend the range, and run the command again"
	case limit != nil && gap <= *limit:
		return ""
	case !leavesRoom(p, g.last):
		return fmt.Sprintf("almost no values would remain%spass --max-gap %d", ifSo, gap)
	case e.excludesIDs(ctx, p, reached, g):
		return fmt.Sprintf("the queries exclude later IDs of %s%spass --max-gap %d", g.column, ifSo, gap)
	}
	return ""
}

// excludesIDs reports whether a generator is among IDs that the queries do not return, and that are far from those that they do.
func (e *evidence) excludesIDs(ctx context.Context, p sequence.Params, reached sequence.State, g *generator) bool {
	var id *int64
	if !g.column.isText {
		e.look(ctx, g.column.query.database, func(s *source) error {
			// Without an answer, the generator counts.
			id, _ = g.column.findBetween(ctx, s.conn, p, sequence.Skip(p, reached, pginspect.DefaultMaxGap), g.last)
			return nil
		})
	}
	return id != nil
}

// warnIfInUse warns about the generators that an INSERT without an ID still calls.
func (e *evidence) warnIfInUse(all []*generator) {
	inUse := slices.DeleteFunc(slices.Clone(all), func(g *generator) bool { return g.Filled == nil || g.Sequence.Note != nil })
	for _, g := range inUse {
		action := "DROP DEFAULT"
		if g.Filled.Identity {
			action = "DROP IDENTITY"
		}
		e.warn("inserts can still take IDs from %s, and seqd would return them again. After a successful run, run there: ALTER TABLE %s ALTER %s %s;",
			g, g.Filled.Table.SQL(), pgsql.Identifier(g.Filled.Name), action)
	}
}
