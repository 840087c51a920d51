package archive

import (
	"context"
)

// maintain deletes the records that precede the newest snapshot, and requests another snapshot if later records are
// missing. It does that after each new snapshot, and every maintainEvery while appends succeed, until the leadership
// ends. It publishes a failure as progress.upkeep.
func (w *writer) maintain() {
	var base uint64 // The snapshot of the last attempt. A new one gets an attempt even if appends have failed since.
	for wait := maintainEvery; pause(w.ctx, wait, w.rebased); {
		p := w.progress.Load()
		if !p.current && p.tip.base == base {
			continue
		}

		base = p.tip.base
		err := couldNot("prune", w.pruneAndCount(p.at, p.tip))
		newlyFailed := err != nil && p.upkeep == nil
		if newlyFailed && w.ctx.Err() == nil {
			w.a.Logger.Warn("cannot prune the archive", logArgs(w.a.target(), err)...)
		}
		w.update(func(p *progress) { p.upkeep = err })

		wait = maintainEvery
		if err != nil {
			wait = Timeout
		}
	}
}

// pruneAndCount deletes the records before the tip's snapshot, and marks that snapshot as broken if any later record is
// missing. The writer then starts a new snapshot, so missing records are no error.
func (w *writer) pruneAndCount(at Place, tip header) error {
	const upkeepTimeout = 5 * maintainEvery

	ctx, cancel := context.WithTimeout(w.ctx, upkeepTimeout)
	defer cancel()

	// Prune deletes nothing unless the tip exists. A store that has just been reverted may lack the new snapshot, and
	// then needs the earlier records.
	if err := w.a.Store.Prune(ctx, at, tip.base, tip.Link); err != nil {
		return err
	}

	count, err := w.a.Store.Count(ctx, at, tip.base, tip.Number)
	if err != nil {
		return err
	}

	if want := tip.Number - tip.base + 1; count < want {
		w.a.Logger.Warn("records are missing from the archive: writing a new snapshot",
			"archive", w.a.target(), "missing", want-count)
		w.broken.Store(tip.base)
	}

	return nil
}
