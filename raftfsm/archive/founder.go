package archive

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/hold"
)

// quietPeriod is how long an archive must not have grown before it is restored. This only protects a running cluster
// from a mistake. Uniqueness does not depend on it.
const quietPeriod = 3 * time.Second

// Founder gives an unused archive, or that of a lost cluster, to a new cluster. A restore always needs Options.Restore,
// because an empty staging cluster with production's options looks exactly like production that has lost its disks.
type Founder struct {
	chain
	cluster string
	last    view // The last survey; zero if it has failed.
}

// NewFounder returns a Founder for the cluster with the given new ID. The caller must call Close.
func NewFounder(o Options, cluster string) *Founder {
	return &Founder{Options: o, cluster: cluster}
}

// Close abandons an unfinished attempt.
func (f *Founder) Close() {
	f.endUpload()
	f.Store.Disconnect()
}

// Used reports whether the last check has found any record. If it could not read the archive, known is false.
func (f *Founder) Used() (used, known bool) {
	return f.last.has(func(c candidate) bool { return !c.empty() }), f.last.copies != nil
}

// Check returns an error unless the archive permits a new cluster. It writes nothing.
func (f *Founder) Check(ctx context.Context) error {
	_, _, err := f.check(ctx)
	return err
}

// check returns the copy to continue, and whether a restore of it starts on hold. It fails if the archive permits no
// new cluster. Once it has found a copy, it moves the chain to that tip.
func (f *Founder) check(ctx context.Context) (c candidate, d hold.Decision, err error) {
	v, err := survey(ctx, f.Store, thoroughly, time.Now)
	f.last = v
	if err == nil {
		c, err = v.forRestore()
	}
	if err != nil {
		return c, d, err
	}

	f.resume(c)

	used := v.where(func(c candidate) bool { return !c.empty() })
	if c.empty() && len(used) > 0 {
		return c, d, v.unwritable(used)
	}
	if f.Restore == "" && (c.empty() || f.isUnfinished(c)) {
		return c, d, nil
	}

	if err := checkRestorable(f.Store.Target(), c.header); err != nil {
		return c, d, err
	}

	d = v.decide(c, f.Complete)
	if f.Restore != c.cluster {
		return c, d, f.errUsed(v, c, d)
	}
	if f.Hold && !d.Hold {
		d = hold.Decision{Hold: true, Reason: "--hold was given"}
	}

	return c, d, nil
}

// isUnfinished reports whether c holds only what an interrupted creation of this cluster has written. Such a cluster
// has never served, because a leader first appends a record with its own mark.
func (f *Founder) isUnfinished(c candidate) bool {
	return f.Unfinished == f.cluster && c.cluster == f.cluster && c.mark == c.archive && c.stage != closed
}

// CheckJoin returns an error if the archive shows that the given cluster is not the one to join. If the archive cannot
// be read, the tip from an earlier call counts. If no record is known, the node may join only a cluster that has an
// archive itself, because a cluster without an archive could have been created in the place of a lost one.
func (f *Founder) CheckJoin(ctx context.Context, cluster string, hasArchive bool) error {
	if hasArchive {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, retryMax) // An outage must not keep a node from rejoining.
		defer cancel()
	}

	known := f.tip
	v, err := survey(ctx, f.Store, briefly, time.Now)
	f.last = v
	if err == nil {
		if v.has(func(c candidate) bool { return c.cluster == cluster }) {
			return nil
		}
		f.resume(slices.MaxFunc(v.copies, compareRecency))
		known = f.tip
	}

	switch {
	case !known.empty() && known.cluster != cluster:
		return errUnrelated(f.Store.Target(), cluster, known)
	case err != nil && known.empty() && !hasArchive:
		return problem("this node does not join cluster %s, which has no archive, "+
			"before it knows that its own is unused: %s", cluster, sqlstate.From(err).Message).
			WithHint("Make the archive reachable, or start this node without --archive.")
	}

	return nil
}

// Found stores the new cluster's state in the archive, and returns it. The state is that of the lost cluster if
// Options.Restore is set, and "initial" otherwise. It may be called only once.
//
// The first record fences the old cluster, and only the last one changes the cluster ID. A restore that is interrupted
// before then can be repeated with the same options. Afterward, the new cluster is the one to restore, even if it never
// ran.
func (f *Founder) Found(ctx context.Context, initial *State) (*State, error) {
	c, d, err := f.check(ctx)
	if err != nil {
		return nil, err
	}

	s, err := f.prepare(ctx, initial, c, d)
	if err != nil {
		return nil, err
	}

	store := s.Store.Snapshot()
	f.beginUpload(func() (codec.Header, *engine.Store, *codec.Cluster) { return s.Header, store, s.Cluster })
	for u := f.upload; f.upload != nil; {
		u.ready = <-u.parts
		r := record{header: f.tip}
		r.archive = s.Cluster.Archive.ID
		r.mark = s.Cluster.Archive.Current.ID
		if r.empty() {
			r.cluster = f.cluster
		}
		if u.ready.completes != nil {
			r.stage = restorable
		}

		if err := f.append(ctx, r); err != nil {
			return nil, err
		}
	}

	return s, nil
}

// prepare returns the new cluster's state, and sets f.stamp. It starts from s, except in a restore, where it
// waits until the archive is quiet, replays it, and begins a hold if one is needed. The parameters c and d are the
// results of check.
func (f *Founder) prepare(ctx context.Context, s *State, c candidate, d hold.Decision) (_ *State, err error) {
	mark := rand.Text()
	if f.Restore == "" && !c.empty() {
		mark = c.mark // A further interruption must leave the archive recognizable as unfinished.
	}

	a := attachment.State{
		Phase:  attachment.Attached,
		ID:     mark,
		Target: f.Store.Target(),
		Margin: f.marginOr(DefaultMargin),
	}

	if f.Restore != "" {
		c, d, err = f.awaitQuiet(ctx, c)
		if err != nil {
			return nil, err
		}

		s, err = replay(ctx, f.Store, f.at, f.tip)
		if err != nil {
			return nil, err
		}

		old := s.Cluster.Archive
		a.ID = old.ID
		a.Margin = f.marginOr(old.Margin)
		a.Earlier = append(old.Earlier, old.Current)
		a.Restored = s.Header.Index
		a.Replaced = f.Restore
		a.Doubted = d.Hold
	}

	h := s.Header
	h.Cluster = f.cluster
	h.Index = max(h.Index, c.index) // An unfinished creation may have had a longer log.

	a.Current = attachment.Mark{ID: mark, Term: h.Term, End: h.Index}
	a.Since = h.Index
	a.Archived = h.Index
	a.Origin = c.Origin
	cluster := *s.Cluster
	cluster.Archive = a

	f.stamp = stamp{origin: c.Origin, arrived: uint64(time.Now().UnixMilli())}
	if d.Hold {
		s.Store.SuspendKeys()
		s.Store.Hold(h.Index, f.cluster)
		f.stamp.owed = h.Index // If this restore is interrupted, the next one needs a hold too.
	} else if s.Store.Catalog().OnHold() { // That hold continues, and sequences that were resumed stay so.
		d = hold.Decide(hold.Facts{Stated: f.Complete, Unfinished: true})
	}

	return &State{Header: h, Store: s.Store, Cluster: &cluster, Age: c.Age, Decision: d}, nil
}

// awaitQuiet is like check, but waits until the tip is older than quietPeriod. It tolerates one period of growth,
// because a lost cluster's last append can arrive late. If the archive also grows in the second period, it fails.
func (f *Founder) awaitQuiet(ctx context.Context, c candidate) (_ candidate, d hold.Decision, err error) {
	for range 2 {
		before := f.tip
		if !pause(ctx, quietPeriod-c.Age, nil) {
			return c, d, context.Cause(ctx)
		}

		c, d, err = f.check(ctx)
		if err != nil || f.tip == before {
			return c, d, err
		}
	}

	return c, d, errAlive(f.Store.Target(), f.tip.cluster)
}
