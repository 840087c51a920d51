package seqsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pginspect"
)

// In a migration, the source has generated the IDs, so its positions show what is in use. After a restore, the target
// itself has generated IDs that it has forgotten. The only evidence is then what the source has stored. A sequence
// without such evidence is reported as unchecked, never as up to date.

// prepareChecks reads what whyUnchecked needs to know about the target db. It returns an error if a run on a restored
// target could succeed without checking the sequences that the user means.
func (db *database) prepareChecks(ctx context.Context) error {
	switch {
	case !db.isSeqd:
		return nil
	case db.restored && len(db.Sequences) == 0:
		return fmt.Errorf("%s has no sequences; check the database name in --to", pginspect.Where(db.conn))
	}
	return db.wrap(db.readKeys(ctx))
}

// checkDirection returns an error if a restored source has yet to return IDs that the target already uses, and that the
// target's own sequences have not generated. The user has then probably swapped the two databases. A migration from a
// node whose restore is complete passes this check.
func checkDirection(ctx context.Context, source, target *database, pairs []*pair, o Options, r *Report) error {
	if !source.restored || target.restored {
		return nil
	}
	const swap = "To advance the restored node's sequences, swap --from and --to"
	r.add(Note, r.Source, "the source is a restored seqd node, and this command changes only the target. "+swap)
	var searches []*search
	var sources []*pginspect.Sequence
	for _, p := range pairs {
		if p.source != nil && p.failure == "" && !p.cycles() {
			searches, sources = append(searches, &search{pair: p, sequence: p.target}), append(sources, p.source)
		}
	}
	target.SearchNonUnique = true
	furthest, err := target.probe(ctx, searches, o.Scan, func(*search) point { return end })
	target.SearchNonUnique = false
	if err != nil {
		return err
	}
	// The source may have generated the newest rows after its positions were read.
	if err := source.ReadPositions(ctx, source.conn, sources); err != nil {
		return source.wrap(err)
	}
	for i, s := range searches {
		var evidence string
		switch t := s.target; {
		case furthest[i] != nil && furthest[i].at >= next(s.source):
			evidence = furthest[i].describe(t, "target")
		case t.Note != nil && pointOf(t, t.Limit(nil)) >= next(s.source):
			evidence = fmt.Sprintf("seqd feed has assigned the target a range of IDs that ends at %d", t.Limit(nil))
		default:
			continue
		}
		return fmt.Errorf("the source is a restored seqd node whose sequence %s returns %s next, but %s. %s. "+
			"If the direction is correct, delete checklist.tsv in the node's data directory, and restart the node",
			s.source.SQL(), nextValue(s.source, next(s.source)), evidence, swap)
	}
	return nil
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

// readKeys sets db.keys. db must be a seqd server.
func (db *database) readKeys(ctx context.Context) error {
	db.keys = map[uint32]keyState{}
	rows, err := db.conn.Query(ctx, "SELECT sequence::oid, suspended FROM seqd.stat_keys()")
	if err == nil {
		var oid uint32
		var suspended bool
		_, err = pgx.ForEachRow(rows, []any{&oid, &suspended}, func() error {
			if db.keys[oid] = hasKeys; suspended {
				db.keys[oid] = keysSuspended
			}
			return nil
		})
	}
	// A release without keys reports 3F000 (invalid_schema_name) or 42883 (undefined_function).
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) && (pg.Code == "3F000" || pg.Code == "42883") {
		return nil
	}
	return err
}

// keyState describes the counters per key of a sequence in seqd. The zero value means that there are none.
type keyState int

const (
	hasKeys keyState = iota + 1
	keysSuspended
)

// needsEvidence reports whether the target may have generated IDs with t, a sequence that the source does not have.
// Only the restored node knows of a restore. On other nodes, the result is therefore true for any sequence that seems
// to supply IDs to PostgreSQL.
func needsEvidence(source, target *database, t *pginspect.Sequence) bool {
	return target.restored || target.isSeqd && !source.isSeqd && !hasIDColumn(t)
}

func hasIDColumn(s *pginspect.Sequence) bool {
	return slices.ContainsFunc(s.Columns, (*pginspect.Column).HoldsValues)
}

// whyUnchecked returns why the pair's target is not known to be safe even if it has reached its goal, and what to do.
// It returns "" if the target is safe.
func (p *pair) whyUnchecked(source, target *database) string {
	s, t := p.source, p.target
	switch keys := target.keys[t.OID]; {
	case keys == keysSuspended:
		return "the sequence is suspended, and seqd sync does not check counters per key. Load its keys if it has any, resume it, and run the command again"
	case keys == hasKeys && target.restored:
		return "seqd sync does not check counters per key. Insert the last value of each key into sequence_keys, and then use --except"
	case s == nil && needsEvidence(source, target, t):
		return fmt.Sprintf("no sequence of the source is paired with it, so it was compared with no ID of the source. To check it, run "+
			"CREATE SEQUENCE NAME OWNED BY TABLE.COLUMN on the source, and pass --map NAME=%s. If the source does not store its IDs, %s", t.SQL(), advanceManually)
	case s == nil || !target.restored:
		return ""
	case source.restored:
		return "the source was restored too, so it may lack the same IDs; pass the database that stores the IDs as --from"
	case s.Note != nil, source.isSeqd: // The source's block or position is the evidence.
		return ""
	case p.cycles():
		return "the sequence has CYCLE, so the IDs in tables do not show its position. Set it with setval, and then use --except"
	case len(s.Columns) == 0:
		return fmt.Sprintf("no column of the source is known to hold its IDs. To check it, run "+
			"ALTER SEQUENCE %s OWNED BY TABLE.COLUMN on the source. If the source does not store its IDs, %s", s.SQL(), advanceManually)
	case hasExplicitLimit(s) && pointOf(s, s.Limit(nil)) < next(t):
		return fmt.Sprintf("IDs beyond %d were not read, because the source's sequence ends there. Extend that sequence's range, or %s", s.Limit(nil), advanceManually)
	}
	for _, c := range s.Columns {
		if why := c.WhyNotSearchable(); why != "" {
			return fmt.Sprintf("column %s on the source was not checked, because %s. Instead, %s", c.SQL(), why, advanceManually)
		}
	}
	return ""
}

const advanceManually = "pass the last ID in use to seqd.advance, and then use --except"

// describeLabeled adds the line for a sequence that exists only on the target and has the label option "values".
func (r *Report) describeLabeled(source, target *database, t *pginspect.Sequence) {
	text := "seqd sync does not check sequences with the label option values=" + t.Values
	if needsEvidence(source, target, t) {
		r.add(Unchecked, t.SQL(), text+"; "+checkLabeled(t.Values))
	} else {
		r.add(Note, t.SQL(), text)
	}
}

// checkLabeled tells the user how to check a sequence with the given label option "values".
func checkLabeled(values string) string {
	if values == "shuffled" {
		return "call nextval until last_value is past the seqd.position_of of every ID in use, and then use --except"
	}
	return advanceManually
}
