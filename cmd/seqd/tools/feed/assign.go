package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// assignment describes the new block of values of one sequence.
type assignment struct {
	// member is the sequence as it was immediately before the change.
	member *member
	block  span
	// next is the value at which the sequence restarts, as a forward coordinate (see direction). It is unused if
	// the sequence's current block of values is only extended.
	next     int64
	extended bool
}

// assign gives each sequence of the job a new block of values. The argument wait is the longest time to wait for each
// sequence's lock. The result lists the assignments that were committed.
//
// Invariant: while a sequence is locked, assign talks only to its database. The blocks are therefore allocated first,
// and then applied one by one. A block that could not be applied stays reserved for the next attempt.
//
// The first sequence of a job gets the lowest block, which the others can enter until they have their own. It is
// therefore changed last, and continues after the values that they have reached.
func assign(ctx context.Context, src *source, j job, wait time.Duration) (done []assignment, err error) {
	j = j.snapshot()
	if len(j) > 1 { // A trial makes it unlikely that only some of the databases change.
		for _, m := range j {
			if err := m.locked(ctx, wait, func(ctx context.Context, tx pgclient.Tx) error {
				return cmp.Or(tx.DDL(ctx, pginspect.CommentSQL(m.s, m.s.Comment, nil)), errTrial)
			}); !errors.Is(err, errTrial) {
				return nil, err
			}
		}
	}

	blocks, err := src.allocate(ctx, j)
	if err != nil {
		return nil, err
	}

	for i, m := range slices.Backward(j) {
		var a assignment
		if err := m.locked(ctx, wait, func(ctx context.Context, tx pgclient.Tx) (err error) {
			if j.after() >= blocks[i].last {
				return errChanged
			}
			if a, err = m.moveTo(blocks[i], j.after()); err != nil {
				return err
			}
			return tx.DDL(ctx, a.sql())
		}); err != nil {
			return done, err
		}

		done = append(done, a)
	}

	return done, nil
}

// errTrial rolls back a transaction that has only checked whether a sequence can be changed.
var errTrial = errors.New("trial succeeded")

// locked runs f in a transaction that has locked the sequence. f must not wait for any other server.
func (m *member) locked(ctx context.Context, wait time.Duration, f func(context.Context, pgclient.Tx) error) error {
	ctx, cancel := m.db.whileAlive(ctx, wait+readTimeout)
	defer cancel()

	err := m.db.target.use(ctx, func(conn *pgclient.Conn) error {
		return conn.Transact(ctx, wait, func(tx pgclient.Tx) error {
			if err := m.lock(ctx, tx); err != nil {
				return err
			}
			return f(ctx, tx)
		})
	})
	if err != nil {
		return &databaseError{m.db.name, err}
	}

	return nil
}

// unapplied returns the part of a block from seqd's record of m that the sequence has not received yet.
func (m *member) unapplied(recorded span) span {
	if n := m.s.Note; n != nil {
		last := m.direction().span(n.Block).last
		if last >= recorded.last {
			return noBlock
		}
		recorded.first = max(recorded.first, last+1)
	}

	return recorded
}

// suffices reports whether a reserved block has enough values after the given one to be used instead of a new block.
// Half of the wanted size is enough, so that a changing rate does not waste a block at every attempt.
func (m *member) suffices(reserved span, after int64) bool {
	if reserved.empty() || reserved.last > m.limit {
		return false
	}
	room := distance(max(reserved.first-1, after), reserved.last)
	return room >= widthOf(m.s, m.size)/2 || (reserved.last == m.limit && room/2 >= stride(m.s))
}

// databaseError is an error from one of the databases of a job.
type databaseError struct {
	database string
	err      error
}

func (e *databaseError) Error() string { return "in " + e.database + ": " + pgclient.Reason(e.err) }

func (e *databaseError) Unwrap() error { return e.err }

// moveTo returns the assignment that gives m the block of values, in which it continues after the given value. It
// returns an error if the block is too small. It changes nothing.
func (m *member) moveTo(block span, after int64) (assignment, error) {
	a := assignment{member: m, block: block, extended: m.need == needMore && block.first == bounds(m.s).first}
	if a.extended {
		return a, nil
	}

	next, fits := firstValue(m.s, span{max(block.first, after+1), block.last})
	if !fits || block.first == block.last { // PostgreSQL requires MINVALUE to be less than MAXVALUE.
		return a, fmt.Errorf("the remaining values (%s) are too few for seqd feed to assign a new range to the sequence",
			m.direction().format(block))
	}

	a.next = next
	return a, nil
}

// floor returns the furthest value that m may have used outside its assigned blocks of values, for example before
// seqd feed managed it. The result is a forward coordinate (see direction).
func (m *member) floor() int64 {
	if m.foreign {
		return max(m.notedFloor(), position(m.s), m.rows)
	}
	return m.notedFloor()
}

// notedFloor returns the floor in the sequence's Note, or nowhere.
func (m *member) notedFloor() int64 {
	if n := m.s.Note; n != nil && n.Floor != nil {
		return m.direction().convert(*n.Floor)
	}
	return nowhere
}

// sql returns the statements that apply the assignment.
func (a assignment) sql() pgsql.Text {
	s, d := a.member.s, a.member.direction()
	lowest, highest := d.block(a.block).Bounds()
	alter := pgsql.Format("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d", s.SQL(), lowest, highest)
	if !a.extended {
		alter += pgsql.Format(" START %d RESTART", d.convert(a.next))
	}

	// member.decide has already rejected a comment that cannot be parsed.
	text, _, _ := pginspect.SplitComment(s.Comment)
	return alter + ";\n" + pginspect.CommentSQL(s, text, a.note())
}

// note returns the Note to store in the sequence's comment together with the new bounds.
func (a assignment) note() *pginspect.Note {
	m := a.member
	d := a.member.direction()
	original := m.s.Unfed()
	n := &pginspect.Note{
		Block:  d.block(a.block),
		Start:  original.Start,
		Min:    original.Min,
		Max:    original.Max,
		Ends:   d.convert(*cmp.Or(m.outerLimit, &m.limit)),
		Server: m.db.server,
		Key:    m.key,
		Type:   m.s.Type.String(),
	}

	since := a.next
	if before := used(m); !before.empty() || a.extended {
		since = before.first
	}

	n.Since = new(d.convert(since))
	if floor := m.floor(); floor != nowhere {
		n.Floor = new(d.convert(floor))
	}
	if m.s.Note != nil {
		n.Previous = &m.s.Note.Block
	}

	return n
}

// preview returns the assignments that the jobs would make if nothing else changed.
func preview(jobs []job) (all []assignment) {
	reached := map[*group]int64{}
	for _, j := range jobs {
		g := j[0].group
		at, ok := reached[g]
		if !ok {
			at = g.reached
		}

		at = max(at, j.after())
		for _, m := range j {
			block := span{at + 1, at + int64(min(widthOf(m.s, m.size), distance(at, m.limit)))}
			if m.suffices(m.reserved, j.after()) {
				block = m.reserved
			}

			at = max(at, block.last)
			if own := bounds(m.s); m.need == needMore && block.first-1 == own.last {
				block.first = own.first
			}

			a, err := m.moveTo(block, j.after())
			m.problem = err
			if err == nil {
				all = append(all, a)
			}
		}

		reached[g] = at
	}

	return all
}
