package node

import (
	"cmp"
	"context"
	"time"

	"seqd/engine"
	"seqd/protocol/phrase"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/skip"
)

// State is the replicated state of a closed node, from which a new cluster can start. See Config.InitialState.
type State struct {
	header  codec.Header
	store   *engine.Store
	largest uint64 // Size of the largest reservation, in values.
}

// NewState returns the state of a cluster that has applied no log entries. The store must have no sequences.
func NewState(store *engine.Store) *State { return &State{store: store} }

// FinalState returns the state of a node that has been closed. A cluster that starts from this state does not
// advance its sequences, so the node must not have returned values to any client.
func (n *Node) FinalState() *State {
	h, store, c := n.fsm.State()
	return &State{header: h, store: store, largest: c.Largest}
}

// Created describes the cluster that Create has written.
type Created struct {
	Cluster, Node string
	// The remaining fields describe the restore of an archive.
	Age          time.Duration // Time since the archive was last written.
	Decision     hold.Decision
	HasSequences bool
}

// Create writes a cluster of one node to an empty data directory or simulated disk, for Open to find. It is the only
// way to a new cluster that keeps its data. The cluster starts from Config.InitialState, or from the archive if
// Config.Archive.Restore is set. An archive must permit the new cluster, and receives its state first.
//
// After an error or a crash, the directory still counts as empty.
func Create(ctx context.Context, c Config) (Created, error) {
	if disk := c.Seams.Disk; disk != nil {
		id := storage.NewIdentity(c.NodeID)
		seed, created, err := c.seed(ctx, id)
		if err == nil {
			err = storage.CreateSimulated(disk, id, seed)
		}
		return created, err
	}

	restores := c.Archive.Restore != ""
	if err := checkNotNested(c.DataDir); err != nil && !restores { // Fail before the directory is created.
		return Created{}, err
	}

	dir, err := storage.Begin(c.DataDir, c.NodeID)
	if err != nil {
		return Created{}, err
	}
	defer dir.Close()

	finish := dir.Finish
	if !restores {
		finish = dir.FinishNew
		if err := checkNotNested(c.DataDir); err != nil { // The directory may have held a blank cluster.
			return Created{}, err
		}
		if by, path := dir.Claim(); by != "" {
			return Created{}, errCalled(by, path)
		}
		if c.Archive.Store != nil {
			c.Archive.Unfinished = dir.Unfinished
			dir.Identity.Cluster = cmp.Or(dir.Unfinished, dir.Identity.Cluster)
			if err := dir.Remember(); err != nil {
				return Created{}, err
			}
		}
	}

	seed, created, err := c.seed(ctx, dir.Identity)
	if err == nil {
		err = finish(seed)
	}

	return created, err
}

// seed returns the first state of a new cluster, after it has stored it in the archive, if there is one.
func (c *Config) seed(ctx context.Context, id storage.Identity) (_ storage.Seed, _ Created, err error) {
	initial := NewState(engine.NewStore())
	if c.InitialState != nil {
		if initial, err = c.InitialState(ctx); err != nil {
			return storage.Seed{}, Created{}, err
		}
	}

	s := &archive.State{
		Header:  codec.Header{Index: initial.header.Index + 1, Term: max(1, initial.header.Term), Cluster: id.Cluster},
		Store:   initial.store,
		Cluster: &codec.Cluster{Format: c.initialFormat(), Largest: initial.largest},
	}
	if c.Archive.Store != nil {
		founder := archive.NewFounder(c.Archive, id.Cluster)
		defer founder.Close()
		if s, err = founder.Found(ctx, s); err != nil {
			return storage.Seed{}, Created{}, err
		}
	}

	sequences, _, _ := skip.AtLimit(s.Store)
	return storage.Seed{Header: s.Header, Store: s.Store, Cluster: s.Cluster},
		Created{Cluster: id.Cluster, Node: id.Node, Age: s.Age, Decision: s.Decision, HasSequences: sequences > 0}, nil
}

// initialFormat returns the format of a new cluster, which is the newest unless a test needs an older one.
func (c *Config) initialFormat() uint64 { return cmp.Or(c.base, uint64(c.maxFormat())) }

// checkNotNested returns an error if an empty data directory is above or below one with data.
func checkNotNested(dir string) error {
	other := storage.NestedWith(dir)
	if other == "" {
		return nil
	}

	return sqlstate.Errorf(sqlstate.ObjectInUse,
		"cannot create a cluster in %s, because %s already holds seqd's data, and sequences would return the same values again",
		storage.Absolute(dir), other).
		WithHint("To use that data, start the server with --data-dir %s. Otherwise, choose a directory elsewhere.",
			phrase.ShellPath(other))
}

func errCalled(by, path string) error {
	return sqlstate.Errorf(sqlstate.ObjectInUse,
		"cannot create a cluster, because this node has the address of a member of an existing one: it was called by %s", by).
		WithHint("With --join, this node rejoins that cluster once it has a quorum. If most of its nodes have lost their data, %s. "+
			"To create a new cluster anyway, stop all nodes of the old one, and move their data directories aside. Then %s.",
			hold.Restore, releaseAdvice(path))
}
