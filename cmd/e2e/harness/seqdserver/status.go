package seqdserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/status"
	"seqd/raftfsm/peer"
)

// Status returns the data that `seqd cluster status` prints for node i. It sends the requests itself, because starting
// the command costs far more CPU time than they do.
func (c *Cluster) Status(i int) (*status.View, error) {
	t, err := c.dialer()
	if err != nil {
		return nil, err
	}
	defer t.Close()

	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return status.Collect(ctx, t, c.peer[i])
}

// OwnView is the state of the cluster according to one node.
type OwnView = peer.Status

// Watch asks the given nodes for their views, in that order and without much of a pause, until done returns true or
// StartTimeout has passed. The view of a node that does not respond is empty.
func (c *Cluster) Watch(nodes []int, done func([]OwnView) bool) error {
	t, err := c.dialer()
	if err != nil {
		return err
	}
	defer t.Close()

	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()

	for views := make([]OwnView, len(nodes)); ctx.Err() == nil; time.Sleep(500 * time.Microsecond) {
		for i, node := range nodes {
			views[i], _ = t.Admin(c.peer[node]).StatusBrief(ctx)
		}
		if done(views) {
			return nil
		}
	}

	return ctx.Err()
}

// dialer returns a transport for requests to the cluster ports. The caller must close it.
func (c *Cluster) dialer() (*peer.Transport, error) {
	certificates, err := clusterTLS(c.options.CommandArgs)
	if err != nil {
		return nil, err
	}
	return peer.Dialer(peer.Config{TLS: certificates, Identity: func() peer.Identity { return peer.Identity{} }})
}

// statusTimeout limits the wait for a node that hangs, so that the caller has time to ask the others.
const statusTimeout = StartTimeout / 4

// clusterTLS loads the certificates that the flags name. It returns nil if they name none.
func clusterTLS(flags []string) (*tls.Config, error) {
	if !slices.Contains(flags, "--cluster-cert") {
		return nil, nil
	}

	value := func(flag string) string { return flags[slices.Index(flags, flag)+1] }
	own, err := tls.LoadX509KeyPair(value("--cluster-cert"), value("--cluster-key"))
	if err != nil {
		return nil, err
	}

	ca, err := os.ReadFile(value("--cluster-ca"))
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: pool, ClientCAs: pool}, err
}

// Term returns the latest Raft term that node i knows of.
func (c *Cluster) Term(i int) (int, error) {
	v, err := c.Status(i)
	if err != nil {
		return 0, err
	}
	return int(v.Term), nil
}

// Committed returns the number of committed entries in the Raft log, as seen through node i.
func (c *Cluster) Committed(i int) (int64, error) {
	v, err := c.Status(i)
	if err != nil {
		return 0, err
	}
	return int64(v.Commit), nil
}

// LeaderAsSeenBy returns the name of the leader according to node i, or "" if that node knows of no leader. A leader
// whose disk hangs still reports itself as the leader until the disk responds.
func (c *Cluster) LeaderAsSeenBy(i int) (string, error) {
	v, err := c.Status(i)
	if err != nil {
		return "", err
	}
	return peer.NameOf(v.Leader), nil
}

// Leader waits until a node reports itself as the leader, and returns its index.
func (c *Cluster) Leader() (int, error) {
	return c.awaitLeader("no leader", func(*status.View) bool { return true })
}

// AwaitVoters waits until all nodes are voters and have caught up with the leader. It tolerates a lag of a few entries,
// which clients may be committing at that moment.
func (c *Cluster) AwaitVoters() error {
	_, err := c.awaitLeader("not all nodes are voters that have caught up", func(v *status.View) bool {
		voters := 0
		for _, n := range v.Nodes {
			if n.Voter && !n.DiskFull && n.Lag != nil && *n.Lag < 10 {
				voters++
			}
		}
		return voters == len(c.Nodes)
	})

	return err
}

// awaitLeader waits until a node reports itself as the leader, with a status that satisfies ok.
func (c *Cluster) awaitLeader(problem string, ok func(*status.View) bool) (int, error) {
	var last strings.Builder
	for range Attempts() {
		last.Reset()

		for i := range c.Nodes {
			if c.isSilent(i) {
				continue
			}

			v, err := c.Status(i)
			if err != nil {
				fmt.Fprintf(&last, "%s: %v\n", NodeID(i), err)
			} else if peer.NameOf(v.Leader) != NodeID(i) {
				fmt.Fprintf(&last, "%s: the leader is %q\n", NodeID(i), v.Leader)
			} else if ok(v) {
				return i, nil
			} else {
				_ = v.Print(&last) // A strings.Builder does not fail.
				break
			}
		}
	}

	return 0, fmt.Errorf("%s after %v:\n%s%s", problem, StartTimeout, &last, c.Tail())
}
