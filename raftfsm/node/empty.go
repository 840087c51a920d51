package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/node/founding"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// joinTimeout limits a join request, which takes up to five commits on disks that may be slow. A request to a node that
// does not respond fails much sooner, together with its connection.
const joinTimeout = time.Minute

// archiveReadEvery is the shortest pause between two reads of the archive by an empty node.
const archiveReadEvery = time.Second

// emptyNode is the seeker for a node that has no cluster. It waits until it can join one, or until a command has
// written one to its data directory.
type emptyNode struct {
	n       *Node
	vacancy *storage.Vacancy // Nil unless the node has a data directory.

	founder  *archive.Founder  // Nil without an archive. It only reads.
	archived answers           // The recent results of Founder.Check, and of Founder.CheckJoin for each cluster.
	clusters map[string]string // The ID of the cluster at each address, as of the last survey.
}

// answers caches errors by key.
type answers map[string]struct {
	err     error
	expires time.Time
}

// get returns the cached result for a key, and calls ask if there is no recent one.
func (all answers) get(key string, ask func() error) error {
	for key, a := range all {
		if time.Now().After(a.expires) {
			delete(all, key)
		}
	}

	a, recent := all[key]
	if !recent {
		a.err = ask()
		a.expires = time.Now().Add(archiveReadEvery)
		all[key] = a
	}

	return a.err
}

// awaitCluster returns when an empty node has joined a cluster or received data. Its store is then open. The vacancy
// is nil unless the node has a data directory.
func (n *Node) awaitCluster(ctx context.Context, vacancy *storage.Vacancy) (err error) {
	e := &emptyNode{n: n, vacancy: vacancy, archived: answers{}, clusters: map[string]string{}}
	if n.config.Archive.Store != nil {
		e.founder = archive.NewFounder(n.config.Archive, "")
		defer e.founder.Close()
		defer func() {
			if err == nil { // A node that is stopping must keep objecting, because its port still answers.
				n.startup.archive.Store(nil)
			}
		}()
		e.publishArchive("it has not read its archive yet")
	}

	n.identity = storage.NewIdentity(n.config.NodeID)
	n.identity.Cluster = ""
	if n.config.NodeID != "" && !n.config.nameAsID {
		// The cluster may have had a member with this name. Its data directory must never count as this one.
		n.identity.Node = peer.NewID(n.config.NodeID)
	}

	n.publishIdentity()
	n.openAdmin()
	if n.config.Claim.lost.Load() != nil {
		return n.stayStopped(ctx)
	}
	if err := n.findCluster(ctx, e); err != nil || n.startup.joining {
		return err
	}

	n.forgetCaller()
	return n.openStorage()
}

// publishArchive tells the other nodes why this one's archive permits no new cluster, if it does not.
func (e *emptyNode) publishArchive(problem string) {
	e.n.startup.archive.Store(&peer.ArchiveStatus{
		State:   peer.ArchiveAttaching,
		Option:  e.n.config.Archive.Store.Target(),
		Problem: problem,
	})
}

// reportArchive tells a restore in the data directory whether the archive is used.
func (e *emptyNode) reportArchive() {
	switch used, known := e.founder.Used(); {
	case e.vacancy == nil:
	case !known:
		e.vacancy.Report(storage.ArchiveUnread)
	case used:
		e.vacancy.Report(storage.ArchiveUsed)
	default:
		e.vacancy.Report(storage.ArchiveUnused)
	}
}

func (e *emptyNode) changed() bool {
	filled, _ := e.poll() // The next survey reports the error.
	return filled || e.n.startup.entered.Load() != nil
}

func (e *emptyNode) poll() (filled bool, err error) {
	if e.vacancy == nil {
		return false, nil
	}

	filled, err = e.vacancy.Poll()
	e.n.startup.disturbed.Store(filled || err != nil)
	return filled, err
}

func (e *emptyNode) facts(ctx context.Context) (founding.Facts, error) {
	n := e.n
	filled, disturbed := e.poll()
	if filled {
		e.vacancy.Report(storage.Starting)
		return founding.Facts{Own: founding.Own{Kind: founding.Filled}}, nil
	}
	if r := n.startup.entered.Swap(nil); r != nil {
		n.config.Join, n.config.NonVoter = []string{r.Addr}, r.NonVoter
		n.startup.lacksJoin.Store(false)
	}

	f, err := n.survey(ctx, founding.Empty, n.config.Join)
	f.Own.Caller = n.callerOfEmpty()
	f.Own.Release = releaseAdvice("")
	if v := e.vacancy; v != nil {
		f.Own.Dir = v.Path()
		f.Own.Init, f.Own.BeforeInit = n.config.InitCommand, n.config.BeforeInit
		f.Own.Restore = n.config.RestoreCommand
		f.Own.Nearby = n.startup.nearby
		f.Own.Disturbed = disturbed
		f.Own.Release = releaseAdvice(v.ClaimPath())
		f.Own.Caller, _ = v.Claim(f.Own.Caller) // The next survey tries again to record the caller.
	}

	var responding []answer
	for _, p := range f.Peers {
		if p.Silent == nil {
			responding = append(responding, answer{p.Addr, p.Status})
			e.clusters[p.Addr] = p.Status.ClusterID
		}
	}
	f.Incompatible = n.checkFormats(responding...)

	if e.founder != nil {
		e.readArchive(ctx, &f)
		e.reportArchive()
	}

	return f, err
}

// readArchive adds what the archive says to the facts.
func (e *emptyNode) readArchive(ctx context.Context, f *founding.Facts) {
	var joinable *peer.Status
	for i, p := range f.Peers {
		if s := p.Status; p.Silent == nil && s.Leader != "" {
			f.Peers[i].Unrelated = e.checkJoin(ctx, s.ClusterID, s.Archive != nil)
			if f.Peers[i].Unrelated == nil {
				joinable = &s
			} else if a := s.Archive; a != nil && a.Option == f.Archive && a.Remedy != "" {
				// That cluster has found the same archive, and only it knows whether it comes from a restore.
				relayed := *sqlstate.From(f.Peers[i].Unrelated)
				relayed.Hint = "The node at " + p.Addr + " advises: " + a.Remedy
				f.Peers[i].Unrelated = &relayed
			}
		}
	}

	switch {
	case joinable == nil:
	case !joinable.Unused: // An outage of the archive must not delay the join.
		return
	case e.checkJoin(ctx, joinable.ClusterID, false) == nil:
		// The archive is unused, or belongs to that cluster, whose first node may be waiting for this result.
		e.publishArchive("")
		return
	}

	f.Own.Archived = e.archived.get("", func() error { return e.founder.Check(ctx) })
	if f.Own.Archived == nil {
		e.publishArchive("")
	} else {
		e.publishArchive(sqlstate.From(f.Own.Archived).Message)
	}
}

// checkJoin is Founder.CheckJoin with a cache.
func (e *emptyNode) checkJoin(ctx context.Context, cluster string, hasArchive bool) error {
	return e.archived.get(fmt.Sprint(cluster, hasArchive), func() error {
		return e.founder.CheckJoin(ctx, cluster, hasArchive)
	})
}

func (e *emptyNode) join(ctx context.Context, addr string) (rejection, err error) {
	n := e.n
	var reply peer.JoinReply
	request := func() (err error) {
		reply, err = e.request(ctx, addr)
		return err
	}

	if e.vacancy == nil {
		rejection = request()
	} else {
		n.store, rejection, err = e.vacancy.Join(n.storageConfig(), request)
	}
	if rejection != nil || err != nil {
		return rejection, err
	}

	n.identity.Cluster = reply.ClusterID
	n.identity.Founded = reply.Founded
	n.startup.joining = true
	n.startup.joinTerm = reply.Term

	// Once the identity is published, a call can record a new claim, which must not be forgotten.
	n.forgetCaller()
	err = n.store.Dir.RemoveClaim()
	n.publishIdentity()
	return nil, err
}

// request asks the leader, through the node at addr, to add this node.
func (e *emptyNode) request(ctx context.Context, addr string) (peer.JoinReply, error) {
	n := e.n
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()

	// A new node cannot check which member has answered.
	defer n.config.Peer.Client(addr, peer.StreamAdmin).Disconnect()

	reply, err := n.config.Peer.Admin(addr).Join(ctx, peer.JoinRequest{
		ID:       n.identity.Node,
		Addr:     n.config.Peer.Addr(),
		Version:  n.config.maxFormat(),
		NonVoter: n.config.NonVoter,
	})

	switch {
	case errors.Is(err, allocator.ErrNotServing): // This is normal while a cluster starts, so drop the error's hint.
		err = fmt.Errorf("the node at %s is not in a cluster with a leader yet", addr)
	case err == nil && reply.ClusterID != e.clusters[addr]:
		err = fmt.Errorf("the node at %s has just changed its cluster", addr)
	}

	return reply, err
}

// isJoining reports whether this node has joined a cluster, but has not caught up yet.
func (n *Node) isJoining() bool { return n.startup.joining && !n.CaughtUp() }
