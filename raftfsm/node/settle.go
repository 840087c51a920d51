package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// A node that was started alone has a cluster of its own. If it is started again with Config.Join,
// its user believes that it is one of those others. It must not serve beside them, since both would
// hand out the same values. So before Open returns, the node settles where it belongs:
//
//   - Another cluster works there: a node without anything of its own forgets its cluster and joins
//     that one. Any other node refuses to start.
//   - All expected nodes are there, and none has a cluster: they are about to join this node.
//   - Otherwise the node waits. But if its cluster has had other members, it goes on alone: it is
//     where it was told to be.
//
// Meanwhile it takes nobody in, so that no other node settles for a cluster that is given up.

// settles tells whether this node has to settle before it serves. Whoever has just begun a cluster,
// or joined one, has done so already.
func (n *Node) settles() bool {
	return n.config.Peer != nil && len(n.config.Join) > 0 && n.home != nil && !n.home.isFresh() && !n.joining && n.config.Seams.Disk == nil
}

// settle returns the address of a cluster to which this node is to move, "" if it stays in its own.
func (n *Node) settle(ctx context.Context) (string, error) {
	if !n.unsettled.Load() {
		return "", nil
	}
	defer n.unsettled.Store(false)
	if len(n.servers()) > 1 {
		return "", nil
	}
	stranger, err := n.config.Peer.Stranger() // the others may belong to another cluster
	if err != nil {
		return "", err
	}
	defer stranger.Close()
	hadOthers := n.hadOthers()
	advice := " (without --join it serves alone)"
	if hadOthers || n.restored() {
		advice = " (its data comes from another cluster: start the other nodes with empty data directories)"
	}
	search := n.awaits("this node has run alone before, and looks for those that it is to join, at " + strings.Join(n.config.Join, ", ") + advice)
	defer search.end()
	for pause := lookAgain; ; {
		seen := n.lookAround(ctx, stranger)
		switch {
		case seen.copy != "":
			return "", fmt.Errorf("the node at %s runs on a copy of this data directory: both would hand out the same values; "+
				"start this one with an empty data directory", seen.copy)
		case seen.cluster != "" && n.Blank():
			return seen.at, nil
		case seen.cluster != "":
			return "", otherCluster(seen.at, hadOthers || n.restored())
		case hadOthers || seen.newcomers+1 >= n.expected(seen):
			return "", nil
		}
		search.failed(seen.err)
		pause = pauseAfter(seen.err, pause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return "", fmt.Errorf("none of the nodes that this one is to join was found at %v: %w", n.config.Join, errors.Join(context.Cause(ctx), seen.err))
		}
	}
}

// otherCluster is the error of a node that has data and finds another working cluster at addr. If the
// node's data came from a cluster, it must not be advised to run without --join.
func otherCluster(addr string, fromCluster bool) error {
	if fromCluster {
		return fmt.Errorf("the node at %s belongs to another cluster, which is running. This node's data was recovered, restored or left over "+
			"from a cluster, so both could return the same values: do not remove --join. To keep the running cluster, start this node "+
			"with an empty data directory. To keep this node's data, stop all nodes of that cluster and empty their data directories first", addr)
	}
	return fmt.Errorf("the node at %s belongs to another cluster, and this node has objects of its own, which joining would delete. "+
		"To join, start it with an empty data directory. Remove --join only if its sequences are unrelated to that cluster's: "+
		"if its data is a backup or a copy of that cluster, both would return the same values", addr)
}

// restored reports whether the data directory is known to come from a restore or a recovery.
func (n *Node) restored() bool {
	_, err := os.Stat(filepath.Join(n.config.DataDir, ChecklistFile))
	return err == nil
}

// expected is how many nodes have to be there, this one included, before its cluster can be theirs.
func (n *Node) expected(s surroundings) int {
	if n.config.BootstrapExpect > 0 {
		return n.config.BootstrapExpect
	}
	return s.others + 1
}

// hadOthers tells whether this node's cluster ever had other voters: only then was there a lease. A
// cluster that was recovered had them before (Recover notes a lease).
func (n *Node) hadOthers() bool {
	if n.fsm.Lease().Holder != "" {
		return true
	}
	_, err := os.Stat(filepath.Join(n.config.DataDir, beforeRecovery(n.identity.Cluster))) // recovered by release 0.1.0
	return err == nil
}

// surroundings is what a node finds at the addresses of Config.Join.
type surroundings struct {
	others      int    // addresses at which this very node does not answer
	newcomers   int    // nodes that look for a cluster
	cluster, at string // another cluster that works, and where
	copy        string // where another process has this node's identity
	err         error  // of those that did not answer
}

func (n *Node) lookAround(ctx context.Context, by *peer.Transport) (s surroundings) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	there := map[string]bool{}
	for _, addr := range n.config.Join {
		if addr == n.config.Peer.Addr() {
			continue
		}
		asking.Go(func() {
			status, err := by.Admin(addr).StatusHere(ctx)
			mu.Lock()
			defer mu.Unlock()
			own := status.ClusterID == n.identity.Cluster && status.Node == n.identity.Node
			switch {
			case err != nil:
				s.err = errors.Join(s.err, err)
			case own && status.Life != "" && status.Life != n.life:
				s.copy = addr
			case own:
				return // under another name
			case status.ClusterID == "" && status.Node != "":
				there[status.Node] = true
			case status.ClusterID != n.identity.Cluster && status.Leader != "":
				s.cluster, s.at = status.ClusterID, addr
			}
			s.others++
		})
	}
	asking.Wait()
	s.newcomers = len(there)
	return s
}

// errUnsettled refuses nodes that want to join one that looks for others itself.
var errUnsettled = sqlstate.New(sqlstate.CannotConnectNow, "this node has run alone before, and looks for the nodes that it was told to join")

// ErrForgot is returned by Open when the node has given up a cluster of its own in which there was
// nothing. The caller must open it again, with the same configuration and a new Peer: the old one's
// connections are those of the node as it was.
var ErrForgot = errors.New("the node has forgotten a cluster of its own, to join another one")

// Open starts a node and returns when it serves, if it is alone; when it has what its cluster has,
// if it joins one; and at once if it is a member of several, since it may have to wait for the
// others. A folder that can't be used is refused with an error that says why, and left as it was.
func Open(ctx context.Context, c Config) (*Node, error) {
	n, err := openAsIs(ctx, c)
	if err != nil {
		return nil, err
	}
	to, err := n.settle(ctx)
	if err == nil && to == "" {
		return n, nil
	}
	end, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err = errors.Join(err, n.Close(end)); err != nil {
		return nil, err
	}
	n.config.Logger.Info("this node had run alone and has nothing of its own: it joins the others", "address", to)
	if err := Forget(c.DataDir); err != nil {
		return nil, err
	}
	return nil, ErrForgot
}
