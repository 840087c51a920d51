package node

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// An empty node with an archive may have lost its data, so it creates a cluster only through an archive.Founder. It
// joins no cluster that its archive contradicts, and keeps nodes with other settings from creating one.

// foundingRetry is the shortest pause between two reads of the archive by an empty node.
const foundingRetry = time.Second

// founding is an empty node's attempt to create a cluster.
type founding struct {
	n        *Node
	cluster  string           // ID of the new cluster.
	founder  *archive.Founder // Nil without an archive.
	initial  *archive.State
	refusal  error                // Why the archive or a setting does not permit a new cluster.
	next     time.Time            // When to check that again.
	joinable map[string]joinCheck // The last answer of the archive for each address in Config.Join.
	answers  []answer             // The nodes that responded during the last attempt to join.
}

// answer is the status of a node in Config.Join.
type answer struct {
	addr   string
	status peer.Status
}

// joinCheck is the result of archive.Founder.CheckJoin.
type joinCheck struct {
	cluster string
	err     error
	expires time.Time
}

func (n *Node) beginFounding(cluster string) *founding {
	f := &founding{n: n, cluster: cluster, joinable: map[string]joinCheck{}}
	if n.config.Archive.Store != nil {
		f.founder = archive.NewFounder(n.config.Archive, cluster)
	}

	f.publish("it has not read its archive yet")
	return f
}

func (f *founding) end() {
	if f.founder != nil {
		f.founder.Close()
	}

	f.n.startup.refusal.Store(nil)
	f.n.startup.archive.Store(nil)
}

// onlyJoins reports whether a new node never creates a cluster.
func (c *Config) onlyJoins() bool { return len(c.Join) > 0 && c.BootstrapExpect == 0 }

// publish tells the other empty nodes why this one objects to a new cluster because of its archive, if it does.
func (f *founding) publish(problem string) {
	if f.founder == nil || f.n.config.onlyJoins() {
		return
	}

	f.n.startup.archive.Store(&peer.ArchiveStatus{
		State:   peer.ArchiveAttaching,
		Option:  f.n.config.Archive.Store.Target(),
		Problem: problem,
	})
}

// checkObjection returns an error if another empty node objects to a new cluster, because of
// Config.ExistingCluster or of an archive that this node does not name.
func (n *Node) checkObjection(s peer.Status, addr string) error {
	a := s.Archive
	store := n.config.Archive.Store
	if s.ClusterID != "" || a == nil || a.Problem == "" || (store != nil && store.Target() == a.Option) {
		return n.checkExistingOn(s, addr)
	}
	return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s objects to a new cluster: %s", addr, a.Problem).
		WithHint("Give every node the same archive settings. That node's --archive names %s.", a.Option)
}

// checkJoin returns an error if the archive keeps this node from joining the cluster at an address. Otherwise it
// returns the ID of that cluster, or "" if there is no archive.
func (f *founding) checkJoin(ctx context.Context, addr string, s peer.Status) (cluster string, err error) {
	if f.founder == nil {
		return "", nil
	}
	if s.ClusterID == "" {
		return "", allocator.ErrNotServing
	}

	last := f.joinable[addr]
	if last.cluster != s.ClusterID || time.Now().After(last.expires) {
		last = joinCheck{
			s.ClusterID,
			f.founder.CheckJoin(ctx, s.ClusterID, s.Archive != nil),
			time.Now().Add(foundingRetry),
		}
		f.joinable[addr] = last
	}

	return s.ClusterID, last.err
}

// restores reports whether a cluster that this node creates replaces a lost one. Such a cluster is no accident, and it
// fences the old one, so it need not yield to that cluster's remaining nodes (see claim.go).
func (c *Config) restores() bool { return c.Archive.Store != nil && c.Archive.Restore != "" }

// checkAllEmptied returns an error if a node of the lost cluster holds up the restore.
func (n *Node) checkAllEmptied() error {
	if !n.config.restores() {
		return nil
	}

	for _, addr := range n.config.Join {
		if other, err := n.config.Peer.Identify(addr); err == nil && other.ClusterID == n.config.Archive.Restore {
			return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s still has the data of cluster %s",
				addr, other.ClusterID).
				WithHint("If that cluster is fenced or has permanently lost its quorum, stop that node, empty its data directory, and start it again.")
		}
	}

	return nil
}

// check updates f.refusal if that is due.
func (f *founding) check(ctx context.Context) {
	if !time.Now().Before(f.next) {
		f.refuse(f.checkArchive(ctx), foundingRetry)
	}
}

// errOnlyComplete takes the place of the message that shows the ID to restore, so that the operator decides again
// whether the archive is complete.
var errOnlyComplete = sqlstate.New(sqlstate.CannotConnectNow,
	"the data directory is empty, and --archive-complete is set without --archive-restore").
	WithHint("If it is left from an earlier restore, it could prevent a hold that the next one needs. " +
		"Remove it from every node, and restart them.")

// checkArchive returns an error unless the archive and its settings permit a new cluster.
func (f *founding) checkArchive(ctx context.Context) error {
	switch c := &f.n.config; {
	case c.onlyJoins():
		return nil
	case c.Archive.Complete != "" && c.Archive.Restore == "":
		return errOnlyComplete
	case f.founder == nil:
		return nil
	}

	return f.founder.Check(ctx)
}

// refuse sets f.refusal from the archive's answer, which may be nil. That answer comes before any other reason, because
// it shows the ID to restore.
func (f *founding) refuse(archiveErr error, pause time.Duration) {
	f.next = time.Now().Add(pause)
	if archiveErr == nil {
		f.refusal = f.explainExisting()
		f.publish("")
	} else {
		e := *sqlstate.From(archiveErr)
		e.Hint = cmp.Or(e.Hint, "Check --archive and its PostgreSQL server.")
		f.refusal = &e
		f.publish(e.Message)
	}

	switch n := f.n; {
	case f.refusal != nil:
		n.startup.refusal.Store(new(withHint(f.refusal)))
	case n.config.ExistingCluster && n.waitsToRejoin() && !f.sawLeader():
		n.startup.refusal.Store(new(withHint(n.errCannotRejoin())))
	default:
		n.startup.refusal.Store(nil)
	}
}

// try reports whether the node may now create its cluster. An error is final.
func (f *founding) try(ctx context.Context) (ok bool, err error) {
	n := f.n
	if f.refusal != nil || n.config.needsData() {
		return false, nil
	}
	if f.founder == nil {
		return true, nil
	}
	if err := n.checkNotNested(); err != nil {
		return false, err
	}

	if f.initial == nil && !n.config.restores() {
		seed, err := n.initialSeed(ctx)
		if err != nil {
			return false, err
		}
		f.initial = &archive.State{Header: seed.Header, Store: seed.Store, Cluster: seed.Cluster}
	}

	began := time.Now()
	s, err := f.founder.Found(ctx, f.initial)
	if err != nil {
		pause := foundingRetry
		if sqlstate.CodeOf(err) == sqlstate.DataCorrupted {
			pause = reportIntervalMin + 10*time.Since(began) // Each attempt reads the whole archive.
		}
		f.refuse(err, pause)
		return false, nil
	}

	n.startup.seed = &storage.Seed{Header: s.Header, Store: s.Store, Cluster: s.Cluster}
	args := []any{"archive", s.Cluster.Archive.Target, "margin", s.Cluster.Archive.Margin}
	if n.config.restores() {
		n.config.Logger.Info("restored from the archive",
			append(args, "old_cluster", n.config.Archive.Restore, "cluster", f.cluster,
				"age", s.Age.Round(time.Second), "took", time.Since(began).Round(time.Millisecond))...)

		switch d := s.Decision; {
		case d.Hold:
			n.config.Logger.Warn("the restored cluster is on hold, because the archive may lack the latest changes",
				"reason", d.Reason, "effect", hold.Effect, "remedy", hold.Remedy)
		case !d.Proven:
			n.config.Logger.Warn("the restored cluster has no hold, although the archive may lack the latest changes",
				"reason", d.Reason, "remedy", "unless you know that the archive is complete, add a hold: "+hold.Restore)
		}
	} else {
		n.config.Logger.Info("attached to the archive", args...)
	}

	return true, nil
}

// foundAlone waits until its settings and its archive, if any, permit a new standalone node to create its cluster.
func (n *Node) foundAlone(ctx context.Context) error {
	f := n.beginFounding(n.identity.Cluster)
	what := "the data directory is empty, so this node would create a new cluster"
	defer f.end()

	switch {
	case n.config.restores():
		what = "restoring from the archive"
	case n.config.needsData():
		what = "looking for existing data"
	}

	wait := n.beginWait(what)
	defer wait.end()

	for {
		f.check(ctx)
		if ok, err := f.try(ctx); ok || err != nil {
			return err
		}

		wait.failed(f.refusal)
		select {
		case <-time.After(time.Until(f.next)):
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", withHint(f.refusal), context.Cause(ctx))
		}
	}
}
