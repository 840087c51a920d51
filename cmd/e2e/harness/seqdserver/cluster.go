package seqdserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// ClusterOptions configures a cluster.
type ClusterOptions struct {
	Nodes   int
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
}

// Host describes where a node runs.
type Host struct {
	Addr   string   // IP address.
	Prefix []string // Command prefix, if seqd must run through another program.
	Args   []string // Additional flags.
}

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
// might not be voters yet; see AwaitVoters.
func StartCluster(o ClusterOptions) (*Cluster, error) {
	if _, err := Binary(); err != nil {
		return nil, err
	}
	c := &Cluster{options: o, silent: map[int]bool{}}
	for _, h := range o.Hosts {
		c.sql, c.peer = append(c.sql, h.Addr+":5433"), append(c.peer, h.Addr+":5533")
	}
	if o.Hosts == nil {
		ports, err := freePorts(2 * o.Nodes)
		if err != nil {
			return nil, err
		}
		c.sql, c.peer = ports[:o.Nodes], ports[o.Nodes:]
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
	if err == nil {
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

// NodeID returns the name of node i.
func NodeID(i int) string { return fmt.Sprintf("node%d", i+1) }

// Nodes use ports below the kernel's ephemeral range, which starts at 32768. While a node is down, any outgoing
// connection could take an ephemeral port, and the node could then not restart on it.
const (
	firstPort = 10000
	lastPort  = 32000
	blockSize = 1000
)

// block is the range of ports that is reserved for this process, because the tests of several packages run at the same
// time. The process claims the range by listening on its first port until it exits.
var block struct {
	sync.Mutex
	claim net.Listener
	first int
	used  int
}

// FreePort returns an unused loopback address whose port is reserved for this process.
func FreePort() (string, error) {
	ports, err := freePorts(1)
	if err != nil {
		return "", err
	}
	return ports[0], nil
}

// freePorts returns n unused loopback addresses.
func freePorts(n int) (addrs []string, err error) {
	block.Lock()
	defer block.Unlock()
	const blocks = (lastPort - firstPort) / blockSize
	for i := 0; block.claim == nil; i++ {
		if i == blocks {
			return nil, errors.New("all blocks of ports are taken")
		}
		first := firstPort + (os.Getpid()+i)%blocks*blockSize
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first)); err == nil {
			block.claim, block.first = l, first
		}
	}
	for range blockSize {
		addr := fmt.Sprintf("127.0.0.1:%d", block.first+1+block.used%(blockSize-1))
		block.used++
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		_ = l.Close()
		if addrs = append(addrs, addr); len(addrs) == n {
			return addrs, nil
		}
	}
	return nil, fmt.Errorf("fewer than %d free ports", n)
}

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
	bin, err := Binary()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()
	args = slices.Concat([]string{"cluster", "--node", c.peer[i]}, c.options.CommandArgs, args)
	out, err := exec.CommandContext(ctx, bin, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("seqd %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

var leaderLine = regexp.MustCompile(`(?m)^leader: +node([0-9]+)$`)

var termLine = regexp.MustCompile(`(?m)^term: +([0-9]+)$`)

// Term returns the latest Raft term that node i knows of.
func (c *Cluster) Term(i int) (int, error) {
	status, err := c.Command(i, "status")
	m := termLine.FindStringSubmatch(status)
	if err != nil || m == nil {
		return 0, errors.Join(err, fmt.Errorf("no term in %q", status))
	}
	return strconv.Atoi(m[1])
}

// Leader waits until a node reports itself as the leader, and returns its index.
func (c *Cluster) Leader() (int, error) {
	var last error
	for range Attempts() {
		for i := range c.Nodes {
			c.mu.Lock()
			silent := c.silent[i]
			c.mu.Unlock()
			if silent {
				continue
			}
			status, err := c.Command(i, "status")
			if m := leaderLine.FindStringSubmatch(status); err == nil && m != nil && "node"+m[1] == NodeID(i) {
				return i, nil
			}
			last = errors.Join(err, errors.New(status))
		}
	}
	return 0, fmt.Errorf("no leader within %v: %w\n%s", StartTimeout, last, c.Tail())
}

// LeaderAsSeenBy returns the name of the leader according to node i, or "" if that node knows of no leader. A leader
// whose disk hangs still reports itself as the leader until the disk responds.
func (c *Cluster) LeaderAsSeenBy(i int) (string, error) {
	status, err := c.Command(i, "status")
	m := leaderLine.FindStringSubmatch(status)
	if err != nil || m == nil {
		return "", err
	}
	return "node" + m[1], nil
}

// AwaitVoters waits until all nodes are voters and have caught up with the leader. It tolerates a lag of a few entries,
// which clients may be committing at that moment.
func (c *Cluster) AwaitVoters() error {
	want := regexp.MustCompile(`(?m)^node\d+ .* (voter|leader) +\d `)
	var status string
	for range Attempts() {
		leader, err := c.Leader()
		if err != nil {
			return err
		}
		if status, err = c.Command(leader, "status"); err == nil && len(want.FindAllString(status, -1)) == len(c.Nodes) {
			return nil
		}
	}
	return fmt.Errorf("not all nodes have kept up and a vote after %v:\n%s", StartTimeout, status)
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
		if err = errors.Join(err, conn.Close(ctx)); err != nil {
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
func (c *Cluster) Close() error {
	return c.each(0, func(s *Server) error {
		if s.proc == nil {
			return nil
		}
		return s.Kill9()
	})
}
