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
)

// inspectTimeout limits the reading of one database's catalog, and also of its tables.
const inspectTimeout = 5 * time.Minute

// inspection is the full catalog of a database: its sequences with their columns and foreign keys. Reading it is
// expensive, so it is read only if a sequence needs a block of values.
type inspection struct {
	from      *database
	scan      int64 // Size in bytes of the largest table to read without an index.
	db        *pginspect.Database
	sequences map[uint32]*pginspect.Sequence // By OID, with their original bounds.
	err       error                          // Why the catalog or the rows could not be read.
}

// inspect reads the catalog for the given sequences, which must all belong to one database.
func inspect(ctx context.Context, members []*member, scan int64) *inspection {
	in := &inspection{from: members[0].db, scan: scan, sequences: map[uint32]*pginspect.Sequence{}}
	notes := map[uint32]*pginspect.Note{}
	for _, m := range members {
		notes[m.s.OID] = m.s.Note
	}

	in.query(ctx, func(ctx context.Context, conn *pgclient.Conn) (err error) {
		if in.db, err = pginspect.Read(ctx, conn); err != nil {
			return err
		}

		var wanted []*pginspect.Sequence
		for _, s := range in.db.Sequences {
			if note, ok := notes[s.OID]; ok {
				s.Note = note
				in.sequences[s.OID] = s.Unfed()
				wanted = append(wanted, in.sequences[s.OID])
			}
		}

		return in.db.ReadRetired(ctx, conn, wanted, scan)
	})

	return in
}

// query calls f with a connection, unless the inspection has already failed.
func (in *inspection) query(ctx context.Context, f func(context.Context, *pgclient.Conn) error) {
	if in.err != nil {
		return
	}
	ctx, cancel := in.from.whileAlive(ctx, inspectTimeout)
	defer cancel()
	in.err = in.from.target.use(ctx, func(conn *pgclient.Conn) error { return f(ctx, conn) })
}

func (m *member) setAside(asides []pginspect.Aside) {
	for _, a := range asides {
		m.asides = append(m.asides, a.String())
	}
}

// unread returns an error if the sequence m or one of its columns could not be read.
func (in *inspection) unread(m *member) error {
	if in.err != nil {
		return fmt.Errorf("cannot inspect the database: %s", pgclient.Reason(in.err))
	}

	s := in.sequences[m.s.OID]
	if s == nil {
		return errChanged
	}

	for _, u := range in.db.Unread {
		if u.What == s.String() ||
			slices.ContainsFunc(s.Columns, func(c *pginspect.Column) bool { return u.What == c.String() }) {
			return fmt.Errorf("cannot check %s", u)
		}
	}

	return nil
}

// check decides whether each sequence that needs a block of values can and should get one, and returns the jobs, the
// most urgent first. It changes nothing in any database. The caller sets "failed" if a pattern of --only or --except
// matches no sequence.
func (f *Feeder) check(ctx context.Context, members []*member, failed bool) []job {
	shareVerdicts(members)
	inspections := map[*database]*inspection{}
	for db, candidates := range candidatesByDatabase(members) {
		in := inspect(ctx, candidates, f.Scan)
		inspections[db] = in
		for _, m := range candidates {
			f.checkColumns(m, in)
		}
	}

	holdBackFirstRun(members, failed)
	checkRows(ctx, inspections, members)
	for db, candidates := range candidatesByDatabase(members) {
		inspections[db].readConstraints(ctx, candidates)
	}

	for _, m := range members {
		// A sequence that is already managed must get more values even if its table cannot be read.
		if m.pending() && m.need == needFirst {
			m.problem = cmp.Or(inspections[m.db].unread(m), m.untrustedInReach())
		}
	}

	holdBackFirstRun(members, failed)
	for _, j := range formJobs(members) {
		f.checkRoom(j)
	}

	for _, j := range formJobs(members) {
		j.checkConstraints()
	}

	jobs := formJobs(members)
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(a[0].timeLeft(), b[0].timeLeft()) })
	return jobs
}

func candidatesByDatabase(members []*member) map[*database][]*member {
	candidates := map[*database][]*member{}
	for _, m := range members {
		if m.pending() {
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
		f.fitToColumns(m, s)
		if m.need == needFirst && !f.selects(m) {
			m.leftAlone = m.damageFromJump(s)
		}

		for _, u := range s.Unverified() {
			m.asides = append(m.asides, u.String())
			if u.Risky && !f.selects(m) {
				unread = fmt.Errorf("%s. Check that it holds no value that the sequence has yet to return, and then name the sequence in --only; or use --except", u)
			}
		}
	}

	switch {
	case m.leftAlone != "":
	case !m.s.Alterable:
		m.problem = errNotOwner
	case m.need != needFirst:
	case unread != nil:
		m.problem = unread
	case !m.group.exists && m.incomplete &&
		!slices.ContainsFunc(m.group.members, func(other *member) bool { return other.db.fed }):
		// A new table in a managed database does not wait, because it would return the same values everywhere
		// meanwhile. When the unavailable database returns, it gets a block too, and any duplicates are reported.
		m.problem = errors.New("cannot assign the sequence its first range of values: another database is unavailable, so seqd feed cannot check which values that database has used")
	}
}

// fitToColumns sets m.limit and m.size from the columns of s, which is the inspected form of m. The blocks stay within
// the narrowest column as long as they can. After that, they must not stop the inserts into a wider column.
func (f *Feeder) fitToColumns(m *member, s *pginspect.Sequence) {
	d := m.direction()
	limit, narrowest := s.OwnCapacity()
	m.limit = d.convert(limit)
	m.size = f.blockSize(m)
	m.setAside(s.SetAside())

	at := max(position(m.s), m.group.reached)
	ceiling := d.convert(s.Ceiling())
	if m.need != needFirst && ceiling > m.limit && distance(at, m.limit) < widthOf(m.s, m.size) {
		m.asides = append(m.asides,
			fmt.Sprintf("%s cannot store values beyond %d, so inserts into its table will fail. Widen the column",
				narrowest, limit))
		m.limit = ceiling
		m.size = f.blockSize(m)
	}
}

// damageFromJump returns the reason why skipping a whole block of values could be harmful for s, or "" if it is
// harmless. A sequence with such a reason is managed only if --only names it.
func (m *member) damageFromJump(s *pginspect.Sequence) string {
	const override = "; to let seqd feed manage it anyway, name it in --only"
	if s.InExtension {
		return "the sequence belongs to an extension" + override
	}

	smallKey := func(c *pginspect.Column) bool { return c.HoldsValues() && c.InUse() && c.Type == pginspect.SmallInt }
	if s.Type == pginspect.SmallInt || slices.ContainsFunc(s.Columns, smallKey) {
		return "the sequence or one of its columns is a smallint, so the large ranges that seqd feed assigns would soon exhaust it" + override
	}
	if reserve := m.cacheReserve(); reserve > 0 && widthOf(s, reserve) > distance(position(s), m.limit)/100 {
		return fmt.Sprintf("with CACHE %d and max_connections %d, each block needs %d values, which would soon exhaust the sequence; lower its CACHE%s",
			s.Cache, m.db.connections, reserve, override)
	}

	for _, c := range s.References {
		if c.InUse() && directionOf(s).convert(s.Limit(c)) < m.limit {
			return fmt.Sprintf("the foreign key column %s (%s) is narrower than the key that it references, so values assigned by seqd feed may not fit in it%s",
				c.SQL(), c.Type, override)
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
		if m.suffices(m.reserved, j.after()) {
			continue
		}

		room := distance(at, m.limit)
		width := widthOf(m.s, m.size)
		d := m.direction()
		usable := uint64(0) // Size of the unused rest of the current block, which a move discards.
		if m.need == needMore && !m.extendable() {
			usable = distance(position(m.s), bounds(m.s).last)
		}

		switch {
		case m.need == needFirst && room < width:
			reason := fmt.Sprintf("a block of %d values does not fit between the last allocated value %d and the limit of %d in database %s",
				m.size, d.convert(at), d.convert(m.limit), m.db.name)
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
