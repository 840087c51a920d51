package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// Shard says which of several databases keeps which values once they count for themselves: the one
// with Number 1 of 2 gets every second value.
type Shard struct{ Number, Of int64 }

// first is the shard's first value behind another one. Shards that return at different times have
// different values, too: which are whose does not depend on behind.
func (s Shard) first(behind, increment int64) int64 {
	for v := behind + increment; ; v += increment {
		steps := (v - mod(v, increment)) / increment
		if mod(steps, s.Of) == s.Number%s.Of {
			return v
		}
	}
}

// mod is what is left of a division; it is never negative.
func mod(a, by int64) int64 {
	by = max(by, -by)
	return (a%by + by) % by
}

// Return makes the sequences of a database count for themselves again, with the bounds that they had
// before they were fed. Without shards each goes on where it stands, or behind the rows that came from
// other servers' blocks. With them it goes on behind all that seqd has given, which must answer for
// that, and gives nothing more. Tables of up to scan bytes are read as a whole where no index helps.
func Return(ctx context.Context, from, to string, shard Shard, scan int64, log *slog.Logger) error {
	t := &target{dsn: to}
	if err := t.connect(ctx); err != nil {
		return err
	}
	defer func() { _ = t.conn.Close(context.WithoutCancel(ctx)) }()
	alone := false
	if err := t.conn.QueryRow(ctx, nobodyIs).Scan(&alone); err != nil || !alone {
		return cmp.Or(err, fmt.Errorf("%s: seqd feed is running on this database; stop it first", pginspect.Where(t.conn)))
	}
	if err := t.read(ctx); err != nil {
		return fmt.Errorf("%s: %s", pginspect.Where(t.conn), pginspect.Reason(err))
	}
	all, err := t.reaches(ctx, scan)
	if err != nil {
		return fmt.Errorf("%s: %s", pginspect.Where(t.conn), pginspect.Reason(err))
	}
	seqd := source{dsn: from}
	if shard.Of > 1 {
		if err := seqd.connect(ctx); err != nil {
			return err
		}
		defer func() { _ = seqd.conn.Close(context.WithoutCancel(ctx)) }()
	}
	returned, kept := 0, 0
	for _, s := range t.db.Sequences {
		n, fed := t.notes[s.SQL()]
		if !fed {
			continue
		}
		r := all[s.SQL()]
		if r.unread != "" {
			return fmt.Errorf("%s: %s", s.SQL(), r.unread)
		}
		if shard.Of > 1 {
			at, err := seqd.end(ctx, s.SQL())
			if err != nil {
				return fmt.Errorf("%s: %s", s.SQL(), pginspect.Reason(err))
			}
			if s.Later(at, r.far) {
				r.far = at
			}
		}
		if err := t.giveBack(ctx, s, n, shard, r.far); t.conn.IsClosed() || ctx.Err() != nil {
			return fmt.Errorf("%s: %s; %d sequences were detached, run the command again to detach the rest", s.SQL(), pginspect.Reason(err), returned)
		} else if err != nil {
			log.Warn("cannot detach sequence", "database", t.db.Server, "sequence", s.SQL(), "error", pginspect.Reason(err))
			kept++
			continue
		}
		log.Info("detached sequence", "database", t.db.Server, "sequence", s.SQL())
		returned++
	}
	if kept > 0 {
		return fmt.Errorf("%s: detached %d sequences and failed to detach %d; see the warnings above", t.db.Server, returned, kept)
	}
	if returned == 0 {
		return fmt.Errorf("%s: no sequence in this database is managed by seqd feed", t.db.Server)
	}
	return nil
}

// giveBack makes one sequence as it was, in a transaction that takes away its note. It gives nothing
// up to far.
func (t *target) giveBack(ctx context.Context, s *pginspect.Sequence, n note, shard Shard, far int64) error {
	for try := 1; ; try++ {
		err := pgx.BeginFunc(ctx, t.conn, func(tx pgx.Tx) error {
			now, err := hold(ctx, tx, s, "1s")
			if err != nil {
				return err
			}
			words, _, err := split(now.Comment)
			if err != nil {
				return err
			}
			change := fmt.Sprintf("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d START %d", s.SQL(), n.Min, n.Max, n.Start)
			if shard.Of > 1 {
				change += fmt.Sprintf(" INCREMENT %d RESTART %d", s.Increment*shard.Of, shard.first(far, s.Increment))
			} else if s.Later(far, now.Last) {
				change += fmt.Sprintf("; SELECT setval(%s, %d)", s.Literal(), far)
			}
			_, err = tx.Exec(ctx, change+"; "+comment(s, words, nil))
			return err
		})
		if err == nil || try == 20 || !pginspect.Locked(err) {
			return err
		}
		if ctx.Err() != nil {
			return errors.New("canceled")
		}
	}
}
