package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// inspectTimeout limits the reading of one database's catalog, and also of its tables. Without it, a server that
// stops responding would stop the feeding of all other databases.
const inspectTimeout = 5 * time.Minute

// inspection is the full catalog of a database: its sequences with their columns and foreign keys. Reading it is
// expensive, so a poll reads it only if a sequence needs a block of values.
type inspection struct {
	db        *pginspect.Database
	sequences map[uint32]*pginspect.Sequence // By OID, with their original bounds.
	err       error                          // Why the catalog or the rows could not be read.
}

// inspect reads the catalog for the given sequences, which must all belong to the database of conn.
func inspect(ctx context.Context, conn *pginspect.Conn, members []*member) *inspection {
	in := &inspection{sequences: map[uint32]*pginspect.Sequence{}}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if in.db, in.err = pginspect.Read(ctx, conn); in.err != nil {
		return in
	}
	notes := map[uint32]*pginspect.Note{}
	for _, m := range members {
		notes[m.s.OID] = m.s.Note
	}
	for _, s := range in.db.Sequences {
		s.Note = notes[s.OID]
		in.sequences[s.OID] = s.Unfed()
	}
	return in
}

// readRows finds the furthest value in the columns of each sequence, and stores it in member.rows. The parameter
// "scan" is the size in bytes of the largest table to read without an index.
func (in *inspection) readRows(ctx context.Context, conn *pginspect.Conn, members []*member, scan int64) {
	if in.err != nil {
		return
	}
	byOID := map[uint32]*member{}
	in.db.Sequences = nil
	for _, m := range members {
		if s := in.sequences[m.s.OID]; s != nil {
			byOID[s.OID], in.db.Sequences = m, append(in.db.Sequences, s)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var conflicts []pginspect.Conflict
	conflicts, in.err = in.db.ReadValuesAhead(ctx, conn, scan)
	for _, c := range conflicts {
		m := byOID[c.Sequence.OID]
		m.rows = max(m.rows, m.direction().convert(c.Furthest))
	}
}

// unread returns an error if the sequence m or one of its columns could not be read.
func (in *inspection) unread(m *member) error {
	if in.err != nil {
		return fmt.Errorf("cannot inspect the database: %s", pginspect.Reason(in.err))
	}
	s := in.sequences[m.s.OID]
	if s == nil {
		return errChanged
	}
	for _, u := range in.db.Unread {
		if u.What == s.SQL() || slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return u.What == c.SQL() }) {
			return fmt.Errorf("cannot check %s", u)
		}
	}
	return nil
}

// check decides whether each sequence that needs a block of values can and should get one. It changes nothing in
// any database. The caller sets "failed" if a pattern of --only or --except matches no sequence.
func (f *Feeder) check(ctx context.Context, members []*member, failed bool) {
	cached := f.reuseVerdicts(members)
	shareVerdicts(members)
	inspections := map[*database]*inspection{}
	for db, candidates := range candidatesByDatabase(members) {
		in := inspect(ctx, db.target.conn, candidates)
		inspections[db] = in
		for _, m := range candidates {
			f.checkColumns(m, in)
		}
	}
	holdBackFirstRun(members, failed)
	for db, candidates := range candidatesByDatabase(members) {
		// Read the rows only for a sequence that is new or whose bounds have changed. A table can contain a
		// placeholder ID such as 2147483647. If other sequences had to move past such an ID, they could run out of
		// values.
		candidates = slices.DeleteFunc(candidates, func(m *member) bool { return m.need != needFirst && m.need != needBounds })
		inspections[db].readRows(ctx, db.target.conn, candidates, f.Scan)
		for _, m := range candidates {
			if m.need == needFirst { // A sequence that is already managed must get more values even if its table cannot be read.
				m.problem = inspections[db].unread(m)
			}
		}
	}
	holdBackFirstRun(members, failed)
	for _, j := range formJobs(members) {
		f.checkRoom(j)
	}
	for _, m := range members {
		if m.need == needFirst && !cached {
			m.history.verdict, m.history.checked = m.verdict, time.Now()
		}
	}
}

// reuseVerdicts tries to reuse the recent check results of the sequences that seqd feed does not manage, and
// reports whether it did. Otherwise a sequence that always fails its checks would make every poll read the full
// catalog. The results depend on each other, so either all of them are reused or none.
func (f *Feeder) reuseVerdicts(members []*member) bool {
	maxAge := min(6*f.Every, time.Minute)
	for _, m := range members {
		if h := m.history; m.need == needFirst && (h.verdict.passed() || time.Since(h.checked) > maxAge) {
			return false
		}
	}
	for _, m := range members {
		if m.need == needFirst {
			m.verdict = m.history.verdict
		}
	}
	return true
}

func candidatesByDatabase(members []*member) map[*database][]*member {
	candidates := map[*database][]*member{}
	for _, m := range members {
		if m.need != needNothing && m.passed() {
			candidates[m.db] = append(candidates[m.db], m)
		}
	}
	return candidates
}

var errNotOwner = errors.New("the connected role cannot alter the sequence, because it is not a member of the role that owns the sequence; see --print-grants")

// checkColumns updates m.limit and m.size from the sequence's columns, and checks that the sequence may be changed.
// It runs for every new block of values, because the columns may have been widened.
func (f *Feeder) checkColumns(m *member, in *inspection) {
	unread := in.unread(m)
	if s := in.sequences[m.s.OID]; unread == nil {
		m.limit = columnLimit(s)
		m.size = f.blockSize(m)
		if m.need == needFirst && !f.Only.Match(m.s) {
			m.leftAlone = damageFromJump(s)
		}
	}
	switch {
	case m.leftAlone != "":
	case !m.s.Alterable:
		m.problem = errNotOwner
	case m.need != needFirst:
	case unread != nil:
		m.problem = unread
	case !m.group.exists && slices.ContainsFunc(f.targets, func(t *target) bool { return t.err != nil }):
		m.problem = errors.New("cannot assign the sequence its first range of values: another database is unavailable, so seqd feed cannot check which values that database has used")
	}
}

// columnLimit returns the last value that is within the limits of both s and its columns. The result is a forward
// coordinate (see direction).
func columnLimit(s *pginspect.Sequence) int64 {
	limit := bounds(s).last
	for _, c := range s.Columns {
		if c.HoldsValues() {
			limit = min(limit, directionOf(s).convert(s.Limit(c)))
		}
	}
	return limit
}

// damageFromJump returns the reason why skipping a whole block of values could be harmful for s, or "" if it is
// harmless. A sequence with such a reason is managed only if --only names it.
func damageFromJump(s *pginspect.Sequence) string {
	const override = "; to let seqd feed manage it anyway, name it in --only"
	if s.InExtension {
		return "the sequence belongs to an extension" + override
	}
	smallKey := func(c *pginspect.Column) bool { return c.HoldsValues() && c.Type == pginspect.SmallInt }
	if s.Type == pginspect.SmallInt || slices.ContainsFunc(s.Columns, smallKey) {
		return "the sequence or one of its columns is a smallint, so the large ranges that seqd feed assigns would soon exhaust it" + override
	}
	for _, c := range s.References {
		if directionOf(s).convert(s.Limit(c)) < columnLimit(s) {
			return fmt.Sprintf("the foreign key column %s (%s) is narrower than the key that it references, so values assigned by seqd feed may not fit in it%s", c.SQL(), c.Type, override)
		}
	}
	return ""
}

// checkRoom checks that the job's new blocks of values are within the limits of the sequences and their columns. A
// sequence's first block must have the full size. A later block may be smaller. However, a sequence that moves
// discards the rest of its current block, so the new block must be larger than that rest.
func (f *Feeder) checkRoom(j job) {
	at := max(j.after(), j[0].group.reached)
	for _, m := range j {
		room, width, d := distance(at, m.limit), widthOf(m.s, m.size), m.direction()
		usable := uint64(0) // Size of the unused rest of the current block, which a move discards.
		if m.need == needMore && !m.extendable() {
			usable = distance(position(m.s), bounds(m.s).last)
		}
		switch {
		case m.need == needFirst && room < width:
			reason := fmt.Sprintf("a block of %d values does not fit between the last allocated value %d and the limit of %d in database %s", m.size, d.convert(at), d.convert(m.limit), m.db.name)
			for _, each := range j {
				each.leftAlone = reason
			}
			return
		case room/2 < stride(m.s) || room <= usable:
			m.problem = fmt.Errorf("too few values are left to assign to the sequence: values up to %d are allocated, and the limit of the sequence and its columns is %d; "+
				"change the sequence and its columns to bigint, or raise MAXVALUE", d.convert(at), d.convert(m.limit))
		}
		at += int64(min(room, width))
	}
	if j[0].need != needFirst {
		return
	}
	// A newly added database must not use up the values that the already managed databases need.
	for _, other := range j[0].group.members {
		if other.s.Note != nil && distance(at, other.limit) < widthOf(other.s, other.size) {
			j.fail(fmt.Errorf("this sequence would share a counter in seqd with sequence %s, whose limit is %d. Assigning values to this sequence would advance the counter too far for that limit; change the other sequence and its columns to bigint first",
				other, other.direction().convert(other.limit)))
		}
	}
}

// byUrgency sorts the jobs so that the sequence that will run out of values soonest comes first.
func byUrgency(jobs []job) {
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(a[0].timeLeft(), b[0].timeLeft()) })
}
