package archive

import (
	"context"
	"crypto/rand"
	"time"

	"seqd/engine"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
)

// quietPeriod is how long an archive must not have grown before it is restored. This only protects a running cluster
// from a mistake. Uniqueness does not depend on it.
const quietPeriod = 3 * time.Second

// Founder gives an unused archive, or that of a lost cluster, to a new cluster. A restore always needs Options.Restore,
// because an empty staging cluster with production's options looks exactly like production that has lost its disks.
type Founder struct {
	chain
	cluster string
	state   *State // The new cluster's state, or nil.
	from    Link   // The tip from which that state was derived.
	// alive is set once the old cluster has been seen running. It stays set, or the restore would happen at that
	// cluster's next pause.
	alive error
}

// NewFounder returns a Founder for the cluster with the given new ID. The caller must call Close.
func NewFounder(o Options, cluster string) *Founder {
	return &Founder{chain: chain{Options: o}, cluster: cluster}
}

// Close abandons an unfinished attempt.
func (f *Founder) Close() {
	f.endUpload()
	f.Store.Disconnect()
}

// Check returns an error unless the archive permits a new cluster. It writes nothing.
func (f *Founder) Check(ctx context.Context) error {
	_, err := f.check(ctx)
	return err
}

func (f *Founder) check(ctx context.Context) (age time.Duration, err error) {
	tip, age, err := readTip(ctx, f.Store)
	if err != nil {
		return 0, err
	}
	f.resume(tip)
	if f.state != nil && (tip.Link == f.from || tip.mark == f.state.Cluster.Archive.Current.ID) {
		return age, nil // An earlier attempt continues.
	}
	if f.state = nil; tip.Number == 0 && f.Restore == "" {
		return age, nil
	}
	if err := checkRestorable(f.Store.Target(), tip); err != nil {
		if tip.Number == 0 {
			err.Hint += " A new cluster must start without --archive-restore."
		}
		return age, err
	}
	if f.Restore != tip.cluster {
		return age, errUsed(f.Store.Target(), tip, age, f.Restore)
	}
	return age, f.alive
}

// Found stores the new cluster's state in the archive, and returns it. The state is that of the lost cluster if
// Options.Restore is set, and "initial" otherwise. After an error, Found may be called again.
//
// The first record fences the old cluster, and only the last one changes the cluster ID. A restore that is interrupted
// before then can be repeated with the same options. Afterward, the new cluster is the one to restore, even if it never ran.
func (f *Founder) Found(ctx context.Context, initial *State) (*State, error) {
	age, err := f.check(ctx)
	if err == nil && f.state == nil {
		err = f.prepare(ctx, initial, age)
	}
	if err != nil {
		return nil, err
	}
	s := f.state
	if f.upload == nil {
		store := s.Store.Snapshot()
		f.beginUpload(func() (codec.Header, *engine.Store, *codec.Cluster) { return s.Header, store, s.Cluster })
	}
	for u := f.upload; f.upload != nil; {
		if u.ready == nil {
			u.ready = <-u.parts
		}
		r := record{header: f.tip}
		if r.archive, r.mark = s.Cluster.Archive.ID, s.Cluster.Archive.Current.ID; r.Number == 0 {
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

// prepare sets f.state.
func (f *Founder) prepare(ctx context.Context, s *State, age time.Duration) (err error) {
	mark := rand.Text()
	a := attachment.State{Phase: attachment.Attached, ID: mark, Target: f.Store.Target(), Margin: f.marginOr(DefaultMargin)}
	if f.Restore != "" {
		if age, err = f.awaitQuiet(ctx, age); err != nil {
			return err
		}
		if s, err = replay(ctx, f.Store, f.tip); err != nil {
			return err
		}
		old := s.Cluster.Archive
		a.ID, a.Margin, a.Earlier, a.Restored = old.ID, f.marginOr(old.Margin), append(old.Earlier, old.Current), s.Header.Index
	}
	h, cluster := s.Header, *s.Cluster
	a.Current, a.Since, a.Archived = attachment.Mark{ID: mark, Term: h.Term, End: h.Index}, h.Index, h.Index
	h.Cluster, cluster.Archive = f.cluster, a
	f.state, f.from = &State{h, s.Store, &cluster, age}, f.tip.Link
	return nil
}

// awaitQuiet waits until the tip is older than quietPeriod, and returns its age. It tolerates one period of growth,
// because a lost cluster's last append can arrive late.
func (f *Founder) awaitQuiet(ctx context.Context, age time.Duration) (_ time.Duration, err error) {
	for range 2 {
		before := f.tip
		if !pause(ctx, quietPeriod-age, nil) {
			return 0, context.Cause(ctx)
		}
		if age, err = f.check(ctx); err != nil || f.tip == before {
			return age, err
		}
	}
	f.alive = errAlive(f.Store.Target(), f.tip.cluster)
	return 0, f.alive
}
