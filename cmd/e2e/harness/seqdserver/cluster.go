package seqdserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/ports"
)

// ClusterOptions configures a cluster.
type ClusterOptions struct {
	Nodes   int      // Number of nodes; 0 means three.
	DataDir string   // Parent of the nodes' data directories; empty means --ephemeral.
	Args    []string // Additional flags for every node.
	Binary  string   // See Options.Binary.
	// Hosts describes where each node runs. If it is nil, all nodes use this machine's loopback address.
	Hosts []Host
	// CommandArgs are additional flags for Command.
	CommandArgs []string
	// Advertise maps a node's listen address to the address at which other nodes reach it. If it is nil, they use the
	// listen address.
	Advertise func(addr string) (string, error)
	// Logs has an Options.Log for each node. It may be nil.
	Logs []io.Writer
	// FounderOnly makes StartCluster start only the first node. Rejoin adds the others.
	FounderOnly bool

	lab *netlab.Lab // Set by PlaceIn.
}

// Host describes where a node runs.
type Host struct {
	Addr   string   // IP address.
	Prefix []string // Command prefix, if seqd must run through another program.
	Args   []string // Additional flags.
}

// PlaceIn puts each node in its namespace of a network lab. The nodes then need TLS, so PlaceIn writes their
// certificates to dir. Each is valid for all nodes, like the shared certificate of the Kubernetes manifest.
func (o *ClusterOptions) PlaceIn(lab *netlab.Lab, dir string) error {
	ca, err := netlab.NewAuthority(dir)
	if err != nil {
		return err
	}

	o.lab = lab
	o.Args = append(o.Args, "--allow-unauthenticated")
	var addrs []string
	for i := range o.size() {
		addrs = append(addrs, lab.Addr(i))
	}

	for i := range o.size() {
		flags, err := ca.Flags(NodeID(i), addrs...)
		if err != nil {
			return err
		}
		o.Hosts = append(o.Hosts, Host{Addr: lab.Addr(i), Prefix: lab.Prefix(i), Args: flags})
	}

	o.CommandArgs, err = ca.Flags("admin", "127.0.0.1")
	return err
}

func (o *ClusterOptions) size() int { return cmp.Or(o.Nodes, 3) }

// Cluster is a cluster of seqd processes. Each node keeps its ports across restarts, and node i is named node<i+1>.
// Methods can be called concurrently for different nodes.
type Cluster struct {
	Nodes []*Server

	sql, peer []string // Client and cluster addresses of the nodes.
	advertise []string // Advertised cluster addresses; nil means the same as peer.
	options   ClusterOptions
	mu        sync.Mutex
	silent    map[int]bool // Nodes that are paused or stopped, and must not be queried.
}

// StartCluster starts the first node, then the others concurrently, and waits until all are ready. The other nodes
// might not be voters yet; see StartVoters.
func StartCluster(o ClusterOptions) (*Cluster, error) {
	o.Nodes = o.size()
	c := &Cluster{options: o, silent: map[int]bool{}}
	for _, h := range o.Hosts {
		c.sql = append(c.sql, h.Addr+":5433")
		c.peer = append(c.peer, h.Addr+":5533")
	}

	for len(c.sql) < o.Nodes {
		sql, errSQL := ports.Addr()
		peer, errPeer := ports.Addr()
		if err := errors.Join(errSQL, errPeer); err != nil {
			return nil, err
		}
		c.sql = append(c.sql, sql)
		c.peer = append(c.peer, peer)
	}

	for i := 0; o.Advertise != nil && i < o.Nodes; i++ {
		addr, err := o.Advertise(c.peer[i])
		if err != nil {
			return nil, err
		}
		c.advertise = append(c.advertise, addr)
	}

	for i := range o.Nodes {
		c.Nodes = append(c.Nodes, &Server{opts: c.optionsOf(i)})
	}

	err := c.Nodes[0].Restart()
	if err == nil && !o.FounderOnly {
		err = c.each(1, func(s *Server) error { return s.Restart() })
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}

	for i, s := range c.Nodes {
		if s.opts.DataDir != "" {
			s.opts.Args = c.argsOf(i) // A node that has data restarts without --join.
		}
	}

	return c, nil
}

// StartVoters starts a cluster, and waits until all nodes are voters.
func StartVoters(o ClusterOptions) (*Cluster, error) {
	c, err := StartCluster(o)
	if err != nil {
		return nil, err
	}
	if err := c.AwaitVoters(); err != nil {
		return nil, errors.Join(err, c.Close())
	}

	return c, nil
}

func (c *Cluster) optionsOf(i int) Options {
	o := Options{Listen: c.sql[i], Args: c.argsOf(i), Binary: c.options.Binary}
	if c.options.DataDir != "" {
		o.DataDir = filepath.Join(c.options.DataDir, NodeID(i))
	}
	if i > 0 {
		o.Args = append(o.Args, "--join", c.peer[0])
	}
	if c.options.Hosts != nil {
		o.Prefix = c.options.Hosts[i].Prefix
	}
	if c.options.Logs != nil {
		o.Log = c.options.Logs[i]
	}

	return o
}

func (c *Cluster) argsOf(i int) []string {
	args := append([]string{"--node-id", NodeID(i), "--cluster-listen", c.peer[i]}, c.options.Args...)
	if c.options.Hosts != nil {
		args = append(args, c.options.Hosts[i].Args...)
	}
	if c.advertise != nil {
		args = append(args, "--cluster-advertise", c.advertise[i])
	}

	return args
}

// Lab returns the network that was passed to PlaceIn, or nil.
func (c *Cluster) Lab() *netlab.Lab { return c.options.lab }

// NodeID returns the name of node i.
func NodeID(i int) string { return fmt.Sprintf("node%d", i+1) }

// each calls f concurrently for every node whose index is at least first.
func (c *Cluster) each(first int, f func(*Server) error) error {
	errs := make([]error, len(c.Nodes))
	var wg sync.WaitGroup
	for i := first; i < len(c.Nodes); i++ {
		wg.Go(func() { errs[i] = f(c.Nodes[i]) })
	}

	wg.Wait()
	return errors.Join(errs...)
}

// DSN returns the connection URL of node i, which stays the same across restarts.
func (c *Cluster) DSN(i int) string {
	return "postgres://postgres@" + c.sql[i] + "/postgres?sslmode=disable"
}

func (c *Cluster) setSilent(i int, silent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent[i] = silent
}

func (c *Cluster) isSilent(i int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silent[i]
}

// Kill9 kills node i.
func (c *Cluster) Kill9(i int) error {
	c.setSilent(i, true)
	return c.Nodes[i].Kill9()
}

// KillAll kills all nodes at once.
func (c *Cluster) KillAll() error {
	for i := range c.Nodes {
		c.setSilent(i, true)
	}
	return c.each(0, (*Server).Kill9)
}

// Stop shuts down node i and waits until it has exited.
func (c *Cluster) Stop(i int) error {
	c.setSilent(i, true)
	return c.Nodes[i].Stop()
}

// StopAll shuts down all nodes concurrently and waits until they have exited.
func (c *Cluster) StopAll() error {
	for i := range c.Nodes {
		c.setSilent(i, true)
	}
	return c.each(0, (*Server).Stop)
}

// Restart starts node i again.
func (c *Cluster) Restart(i int) error {
	err := c.Nodes[i].Restart()
	c.setSilent(i, err != nil)
	return err
}

// RestartAll restarts all nodes concurrently, because no node becomes ready until a quorum is running.
func (c *Cluster) RestartAll() error {
	err := c.each(0, (*Server).Restart)
	for i := range c.Nodes {
		c.setSilent(i, err != nil)
	}
	return err
}

// Pause stops node i with SIGSTOP, and waits until it has stopped.
func (c *Cluster) Pause(i int) error {
	c.setSilent(i, true)
	return c.Nodes[i].Pause()
}

// Resume continues node i after Pause.
func (c *Cluster) Resume(i int) error {
	err := c.Nodes[i].Resume()
	c.setSilent(i, err != nil)
	return err
}

// Command runs `seqd cluster …` against node i and returns its output.
func (c *Cluster) Command(i int, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()

	args = slices.Concat([]string{"cluster", "--node", c.peer[i]}, c.options.CommandArgs, args)
	out, err := Cmd(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("seqd %s: %w\n%s", strings.Join(args, " "), err, out)
	}

	return string(out), err
}

// AwaitApplied waits until every node has applied all entries that the leader has applied so far. It drops a
// nonexistent sequence on each node, because a node catches up before it reports that a name does not exist.
func (c *Cluster) AwaitApplied() error {
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()

	for i := range c.Nodes {
		conn, err := pgconn.Connect(ctx, c.DSN(i))
		if err != nil {
			return fmt.Errorf("%s: %w", NodeID(i), err)
		}

		_, err = conn.Exec(ctx, "DROP SEQUENCE IF EXISTS there_is_none").ReadAll()
		Disconnect(conn)
		if err != nil {
			return fmt.Errorf("%s: %w", NodeID(i), err)
		}
	}

	return nil
}

// Tail returns the most recent output of all nodes.
func (c *Cluster) Tail() string {
	var b strings.Builder
	for i, s := range c.Nodes {
		if s.proc != nil {
			fmt.Fprintf(&b, "--- %s ---\n%s\n", NodeID(i), s.Tail())
		}
	}

	return b.String()
}

// Close kills all nodes that are still running.
func (c *Cluster) Close() error { return c.each(0, (*Server).Close) }
