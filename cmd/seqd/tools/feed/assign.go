package feed

import (
	"context"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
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

// assign gives each sequence of the job a new block of values. The argument conns has a connection for each
// sequence. The argument wait is the longest time to wait for each sequence's lock. The result lists the
// assignments that were committed.
//
// All sequences are locked before the blocks are allocated, and stay locked until the blocks are applied. This has
// three effects:
//   - No sequence can advance into the new block of another.
//   - A lock timeout wastes no values.
//   - A failure before the first COMMIT leaves every target database unchanged.
//
// If a later COMMIT fails, the databases that have committed still have valid blocks.
func assign(ctx context.Context, src *source, j job, conns []*pginspect.Conn, wait time.Duration) (done []assignment, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait+readTimeout)
	defer cancel()
	locked := make(job, len(j))
	txs := make([]pginspect.Tx, len(j))
	for i, m := range j {
		if txs[i], err = conns[i].Begin(ctx, wait); err != nil {
			return nil, &databaseError{m.db.name, err}
		}
		defer func() { _ = txs[i].Rollback(ctx) }() // This does nothing after COMMIT.
		private := *m                               // The poll may still be reading m.
		locked[i] = &private
		if err := private.lock(ctx, txs[i]); err != nil {
			return nil, &databaseError{m.db.name, err}
		}
	}
	blocks, err := src.allocate(ctx, locked)
	if err != nil {
		return nil, err
	}
	all := make([]assignment, len(j))
	for i, m := range locked {
		if all[i], err = m.moveTo(blocks[i]); err != nil {
			return nil, err
		}
		if err := txs[i].DDL(ctx, all[i].sql()); err != nil {
			return nil, &databaseError{m.db.name, err}
		}
	}
	for i, tx := range txs {
		if err := tx.Commit(ctx); err != nil {
			return all[:i], &databaseError{j[i].db.name, err}
		}
	}
	return all, nil
}

// databaseError is an error from one of the databases of a job.
type databaseError struct {
	database string
	err      error
}

func (e *databaseError) Error() string { return "in " + e.database + ": " + pginspect.Reason(e.err) }

func (e *databaseError) Unwrap() error { return e.err }

// moveTo returns the assignment that gives m the block of values. It returns an error if the block is too small. It
// changes nothing.
func (m *member) moveTo(block span) (assignment, error) {
	a := assignment{member: m, block: block, extended: m.need == needMore && block.first == bounds(m.s).first}
	if a.extended {
		return a, nil
	}
	next, fits := firstValue(m.s, block)
	if !fits || block.first == block.last { // PostgreSQL requires MINVALUE to be less than MAXVALUE.
		return a, fmt.Errorf("the remaining values (%s) are too few for seqd feed to assign a new range to the sequence", m.direction().format(block))
	}
	a.next = next
	return a, nil
}

// floor returns the furthest value that m may have used outside its assigned blocks of values, for example before
// seqd feed managed it. The result is a forward coordinate (see direction).
func (m *member) floor() int64 {
	floor := int64(nowhere)
	if n := m.s.Note; n != nil && n.Floor != nil {
		floor = m.direction().convert(*n.Floor)
	}
	if m.foreign {
		floor = max(floor, position(m.s), m.rows)
	}
	return floor
}

// sql returns the statements that apply the assignment.
func (a assignment) sql() string {
	s, d := a.member.s, a.member.direction()
	lowest, highest := d.block(a.block).Bounds()
	alter := fmt.Sprintf("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d", s.SQL(), lowest, highest)
	if !a.extended {
		alter += fmt.Sprintf(" START %d RESTART", d.convert(a.next))
	}
	text, _, _ := pginspect.SplitComment(s.Comment) // member.decide has already rejected a comment that cannot be parsed.
	return alter + ";\n" + pginspect.CommentSQL(s, text, a.note())
}

// note returns the Note to store in the sequence's comment together with the new bounds.
func (a assignment) note() *pginspect.Note {
	m, d := a.member, a.member.direction()
	original := m.s.Unfed()
	n := &pginspect.Note{
		Block: d.block(a.block), Start: original.Start, Min: original.Min, Max: original.Max,
		Ends: d.convert(m.limit), Server: m.db.server, Key: m.key, Type: m.s.Type.String(),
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
			at = block.last
			if own := bounds(m.s); m.need == needMore && block.first-1 == own.last {
				block.first = own.first
			}
			a, err := m.moveTo(block)
			if m.problem = err; err == nil {
				all = append(all, a)
			}
		}
		reached[g] = at
	}
	return all
}
