package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pginspect"
)

// One fault can hide another. An exhausted sequence cannot reach the IDs beyond its limit, and a sequence that is
// behind has not yet reached a constraint. This file examines each sequence as its fix would leave it. It completes the
// fix where it can, and otherwise says what will still be wrong.

// movedPast returns a copy of s whose last value is the given one, unless s is already further.
func movedPast(s *pginspect.Sequence, value int64) *pginspect.Sequence {
	after := *s
	if !s.Later(s.Last, value) {
		after.Last = value
		after.Called = true
	}
	return &after
}

// checkFilled returns a finding if the fix of a near collision would exhaust s. The argument found holds the findings
// about the collisions of s.
func checkFilled(s *pginspect.Sequence, found []Finding) []Finding {
	for _, behind := range found {
		if behind.after == nil || !behind.imminent || behind.column.Untrusted {
			continue
		}

		limit, by := s.Capacity()
		if !imminent(s, behind.after.Left(limit)) {
			continue
		}

		f := newFinding(Ends, behind.Level, s, behind.column)
		f.imminent = true
		f.Text = fmt.Sprintf("%s has few or no unused values left, because %s contains IDs up to or near the limit, %d",
			s.SQL(), behind.Column, limit)
		f.extend(s, by, limit)

		return []Finding{f}
	}

	return nil
}

// foresee completes the findings whose fixes would not be enough for the next inserts. Unless mayAdvance is set, it
// only describes the rows that a fix would uncover.
func (e *examiner) foresee(ctx context.Context, found []Finding, mayAdvance bool) error {
	// The sequences were searched only within their present bounds, and not at all if they have CYCLE.
	redefined := &examiner{conn: e.conn, db: &pginspect.Database{}, scan: e.scan}
	owners := map[*pginspect.Sequence]*Finding{}
	for i := range found {
		if f := &found[i]; f.after != nil && f.SQL != nil && (f.Kind == Ends || f.Kind == Cycles) {
			redefined.db.Sequences = append(redefined.db.Sequences, f.after)
			owners[f.after] = f
		}
	}

	if len(owners) > 0 {
		if err := redefined.readCollisions(ctx); err != nil {
			return err
		}
	}

	for _, b := range redefined.collisions {
		owners[b.Sequence].passHiddenRows(b, mayAdvance)
	}

	extended := map[*pginspect.Sequence]bool{}
	for _, f := range owners {
		extended[f.sequence] = extended[f.sequence] || f.Kind == Ends
	}

	for i := range found {
		if f := &found[i]; f.after != nil && f.SQL != nil && !strings.Contains(f.Text, stillFails) {
			f.addRemainingFault(e.acceptance, extended[f.sequence])
		}
	}

	return nil
}

// passHiddenRows adds a collision that the fix would uncover to f. If the collision is near, the fix also advances the
// sequence. Its first statement has already locked the sequence.
func (f *Finding) passHiddenRows(b collision, mayAdvance bool) {
	s := f.sequence
	if f.Kind == Ends && !s.Later(b.Last, s.Limit(nil)) {
		return // A finding of the kind Behind covers these rows.
	}

	f.Text += fmt.Sprintf(". %s also contains later IDs, up to %d", b.Column.SQL(), b.Furthest)
	move := checkCollision(b)[0]
	switch {
	case !move.imminent:
	case mayAdvance && f.Kind == Ends && move.SQL != nil && move.Risk == "" && !b.Column.Untrusted:
		f.Risk += " If another database generates the later IDs, do not apply the fix, because both would then generate the same IDs."
		f.Text += fmt.Sprintf(", so the fix also advances the sequence past %d", move.after.Last)
		f.SQL, f.after = append(f.SQL, move.SQL[1:]...), movedPast(f.after, move.after.Last)
	default:
		f.Text += ". " + stillFails + ", as duplicates. Run this command again then"
	}
}

// stillFails begins the warning that a fix is not enough.
const stillFails = "After the fix, inserts can still fail"

// addRemainingFault adds to the text of f why inserts would fail after its fix, if they would. The argument extended
// reports whether some fix raises the sequence's limit.
func (f *Finding) addRemainingFault(a acceptance, extended bool) {
	s := f.after
	for _, c := range s.Columns {
		if !c.HoldsValues() || !c.InUse() {
			continue
		}

		constraints := a.constraints[c]
		if slices.Contains(f.exclusive, c.Table.OID) { // The fix changes the column.
			c = c.Widened()
		}
		if r := nextRejected(s, c, constraints); r.by != "" {
			f.Text += fmt.Sprintf(". %s, because %s rejects the value %d", stillFails, r.by, r.value)
			return
		}
	}

	limit, _ := s.Capacity()
	isRaised := (extended && f.Kind != Ends) || len(f.exclusive) > 0
	if !isRaised && imminent(s, s.Left(limit)) {
		f.Text += fmt.Sprintf(". %s, because the last usable value is %d", stillFails, limit)
	}
}
