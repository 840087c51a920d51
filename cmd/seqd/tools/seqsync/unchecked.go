package seqsync

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// In a migration, the source has generated the IDs, so its positions show what is in use. After a restore, the target
// itself has generated IDs that it has forgotten. The only evidence is then what the source has stored. A sequence
// without such evidence is reported as unchecked, never as up to date.

// readHeld sets db.held.
func (db *database) readHeld(ctx context.Context) error {
	if !db.restored {
		return nil
	}
	db.held = map[uint32]bool{}
	var oid uint32
	return db.conn.Each(ctx, "SELECT sequence::oid FROM seqd.suspended_sequences() WHERE cause = 'held'",
		[]any{&oid}, func() { db.held[oid] = true })
}

// noteHeld reminds the user that the command resumes nothing.
func (r *Report) noteHeld(target *database) {
	if len(target.held) > 0 {
		r.add(Note, r.Target, "the sequences stay held. When you have covered every database that stores their IDs, "+
			"call seqd.resume for each one, and follow the hint if that fails. Then call seqd.end_hold")
	}
}

// checkNotEmpty returns an error if a run on the restored target db would succeed without checking any sequence.
func (db *database) checkNotEmpty() error {
	if db.restored && len(db.Sequences) == 0 {
		return fmt.Errorf("%s has no sequences; check the database name in --to", pgclient.Where(db.conn))
	}
	return nil
}

// supplies reports whether the target has generated the IDs in the columns of s, a sequence of the source. After the
// hold, no node knows of a restore. The sign is then that s does nothing but name a column.
func supplies(source, target *database, s *pginspect.Sequence) bool {
	return target.restored || (target.isSeqd && !source.isSeqd && isUnused(s) && hasIDColumn(s) &&
		!slices.ContainsFunc(s.Columns, (*pginspect.Column).UsesSequence))
}

// checkExcept returns an error if a wildcard leaves no sequence of a restored target selected. Other steps may cover
// every sequence, but only a list of names shows that the user has considered each one.
func checkExcept(target *database, selected int, except pginspect.Patterns) error {
	if !target.restored || selected > 0 {
		return nil
	}

	for _, pattern := range except {
		if strings.Contains(pattern, "*") && len(target.matching(pattern)) > 0 {
			return fmt.Errorf("--except %q leaves no sequence of the restored target to check; if other steps cover them all, list their names without *", pattern)
		}
	}

	return nil
}

// needsEvidence reports whether the target may have generated IDs with t, a sequence that the source does not have.
// On a node that knows of no restore (see supplies), the result is true for any sequence that seems
// to supply IDs to PostgreSQL, unless other sequences show that this is a migration.
func needsEvidence(source, target *database, t *pginspect.Sequence) bool {
	return target.restored || (target.isSeqd && !source.isSeqd && !target.continues && !hasIDColumn(t))
}

func hasIDColumn(s *pginspect.Sequence) bool {
	return slices.ContainsFunc(s.Columns, (*pginspect.Column).HoldsValues)
}

// whyUnchecked returns why the pair's target is not known to be safe even if it has reached its goal, and what to do.
// It returns "" if the target is safe.
func (p *pair) whyUnchecked(source, target *database) string {
	s := p.source
	t := p.target
	switch keys := target.keysOf(t.OID); {
	case s != nil && source.held[s.OID]:
		return "the sequence is held on the source, so later values may be in use. Finish the restore there, and run the command again"
	case keys.suspended && !target.held[t.OID]:
		return "the sequence is suspended on the target. Load its keys if it has any, resume it, and run the command again"
	case keys.exist && target.restored:
		return "the restore may have lost counters per key. Insert the last value of each key into sequence_keys, " +
			"pass the last ID without a key, if any, to seqd.advance, and then use --except"
	case s == nil && needsEvidence(source, target, t):
		return fmt.Sprintf("no sequence of the source is paired with it, so it was compared with no ID of the source. To check it, run "+
			"CREATE SEQUENCE NAME OWNED BY TABLE.COLUMN on the source, and pass --map NAME=%s. If the source does not store its IDs, %s",
			t.SQL(), advanceManually)
	case s == nil || !target.restored:
		return ""
	case source.restored:
		return "the source was restored too, so it may lack the same IDs; pass the database that stores the IDs as --from"
	case s.Note != nil, source.isSeqd: // The source's block or position is the evidence.
		return ""
	case s.Cycle, t.Cycle:
		return "the sequence has CYCLE, so the IDs in tables do not show its position. Set it with setval, and then use --except"
	case len(s.Columns) == 0:
		return fmt.Sprintf("no column of the source is known to hold its IDs. To check it, run "+
			"ALTER SEQUENCE %s OWNED BY TABLE.COLUMN on the source. If the source does not store its IDs, %s",
			s.SQL(), advanceManually)
	case hasExplicitLimit(s) && pointOf(s, s.Limit(nil)) < next(t):
		return fmt.Sprintf("IDs beyond %d were not read, because the source's sequence ends there. Extend that sequence's range, or %s",
			s.Limit(nil), advanceManually)
	}

	for _, c := range s.Columns {
		if why := c.WhyNotSearchable(); why != "" {
			return fmt.Sprintf("column %s on the source was not checked, because %s. Instead, %s",
				c.SQL(), why, advanceManually)
		}
	}

	return ""
}

const advanceManually = "pass the last ID in use to seqd.advance, and then use --except"

// describeLabeled adds the line for a sequence that exists only on the target and has the label option "values".
func (r *Report) describeLabeled(source, target *database, t *pginspect.Sequence) {
	text := "seqd sync does not check sequences with the label option values=" + t.Values
	if needsEvidence(source, target, t) {
		r.add(Unchecked, t.String(), text+"; "+checkLabeled(t.Values))
	} else {
		r.add(Note, t.String(), text)
	}
}

// checkLabeled tells the user how to check a sequence with the given label option "values".
func checkLabeled(values string) string {
	if values == "shuffled" {
		return "pass the IDs in use to seqd.advance_shuffled, and then use --except"
	}
	return advanceManually
}
