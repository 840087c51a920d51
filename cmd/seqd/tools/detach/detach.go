package detach

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// Options configures Return.
type Options struct {
	From  string             // Connection string of seqd. It is optional only with a single shard.
	To    string             // Connection string of the database to detach.
	Only  pginspect.Patterns // The sequences to detach; empty means all.
	Shard Shard
	Scan  int64 // Size limit for full table scans, in bytes.
	Log   *slog.Logger
}

// sharded reports whether the sequences become shards. A single shard without From only overrides checkAlone.
func (o *Options) sharded() bool { return o.Shard.Of > 0 && o.From != "" }

// Return detaches the sequences of a database from seqd feed and restores their original bounds.
//
// Without shards, each sequence continues from its current position, or after any later block that seqd has assigned.
// If its columns contain later values, such as rows from other servers, it continues after those. It ends before a
// value that is set aside, such as a placeholder.
//
// With shards, each sequence continues after the last value that seqd has allocated. The corresponding sequence in
// seqd then allocates no more values.
func Return(ctx context.Context, o Options) error {
	db, err := openDatabase(ctx, o.To)
	if err != nil {
		return err
	}
	defer db.conn.Close()

	seqd := &source{}
	if o.From != "" {
		if seqd, err = openSource(ctx, o.From); err != nil {
			return err
		}
		defer seqd.conn.Close()
	}

	members := o.selected(recognize(db, &seqd.sourceState))
	if len(members) == 0 {
		return fmt.Errorf("%s: no matching sequence in this database is managed by seqd feed", db.Server)
	}
	if err := o.check(ctx, db, members, &seqd.sourceState); err != nil {
		return err
	}

	detached := 0
	for _, m := range members {
		for _, text := range m.asides {
			o.Log.Warn("column needs attention", "database", db.Server, "sequence", m.s.SQL(), "detail", text)
		}

		err := o.detach(ctx, m, seqd)
		switch {
		case err == nil:
			o.Log.Info("detached sequence", "database", db.Server, "sequence", m.s.SQL())
			detached++
		case db.conn.IsClosed() || (seqd.conn != nil && seqd.conn.IsClosed()) || ctx.Err() != nil:
			return fmt.Errorf("%s: %s; detached %s so far, run the command again to detach the rest",
				m.s.SQL(), pgclient.Reason(err), phrase.Count(detached, "sequence"))
		default:
			o.Log.Warn("cannot detach sequence",
				"database", db.Server, "sequence", m.s.SQL(), "error", pgclient.Reason(err))
		}
	}

	if failed := len(members) - detached; failed > 0 {
		return fmt.Errorf("%s: detached %s and failed to detach %d; see the warnings above",
			db.Server, phrase.Count(detached, "sequence"), failed)
	}

	return nil
}

// check reads the furthest value in the columns of each sequence, and returns an error if any of them cannot be
// detached. It changes nothing.
func (o *Options) check(ctx context.Context, db *database, members []*member, src *sourceState) error {
	in := inspect(ctx, db, members, o.Scan)
	for _, m := range members {
		if err := o.checkUnique(m, src); err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
		if !o.sharded() {
			m.passOtherBlocks(src)
		}
	}

	rows := in.readRows(ctx, members, func(m *member) (int64, bool) {
		if o.sharded() {
			return max(position(m.s), position(src.counterOf(m))), true
		}
		return max(position(m.s), m.rows), true
	})

	in.passNearPlaceholders(ctx, rows)

	for _, m := range members {
		if err := in.unread(m); err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
		if !m.s.Alterable {
			return fmt.Errorf("%s: the connected role cannot alter the sequence, because it is not a member of the role that owns the sequence; see --print-grants", m)
		}

		m.setAside(append(m.original.SetAside(), rows[m].SetAside()...))
		for _, u := range m.original.Unverified() {
			m.asides = append(m.asides, u.String())
		}

		m.limit = bounds(m.original).last
		if rows[m].Far != nil {
			m.limit = m.direction().convert(rows[m].Far.Value) - 1
			m.asides = append(m.asides, fmt.Sprintf("the sequence will end at %d, before that value",
				m.direction().convert(m.limit)))
		}
	}

	return nil
}

// checkUnique returns an error if there is evidence that the detached sequence could return another database's values.
func (o *Options) checkUnique(m *member, src *sourceState) error {
	switch {
	case src.restored:
		return errors.New("seqd has been restored, so it may not know the latest blocks of all databases. Advance each fed sequence in seqd past them, and finish the restore (docs/postgresql-tools.md#seqd-return)")
	case o.sharded():
		return m.checkCounter(src)
	case o.Shard.Of == 0:
		return m.checkAlone(src)
	}

	return nil
}

// showsUsedValues reports whether a search of the columns of s finds the values that it has returned.
func showsUsedValues(s *pginspect.Sequence) bool {
	return len(s.Unverified()) == 0 && slices.ContainsFunc(s.Columns, (*pginspect.Column).HoldsValues)
}

// passOtherBlocks makes the sequence continue after every block that seqd has assigned, unless its own is the last one.
// A database whose records have expired may still be using such a block. The method warns if neither seqd nor a column
// shows the values that other databases have used.
func (m *member) passOtherBlocks(src *sourceState) {
	switch {
	case src.knowsBlock(m) && m.hasLaterBlocks(src):
		m.rows = position(src.counterOf(m))
	case !src.knowsBlock(m) && !showsUsedValues(m.original):
		m.asides = append(m.asides,
			"no column shows which values other databases have used, and the sequence may repeat them. "+
				"Use setval to advance it past their blocks. Before you detach another such sequence, pass the seqd server that fed it as --from")
	}
}

// hasLaterBlocks reports whether seqd has allocated values after the sequence's block that the sequence could reach.
// seqd must know that block.
func (m *member) hasLaterBlocks(src *sourceState) bool {
	return min(position(src.counterOf(m)), m.capacity()) > m.block().last
}

// capacity returns the last value that both the detached sequence and its columns allow, as a forward coordinate.
func (m *member) capacity() int64 {
	limit, _ := m.original.OwnCapacity()
	return m.direction().convert(limit)
}

// selected returns the sequences that seqd feed manages and that match o.Only. A sequence whose comment was
// overwritten can be recognized as managed only by asking seqd, which requires --from. Without --from, selected
// therefore warns about each sequence that has explicit bounds but no Note.
func (o *Options) selected(all []*member) (members []*member) {
	for _, m := range all {
		lowest, highest := m.s.Type.Bounds()
		switch {
		case len(o.Only) > 0 && !o.Only.Match(m.s):
		case m.s.Note != nil:
			members = append(members, m)
		case o.From == "" && !m.s.Cycle && m.s.Min != lowest && m.s.Max != highest:
			o.Log.Warn("sequence may have been managed by seqd feed: it has an explicit MINVALUE and MAXVALUE, but its comment contains no seqd feed state",
				"database", m.db.Server, "sequence", m.s.SQL(),
				"hint", "seqd feed stores its state in the comment of each sequence that it manages. If that comment has been replaced, run this command again with --from and the seqd server's connection string.")
		}
	}

	return members
}

// detachAttempts is the maximum number of attempts to lock a sequence. Each attempt waits for one second.
const detachAttempts = 5

// detach restores the original definition of one sequence and removes the Note from its comment, in one
// transaction.
func (o *Options) detach(ctx context.Context, m *member, seqd *source) (err error) {
	after := m.rows
	var shard Shard
	if o.sharded() {
		shard = o.Shard
		if after, err = seqd.freeze(ctx, seqd.counterOf(m), m, shard); err != nil {
			return err
		}
		// Skip past the existing rows by a multiple of the increment. An ORM may expand each value into a range of
		// IDs, and the ranges of different shards must stay aligned so that they do not overlap.
		if past := distance(after, m.rows); past > 0 {
			after += int64((past-1)/stride(m.s)+1) * int64(stride(m.s))
		}
	} else if seqd.knowsBlock(m) {
		// The sequence will use every value, so a database that checkAlone has missed must not be detached later.
		if err := seqd.update(ctx, func(ctx context.Context, tx pgclient.Tx) error {
			return claim(ctx, tx, seqd.resolve(m.key), Shard{Number: 1, Of: 1}, m.db.identity)
		}); err != nil {
			return err
		}
	}

	for attempt := 1; ; attempt++ {
		err := m.alter(ctx, func() pgsql.Text { return detachSQL(m.s, shard, after, m.limit) })
		if !pgclient.IsLockTimeout(err) {
			return err
		}

		age, blocked := m.oldestBlocker(ctx)
		if attempt == detachAttempts || age > detachAttempts*time.Second {
			return blocked
		}

		time.Sleep(200 * time.Millisecond) // Let the inserts that have queued behind the lock request finish.
	}
}

// detachSQL returns the statements that restore the original bounds of s. The argument "after" is a forward
// coordinate. If s has not reached it yet, the statements also move s past it. The sequence ends at the forward
// coordinate "limit" if that is before its original bound.
func detachSQL(s *pginspect.Sequence, shard Shard, after, limit int64) pgsql.Text {
	original := s.Unfed()
	d := directionOf(s)
	original.Min, original.Max = d.block(span{bounds(original).first, min(bounds(original).last, limit)}).Bounds()
	original.Start = min(max(original.Start, original.Min), original.Max)

	var first int64
	if shard.Of > 0 {
		first = shard.first(d.convert(max(after, position(s))), s.Increment)
	}
	if shard.Of > 1 {
		// A copy of the schema, or a RESTART, must stay in the shard's series. The sequence continues one step after
		// START, because the other tools would otherwise take it for unused.
		original.Start = first
		first += s.Increment * shard.Of
	}

	sql := pgsql.Format("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d START %d",
		s.SQL(), original.Min, original.Max, original.Start)
	switch {
	case shard.Of > 0:
		sql += pgsql.Format(" INCREMENT %d RESTART %d", s.Increment*shard.Of, first)
	case after > position(s): // The new position keeps the sequence's offset within its increment.
		past := pginspect.Conflict{Sequence: original, Furthest: d.convert(after)}.PastFurthest()
		sql += pgsql.Format("; SELECT pg_catalog.setval(%s, %d)", s.Literal(), past)
	}

	text, _, _ := pginspect.SplitComment(s.Comment) // A comment whose Note is damaged stays as it is.
	return sql + ";\n" + pginspect.CommentSQL(s, text)
}
