package archive

import (
	"context"
	"slices"
	"strings"
	"time"
)

// maintain deletes the records before each new snapshot. If others are missing, it requests a snapshot.
func (w *writer) maintain() {
	var base uint64 // The snapshot of the last attempt. A new one gets an attempt even if appends have failed since.
	for wait := maintainEvery; pause(w.ctx, wait, w.rebased); {
		p := w.progress.Load()
		if !p.current && p.tip.base == base {
			continue
		}
		base = p.tip.base
		err := couldNot("prune", w.pruneAndCount(p.at, p.tip))
		if err != nil && p.upkeep == nil && w.ctx.Err() == nil {
			w.a.Logger.Warn("cannot prune the archive", logArgs(w.a.target(), err)...)
		}
		w.update(func(p *progress) { p.upkeep = err })
		wait = maintainEvery
		if err != nil {
			wait = Timeout
		}
	}
}

func (w *writer) pruneAndCount(at Place, tip header) error {
	ctx, cancel := context.WithTimeout(w.ctx, 5*maintainEvery)
	defer cancel()
	// The tip is the witness, because a store that has just been reverted may lack the new snapshot.
	if err := w.a.Store.Prune(ctx, at, tip.base, tip.Link); err != nil {
		return err
	}
	count, err := w.a.Store.Count(ctx, at, tip.base, tip.Number)
	if want := tip.Number - tip.base + 1; err == nil && count < want {
		w.a.Logger.Warn("records are missing from the archive: writing a new snapshot", "archive", w.a.target(), "missing", want-count)
		w.broken.Store(tip.base)
	}
	return err
}

// watchServers repeats the survey while the appends succeed, because an old primary accepts them too. It does so more often
// after the leader has begun with a server, which is when others tend to return.
func (w *writer) watchServers() {
	var at Place
	var interval, due time.Duration
	for a := w.a; pause(w.ctx, Timeout, nil); {
		p := w.progress.Load()
		if p.at != at || p.returned {
			at, interval, due = p.at, Timeout, 0
		}
		if !p.current || a.Now() < due {
			continue
		}
		interval = min(2*interval, maintainEvery)
		due = a.Now() + interval
		v, h, c, err := w.choose(false)
		if v.copies == nil {
			continue // The appends show whether that matters.
		}
		w.warnOfServers(h, v, c)
		// The server in use may merely have refused a second connection.
		answered := len(v.silent) == 0 || slices.ContainsFunc(v.copies, func(c candidate) bool { return c.Origin == h.Origin })
		if err == nil && answered && (c.Origin != h.Origin || h.ahead(c)) {
			w.move.Store(true)
		}
	}
}

// warnOfServers reports what the operator should know about a survey, from which the leader has chosen c, if any.
func (w *writer) warnOfServers(h history, v view, c candidate) {
	a := w.a
	if names := strings.Join(c.Publications, ","); names != "" {
		a.warnOnce(names, "a publication includes the archive's table", "archive", a.target(), "publication", names,
			"effect", "subscribers that lack the table stop replicating, and the others receive password verifiers and secrets",
			"remedy", "move the archive to a database of its own (docs/archive.md), or publish a list of tables without seqd_archive")
	}
	if c.Server != "" && c.primary() && c.Origin.Timeline == 0 {
		a.warnOnce(c.Server, "cannot read PostgreSQL's timeline", "server", c.Server, "effect", "every restore from the archive starts on hold",
			"remedy", "grant the role EXECUTE on pg_current_wal_lsn and pg_walfile_name")
	}
	var rival error
	for _, other := range v.copies {
		// The hold of a restore has already allowed for the records that a failover lost.
		expected := other.cluster == h.Replaced && h.Doubted && other.written <= c.began()
		switch {
		case c.Server == "" || !other.writable():
		case h.related(other) && h.completedBy(v).rival(other) && !expected:
			rival = errRival(other)
		case other.Origin.Differs(c.Origin):
			a.warnOnce(c.Server+other.Server, "more than one server of the archive is writable", "using", c.Server, "timeline", c.Origin.Timeline,
				"other", other.Server, "other_timeline", other.Origin.Timeline,
				"remedy", "stop the server that is not the real primary, or make it a standby; seqd then uses the other")
		}
	}
	if rival != nil && w.progress.Load().rival == nil {
		a.Logger.Warn("another cluster is using a copy of the archive", logArgs(a.target(), rival)...)
	}
	w.update(func(p *progress) { p.rival = rival })
}
