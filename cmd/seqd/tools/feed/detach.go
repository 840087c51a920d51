package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Shard selects the values that a database keeps after it is detached from seqd feed. Shard Number of Of (counting
// from 1) uses every Of-th value, so the databases never overlap.
type Shard struct{ Number, Of int64 }

// first returns the shard's first value that comes later than after. The shard that a value belongs to does not
// depend on after, so shards that are detached at different times do not overlap either.
func (s Shard) first(after, increment int64) int64 {
	for v := after + increment; ; v += increment {
		steps := (v - mod(v, increment)) / increment
		if mod(steps, s.Of) == s.Number%s.Of {
			return v
		}
	}
}

// mod returns the non-negative remainder of a divided by by.
func mod(a, by int64) int64 {
	by = max(by, -by)
	return (a%by + by) % by
}

// Return detaches the sequences of the database to from seqd feed and restores their original bounds.
//
// Without shards, each sequence continues from its current position, or after the last value in its columns if rows
// from other servers' blocks are further along. With shards, it continues after the last value that seqd has
// allocated. In that case seqd must be reachable at from, and it allocates no more values from that sequence.
//
// If no index can be used, tables of up to scan bytes are read with a full scan.
func Return(ctx context.Context, from, to string, shard Shard, scan int64, log *slog.Logger) error {
	t := &target{dsn: to}
	if err := t.connect(ctx); err != nil {
		return err
	}
	defer func() { t.conn.Close() }()
	alone := false
	if err := t.conn.QueryRow(ctx, tryExclusiveFeedLock).Scan(&alone); err != nil || !alone {
		return cmp.Or(err, fmt.Errorf("%s: seqd feed is running on this database; stop it first", pginspect.Where(t.conn)))
	}
	if err := t.read(ctx); err != nil {
		return fmt.Errorf("%s: %s", pginspect.Where(t.conn), pginspect.Reason(err))
	}
	all, err := t.readExtents(ctx, scan)
	if err != nil {
		return fmt.Errorf("%s: %s", pginspect.Where(t.conn), pginspect.Reason(err))
	}
	seqd := source{dsn: from}
	if shard.Of > 1 {
		if err := seqd.connect(ctx); err != nil {
			return err
		}
		defer func() { seqd.conn.Close() }()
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
			at, err := seqd.freeze(ctx, s.SQL())
			if err != nil {
				return fmt.Errorf("%s: %s", s.SQL(), pginspect.Reason(err))
			}
			if s.Later(at, r.far) {
				r.far = at
			}
		}
		if err := t.detach(ctx, s, n, shard, r.far); t.conn.IsClosed() || ctx.Err() != nil {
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

// detach restores the original definition of one sequence and removes its note, in one transaction. The sequence
// continues after far. Lock timeouts are retried.
func (t *target) detach(ctx context.Context, s *pginspect.Sequence, n note, shard Shard, far int64) error {
	for try := 1; ; try++ {
		err := t.conn.Transact(ctx, 20*time.Second, func(tx pginspect.Tx) error {
			now, err := lockSequence(ctx, tx, s, "1s")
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
		if err == nil || try == 20 || !pginspect.IsLockTimeout(err) {
			return err
		}
		if ctx.Err() != nil {
			return errors.New("canceled")
		}
	}
}
