package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// Open starts a node. It never creates a cluster, except that of an ephemeral node without Config.Join; see Create. When
// Open returns depends on the kind of node:
//   - An empty node waits until it has joined a cluster or received data, and then continues as one of the others.
//   - For a standalone node, Open returns once the node is serving. With Config.Join, it first waits for those nodes.
//   - For a joining node, it returns once the node has caught up (see catch_up.go).
//   - For a member of a multi-node cluster, it returns immediately, because the other members may not be running
//     yet.
//
// If the data directory cannot be used, Open leaves it unchanged and returns an error that explains why.
func Open(ctx context.Context, c Config) (*Node, error) {
	n := newNode(c)
	if err := n.config.check(); err != nil {
		return nil, err
	}

	var vacancy *storage.Vacancy
	defer func() {
		if vacancy != nil {
			vacancy.Close()
		}
	}()

	err := n.openStorage()
	if errors.Is(err, storage.ErrEmpty) {
		if n.config.keepsDirectory() {
			if vacancy, err = storage.Occupy(c.DataDir, n.config.settings()); err != nil {
				return nil, err
			}
			n.startup.nearby = storage.NestedWith(c.DataDir)
			n.startup.lacksJoin.Store(len(c.Join) == 0)
		}
		err = n.awaitCluster(ctx, vacancy)
	}
	if err == nil {
		err = n.checkClaim(ctx)
	}
	if err == nil {
		n.startup.undecided.Store(n.mustChoose())
		err = n.startRaft(ctx)
	}
	if err != nil {
		if n.store != nil {
			err = errors.Join(err, n.store.Close())
		}
		return nil, err
	}

	if filled := vacancy; filled != nil && !n.startup.joining {
		vacancy = nil
		n.startup.writers.Go(func() { n.reportStart(filled) })
	}
	if err := n.becomeReady(ctx); err != nil {
		return nil, n.abandon(err)
	}

	return n, nil
}

// keepsDirectory reports whether the node has a real data directory.
func (c *Config) keepsDirectory() bool { return !c.Ephemeral && c.Seams.Disk == nil }

func (c *Config) settings() []byte {
	if c.Settings == nil {
		return nil
	}
	return c.Settings()
}

func (n *Node) storageConfig() storage.Config {
	return storage.Config{
		Node:       n.config.NodeID,
		Logger:     n.config.Logger,
		Stalled:    n.onLogStall,
		Fatal:      n.failed,
		Written:    n.config.LogWritten,
		FreeSpace:  n.config.FreeSpace,
		WrapLog:    n.config.wrapLog,
		BeforeSync: n.config.beforeSync,
		Format:     n.Format,
	}
}

// openStorage opens the data directory, or what the configuration puts in its place, and takes the node's identity from
// it. It returns storage.ErrEmpty if the node has no cluster. Only a data directory then stays closed.
func (n *Node) openStorage() (err error) {
	switch c := n.storageConfig(); {
	case n.config.Ephemeral:
		n.store = storage.InMemory(c.Node)
	case n.config.Seams.Disk != nil:
		n.store, err = storage.OpenSimulated(n.config.Seams.Disk, c)
	default:
		n.store, err = storage.Open(n.config.DataDir, c)
	}
	if err != nil {
		return err
	}

	createsAtOnce := n.config.Ephemeral && len(n.config.Join) == 0
	if !n.store.Existed && !createsAtOnce {
		return storage.ErrEmpty
	}

	n.identity = n.store.Identity
	if createsAtOnce {
		n.identity.Founded = time.Now().UTC().Truncate(time.Second)
	}

	n.startup.joining = n.store.Joining
	n.startup.neverServed.Store(n.store.Dir.LastShutdown() == storage.JustInitialized)
	n.loadClaim()
	n.publishIdentity()
	n.openAdmin()
	return nil
}

// publishIdentity passes the cluster ID and node ID to this node's transport, which sends both in its handshakes.
func (n *Node) publishIdentity() {
	id := peer.Identity{ClusterID: n.identity.Cluster, NodeID: n.identity.Node}
	n.config.Claim.mu.Lock()
	n.callers.published.Store(&id)
	n.callers.founded = n.identity.Founded
	n.config.Claim.mu.Unlock()

	if n.config.Identified != nil {
		n.config.Identified(id)
	}
}

// openAdmin installs the handlers of the cluster port. The node must have published its identity.
func (n *Node) openAdmin() {
	if n.config.Peer != nil {
		n.config.Peer.HandleForeign(n.called)
		n.config.Peer.Handle(peer.StreamAdmin, n.adminHandler())
	}
}

// readNotes reads what earlier runs have left in the data directory, and makes the copies of those runs recognizable.
func (n *Node) readNotes() {
	n.startup.servesEstimates = n.store.Dir.ServesEstimates()
	n.startup.lacksHold = n.store.Dir.LacksHold()
	if n.store.Dir != nil && n.config.Usage != nil {
		n.config.Usage.Open(filepath.Join(n.config.DataDir, usage.FileName))
	}
	n.renewOriginal()
}

// ServesEstimates reports whether the node may serve from the estimates of a restore or a recovery by release 1.x.
func (n *Node) ServesEstimates() bool { return n.startup.servesEstimates }

// becomeReady waits until a node whose Raft has started is ready, and has decided to keep its cluster.
func (n *Node) becomeReady(ctx context.Context) error {
	go n.leadershipLoop()
	n.startup.writers.Go(n.catchUpAtStart)
	if err := n.checkMemberFormats(); err != nil {
		return err
	}
	if !n.startup.joining && !n.onlyVoter() {
		n.life.advance(stageReady)
	}

	select {
	case <-n.life.at(stageReady):
	case <-ctx.Done():
		return fmt.Errorf("the node did not become ready in time: %w", context.Cause(ctx))
	}

	if !n.startup.neverServed.Load() {
		n.reportLastRun()
	}
	if n.isChoosing() {
		if err := n.findCluster(ctx, onlyMember{n}); err != nil {
			return err
		}
	}
	if n.startup.neverServed.Swap(false) { // Until now, the data directory had to keep that record.
		n.reportLastRun()
	}

	n.startup.undecided.Store(false)
	if n.config.NonVoter && n.IsVoter() {
		n.config.Logger.Warn("this node is a voter, because --non-voter applies only when a node joins",
			"remedy", "once other nodes have the data, remove this one from the cluster, move its data directory aside, and start it again")
	}

	return nil
}

// abandon closes a node that Open will not return. It returns the cause with any error of Close.
func (n *Node) abandon(cause error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return errors.Join(cause, n.Close(ctx))
}
