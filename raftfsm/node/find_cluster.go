package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/founding"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// This file collects the facts for package founding, and carries out its decisions. The loop in Node.findCluster runs at
// two points of Open: for an empty node before Raft starts (see empty.go), and for the only member of a cluster
// afterward, because only Raft knows the members.

// A node normally waits surveyPauseMin between two surveys. An address may belong to an unrelated server, which may log
// every attempt. In that case the pause doubles after each survey, up to surveyPauseMax.
const (
	surveyPauseMin = 200 * time.Millisecond
	surveyPauseMax = 30 * time.Second
)

// seeker is a node that does not know its cluster yet.
type seeker interface {
	// facts returns the current facts.
	facts(context.Context) (founding.Facts, error)
	// join asks the node at addr to add this one. A rejection can be retried, and the other error is final.
	join(ctx context.Context, addr string) (rejection, err error)
	// changed reports whether something has happened on this node that ends the pause between two surveys.
	changed() bool
}

// findCluster returns when the node has joined a cluster, or may serve the one in its data directory.
func (n *Node) findCluster(ctx context.Context, s seeker) (err error) {
	wait := n.beginWait()
	defer func() { wait.end(err == nil) }()
	defer n.startup.refusal.Store(nil)

	for pause := surveyPauseMin; ; {
		facts, err := s.facts(ctx)
		if err != nil {
			return err
		}
		if ctx.Err() != nil { // In an interrupted survey, every other node appears to be down.
			return wait.interrupted(ctx)
		}

		d := founding.Decide(facts)
		switch d.Action {
		case founding.Keep:
			return nil
		case founding.Fail:
			return failure(d)
		case founding.Join:
			var rejections error
			for _, addr := range d.Addrs {
				rejection, err := s.join(ctx, addr)
				if rejection == nil {
					return err
				}
				if ctx.Err() != nil {
					return wait.interrupted(ctx)
				}
				rejections = errors.Join(rejections, rejection)
			}
			d = rejected(d, rejections)
		}

		n.startup.refusal.Store(new(d.String()))
		wait.update(d)

		pause = min(2*pause, surveyPauseMax)
		if !errors.Is(d.Cause, peer.ErrNoNode) {
			pause = surveyPauseMin
		}
		if !rest(ctx, pause, s.changed) {
			return wait.interrupted(ctx)
		}
	}
}

// failure returns the error with which a node exits. It includes the remedy, because the process prints only its text.
func failure(d founding.Decision) error {
	if d.Cause != nil {
		return d.Cause
	}
	return errors.New(d.String())
}

// rejected adds the failure of its requests to a decision to join. A rejection with a hint needs the operator.
func rejected(d founding.Decision, err error) founding.Decision {
	d.Cause = err
	if e, ok := errors.AsType[*sqlstate.Error](err); ok && e.Hint != "" {
		d.Reason += ", but " + e.Message
		d.Remedy = e.Hint
	}
	return d
}

// rest waits for the given time, or until changed returns true. It returns false if ctx is done first.
func rest(ctx context.Context, pause time.Duration, changed func() bool) bool {
	for ; pause > 0; pause -= surveyPauseMin {
		select {
		case <-time.After(surveyPauseMin):
		case <-ctx.Done():
			return false
		}
		if changed() {
			break
		}
	}

	return true
}

// survey returns the facts that apply to every kind of node, with the status of the other nodes at the given addresses.
func (n *Node) survey(ctx context.Context, kind founding.Kind, addrs []string) (founding.Facts, error) {
	f := founding.Facts{
		Own:    founding.Own{Kind: kind, Identity: *n.callers.published.Load(), Instance: n.process.id},
		Expect: n.config.BootstrapExpect,
	}
	if store := n.config.Archive.Store; store != nil {
		f.Archive = store.Target()
	}
	if len(addrs) == 0 {
		return f, nil
	}

	// Only a member's address may see the cluster ID (see claim.go).
	anonymous, err := n.config.Peer.Anonymous()
	if err != nil {
		return f, err
	}
	defer anonymous.Close()

	ctx, cancel := context.WithTimeout(ctx, 4*askTimeout) // Each call also needs a new connection.
	defer cancel()

	f.Own.Addr = n.config.Peer.Addr()
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return addr == f.Own.Addr })
	f.Peers = make([]founding.Peer, len(addrs))

	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			status, err := anonymous.Admin(addr).StatusBrief(ctx)
			if err != nil {
				err = fmt.Errorf("%s: %w", addr, err)
			}
			f.Peers[i] = founding.Peer{Addr: addr, Status: status, Silent: err}
		})
	}
	asking.Wait()

	return f, nil
}

// mustChoose reports whether the node needs a decision if it turns out to be the only member of its cluster.
func (n *Node) mustChoose() bool {
	return len(n.config.Join) > 0 && !n.startup.joining && n.config.Seams.Disk == nil
}

// isChoosing reports whether Open has started Raft in a one-node cluster, and has not decided to keep that cluster.
func (n *Node) isChoosing() bool {
	return n.startup.undecided.Load() && n.life.reached(stageReady) && n.onlyMember()
}

// errChoosingCluster rejects a request while this node has not decided to keep its own cluster.
var errChoosingCluster = sqlstate.New(sqlstate.CannotConnectNow,
	"the cluster's only member is still looking for the nodes in its --join list").
	WithHint("Start those nodes. If they are running, follow the advice in that member's server log.")

// onlyMember is the seeker for a node whose Raft runs a cluster of one node.
type onlyMember struct{ n *Node }

func (m onlyMember) facts(ctx context.Context) (founding.Facts, error) {
	n := m.n
	f, err := n.survey(ctx, m.kind(), n.config.Join)
	f.Own.Dir = storage.Absolute(n.config.DataDir)
	f.Own.Caller = n.config.Claim.caller()
	f.Own.Release = releaseAdvice(n.store.Dir.ClaimPath())
	return f, err
}

func (m onlyMember) kind() founding.Kind {
	switch n := m.n; {
	case n.hadOthers():
		return founding.Survivor
	case n.store.Dir.Restored() || n.fsm.Archive().Restored != 0:
		return founding.Restored
	case n.startup.neverServed.Load() || n.Unused():
		return founding.Unused
	}

	return founding.Standalone
}

func (onlyMember) join(context.Context, string) (rejection, err error) {
	return errors.New("a node that has a cluster cannot join another"), nil
}

func (onlyMember) changed() bool { return false }

// hadOthers reports whether this node's cluster ever had other voters. It checks whether a leader lease was ever
// written to the Raft log, because a cluster with a single voter never writes one. A cluster that was recovered
// from the last surviving node also counts, because the recovery stores a lease for this purpose.
func (n *Node) hadOthers() bool {
	// In release 0.1.0, a recovery stored no leader lease. It did leave a subdirectory with the old data files.
	return n.fsm.Lease().Holder != "" || n.store.Dir.Recovered()
}
