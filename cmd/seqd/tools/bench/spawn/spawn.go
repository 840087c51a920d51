// Package spawn starts seqd servers for a benchmark. They are child processes that listen on loopback ports and
// keep their data in a temporary directory. They write to disk as usual, because comparing a non-durable server
// with a durable one would be misleading.
package spawn

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/proc"
)

// Options configures the servers to start.
type Options struct {
	Program string  // path of the seqd executable
	Dir     string  // parent of the temporary data directory; "" means the system default
	Nodes   int     // number of nodes in the cluster
	Prelog  *uint64 // value of --prelog-max; nil means the default
}

// Servers is a running cluster of one or more nodes.
type Servers struct {
	options  Options
	dir      string
	nodes    []*node
	password string // needed only where a sandbox hides the OS user of a connection
}

type node struct {
	name      string
	sql, peer string // addresses of the client port and the cluster port; a restart reuses them
	process   *proc.Process
}

const (
	startTimeout = 60 * time.Second
	stopTimeout  = 15 * time.Second
)

// Start starts the servers and waits until they are ready.
func Start(ctx context.Context, o Options) (*Servers, error) {
	dir, err := os.MkdirTemp(o.Dir, "seqd-bench-") // storage.NestedWith relies on this prefix.
	if err != nil {
		return nil, err
	}

	s := &Servers{options: o, dir: dir, password: cryptorand.Text()}
	for i := range o.Nodes {
		n := &node{name: fmt.Sprintf("node%d", i+1)}
		if n.sql, err = freePort(""); err == nil && o.Nodes > 1 {
			n.peer, err = freePort(n.sql)
		}
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}

		s.nodes = append(s.nodes, n)
		if err := s.start(ctx, n); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}

	if err := s.awaitVoters(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	return s, nil
}

var voterLine = regexp.MustCompile(`(?m)^node\d+ .* (voter|leader) `)

// awaitVoters waits until all nodes are Raft voters. Before that, fewer nodes have to acknowledge each commit, so
// the benchmark would underestimate the cost of replication.
func (s *Servers) awaitVoters(ctx context.Context) error {
	if len(s.nodes) == 1 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	for {
		cmd := exec.CommandContext(ctx, s.options.Program, "cluster", "status", "--node", s.nodes[0].peer)
		cmd.Env = proc.Environment()

		status, err := cmd.CombinedOutput()
		if err == nil && len(voterLine.FindAll(status, -1)) == len(s.nodes) {
			return nil
		}

		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("not all nodes became voters: %w: %s", ctx.Err(), status)
		}
	}
}

// The servers listen on ports in this range. The range is below the kernel's ephemeral ports, so that no outgoing
// connection can take a server's port while the server restarts. The tests use lower ports.
const (
	portMin = 28000
	portMax = 32000
)

// freePort returns a loopback address whose port is currently unused, and differs from one that was just chosen.
func freePort(chosen string) (addr string, err error) {
	for range 100 {
		addr = fmt.Sprintf("127.0.0.1:%d", portMin+rand.IntN(portMax-portMin))
		if addr == chosen {
			continue
		}
		var l net.Listener
		if l, err = net.Listen("tcp", addr); err == nil {
			return addr, l.Close()
		}
	}

	return "", err
}

func (s *Servers) start(ctx context.Context, n *node) error {
	args := []string{"--listen", n.sql, "--data-dir", filepath.Join(s.dir, n.name),
		"--node-id", n.name, "--log-level", "warn", proc.ParentFlag()}
	if n.peer == "" {
		args = append(args, "--cluster-listen", "off")
	} else {
		args = append(args, "--cluster-listen", n.peer, "--join", s.nodes[0].peer)
	}

	if s.options.Prelog != nil {
		args = append(args, "--prelog-max", strconv.FormatUint(*s.options.Prelog, 10))
	}

	if n == s.nodes[0] && n.process == nil {
		create := exec.CommandContext(ctx, s.options.Program, append([]string{"init"}, args...)...)
		create.Env = proc.Environment()
		if said, err := create.CombinedOutput(); err != nil {
			return fmt.Errorf("could not create a cluster: %w: %s", cmp.Or(ctx.Err(), err), said)
		}
	}

	cmd := exec.Command(s.options.Program, append([]string{"serve"}, args...)...)

	// Use a separate process group, so that Ctrl-C reaches only the benchmark.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var ready <-chan string
	var err error

	n.process, ready, err = proc.StartSeqd(cmd, config.TemporaryPasswordVariable+"="+s.password)
	if err != nil {
		return err
	}

	select {
	case n.sql = <-ready:
		return nil
	case <-n.process.Done():
		return fmt.Errorf("%s exited during startup: %s", n.name, n.process.Tail())
	case <-time.After(startTimeout):
		return fmt.Errorf("%s is not ready after %v: %s", n.name, startTimeout, n.process.Tail())
	case <-ctx.Done():
		return ctx.Err()
	}
}

// DSNs returns the connection string of each node.
func (s *Servers) DSNs() []string {
	list := make([]string, len(s.nodes))
	for i, n := range s.nodes {
		list[i] = "postgres://postgres:" + s.password + "@" + n.sql + "/postgres?sslmode=disable"
	}
	return list
}

// PIDs returns the process ID of each node.
func (s *Servers) PIDs() []int {
	list := make([]int, len(s.nodes))
	for i, n := range s.nodes {
		list[i] = n.process.PID()
	}
	return list
}

// Exited describes the first node whose process has exited. It returns "" if all are running.
func (s *Servers) Exited() string {
	for _, n := range s.nodes {
		select {
		case <-n.process.Done():
			lines := strings.Split(strings.TrimSpace(n.process.Tail()), "\n")
			return fmt.Sprintf("%s exited: %s", n.name, lines[len(lines)-1])
		default:
		}
	}

	return ""
}

// Kill kills all nodes at once with SIGKILL, to simulate a crash of the whole cluster.
func (s *Servers) Kill() error {
	return s.each(func(n *node) error {
		if n.process == nil {
			return nil
		}
		return n.process.Stop(syscall.SIGKILL, stopTimeout)
	})
}

// Restart starts all nodes again on the same addresses and waits until they are ready.
func (s *Servers) Restart(ctx context.Context) error {
	if err := s.each(func(n *node) error { return s.start(ctx, n) }); err != nil {
		return err
	}
	return s.awaitVoters(ctx)
}

// each calls f for all nodes concurrently.
func (s *Servers) each(f func(*node) error) error {
	errs := make([]error, len(s.nodes))
	var wg sync.WaitGroup
	for i, n := range s.nodes {
		wg.Go(func() { errs[i] = f(n) })
	}

	wg.Wait()
	return errors.Join(errs...)
}

// Close stops all nodes and deletes their data.
func (s *Servers) Close() error {
	_ = s.Kill() // no clean shutdown is needed, because the data is deleted
	return os.RemoveAll(s.dir)
}
