package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/keyed"
	"seqd/raftfsm/offline"
	"seqd/raftfsm/workers"
)

// keepSnapshots is the number of snapshots retained on disk.
const keepSnapshots = 2

func (n *Node) logger(name string) *raftLogger {
	return &raftLogger{out: n.config.Logger.With("part", name), name: name}
}

// raftConfig returns the configuration for hashicorp/raft. Two settings need an explanation:
//   - LeaderLeaseTimeout is raised to HeartbeatTimeout. seqd handles heartbeats in Raft's main loop (see the type
//     transport), so a follower's fsync can delay its response.
//   - BatchApplyCh stays off. It gave no measurable gain, and it leaves futures uncompleted at shutdown.
func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.identity.Node)
	c.Logger = n.logger("raft")
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = n.timing.Election, n.timing.Election, n.timing.Election
	c.CommitTimeout = n.timing.Commit
	c.MaxAppendEntries = readBatch
	c.NoLegacyTelemetry = true
	c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs = 8192, time.Minute, 20480
	if n.config.SnapshotThreshold != 0 {
		c.SnapshotThreshold = n.config.SnapshotThreshold
	}
	if n.config.SnapshotInterval != 0 {
		c.SnapshotInterval = n.config.SnapshotInterval
	}
	if n.config.TrailingLogs != 0 {
		c.TrailingLogs = n.config.TrailingLogs
	}
	return c
}

// openStorage locks and verifies the data directory, and opens the Raft log and the snapshot store.
func (n *Node) openStorage() (err error) {
	if n.config.Ephemeral {
		n.identity = newIdentity(n.config.NodeID)
		n.snapshots = newMemorySnapshots()
		return nil
	}
	if n.config.Seams.Disk != nil {
		return n.openSimulated()
	}
	dir, err := openDataDir(n.config.DataDir, n.config.NodeID)
	if err != nil {
		return err
	}
	n.storage = dir
	defer func() {
		if err != nil {
			err = errors.Join(withPermissionAdvice(err), n.closeStorage())
		}
	}()
	n.identity, n.joining = dir.identity, dir.joining
	if !dir.fresh {
		if n.contents, err = verify(dir); err != nil {
			return err
		}
		if err := n.contents.cleanUp(dir, n.config.Logger); err != nil {
			return fmt.Errorf("data directory %s: %w", dir.path, err)
		}
		if err := n.contents.shrink(dir, n.config.FreeSpace, n.config.Logger); err != nil {
			return err
		}
	}
	b, err := openSafely(dir.file(logFile))
	if err != nil {
		return fmt.Errorf("could not open %s: %w", dir.file(logFile), err)
	}
	var store bolt = b
	if n.config.wrapBolt != nil {
		store = n.config.wrapBolt(store)
	}
	n.store = newLogStore(store, n.stalled, n.failed)
	n.store.onWrite = n.config.LogWritten
	n.disk = &diskGuard{free: n.config.FreeSpace}
	n.snapshots, err = openSnapshots(dir.path, keepSnapshots, n.logger("snapshot"))
	return err
}

func (n *Node) closeStorage() error {
	n.config.Claim.mu.Lock() // Node.called must not write to a data directory that is no longer locked.
	n.callers.closed = true
	n.config.Claim.mu.Unlock()
	var err error
	if n.store != nil {
		err = n.store.Close()
	}
	if n.storage != nil {
		n.storage.close()
	}
	return err
}

// startRaft starts Raft on the opened storage. A new node that is not joining bootstraps a one-node cluster, and a
// sole voter starts an election immediately.
func (n *Node) startRaft(ctx context.Context) error {
	n.fsm = raftfsm.New(n.identity.Cluster)
	n.keyMemory, n.offline = keyed.NewMemory(n.fsm, n.config.KeyMemory), offline.NewLeader(n.identity.Node, n.fsm, n.clock)
	n.fsm.Simulate(n.config.Seams)
	n.wallClock = n.newWallClock()
	n.allocator = allocator.New(allocator.Config{
		Source: n.fsm, Propose: n.Propose, PrelogMax: n.config.PrelogMax,
		Now: n.clock, Lease: n.holder.Holds, Wall: n.wallClock,
	})
	n.workers = workers.New(workers.Config{
		Now: n.clock, Date: time.Now, Catalog: n.fsm.Catalog, Confirm: n.Confirm,
		Commit: func(ctx context.Context, c *engine.Commit) error {
			_, err := n.Commit(ctx, 0, c)
			return err
		},
	})
	n.fsm.Observe(logObserver{n})
	if n.store != nil {
		// If the disk is full, stop waiting for space when ctx is done.
		defer context.AfterFunc(ctx, n.store.stopWaiting)()
	}
	logs, stable, err := n.openLogs()
	if err != nil {
		return err
	}
	n.trans = n.newTransport(logs.endsWith)
	if n.store != nil {
		// The raft library closes the transport again at shutdown, which is harmless.
		n.store.disconnect = func() { _ = n.trans.Close() }
	}
	trans := raft.Transport(n.trans)
	id, address := raft.ServerID(n.identity.Node), trans.LocalAddr()
	c := n.raftConfig()
	if !n.joining && (n.storage == nil || n.storage.isFresh()) {
		alone := raft.Configuration{Servers: []raft.Server{{ID: id, Address: address}}}
		if err := n.createCluster(ctx, c, logs, stable, alone); err != nil {
			return err
		}
	}
	if n.storage != nil && n.storage.isFresh() {
		if err := n.storage.finish(n.joining); err != nil {
			return err
		}
	}
	r, err := raft.NewRaft(c, n.fsm, logs, stable, n.snapshots, trans)
	if err == nil && n.fsm.RestoreError() != nil {
		// The newest snapshot could not be restored, and the raft library has fallen back to an older one. Refuse
		// to start, because that could cause duplicate values.
		_ = r.Shutdown().Error()
		err = n.fsm.RestoreError()
	}
	if err != nil {
		_ = n.trans.Close() // raft closes the transport only if it started successfully.
		return fmt.Errorf("could not load the state from data directory %s: %w", n.config.DataDir, err)
	}
	n.raft = r
	n.trans.raft.Store(r)
	if n.config.Peer == nil && !n.onlyVoter() {
		n.signalDown()
		_ = r.Shutdown().Error()
		return fmt.Errorf("data directory %s belongs to a cluster with the members %s, so the node needs a cluster port (--cluster-listen)", n.config.DataDir, n.memberNames())
	}
	n.observeRaft()
	n.boundLog()
	n.started.Store(true)
	if n.onlyVoter() {
		n.trans.electAtOnce(id, address)
	}
	return nil
}

// openLogs returns the log store and the stable store for raft, with their wrappers.
func (n *Node) openLogs() (*installable, raft.StableStore, error) {
	var (
		logs   raft.LogStore
		stable raft.StableStore
	)
	if n.store == nil {
		m := raft.NewInmemStore()
		logs, stable = m, m
	} else {
		logs, stable = n.store, &voteStore{StableStore: n.store}
		if err := n.contents.cleanUpLog(n.store); err != nil {
			return nil, nil, err
		}
	}
	last, sizes := n.contents.entrySizes()
	n.bounded = newBoundedLog(logs, n.config.leastLogBudget(), last, sizes)
	n.receipts = &receipts{LogStore: n.bounded, now: n.clock}
	n.readAhead = n.newReadAhead(n.receipts)
	store, err := newInstallable(n.readAhead, n.snapshots)
	return store, stable, err
}
