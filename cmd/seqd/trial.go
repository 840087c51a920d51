package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/proc"
	"seqd/protocol/logsink"
	"seqd/protocol/loopback"
	"seqd/protocol/phrase"
)

// trialNodes is the number of nodes that the command "seqd trial" starts.
const trialNodes = 3

// trial implements the command "seqd trial". It starts three nodes as child processes and runs until Ctrl-C, or
// until a node fails to start.
func trial(c *config.Trial, stdout io.Writer) error {
	out := logsink.New(stdout)
	defer out.Finish()

	ctx, stop := untilSignal(hangup()...)
	defer stop()

	self, err := os.Executable()
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "seqd-trial-") // storage.NestedWith relies on this prefix.
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	password := ""
	if !identifiesOwnUser(ctx) {
		password = rand.Text()
	}

	var nodes []*trialNode
	defer func() { stopTrialNodes(nodes) }()

	exited := make(chan int, trialNodes)
	for i := range trialNodes {
		n, err := startTrialNode(self, dir, password, c, i, out.At(logsink.Ordinary))
		if err != nil {
			return err
		}

		nodes = append(nodes, n)
		go func() {
			<-n.exited
			exited <- i
		}()
	}

	for _, n := range nodes { // No node is ready until all are running, so the exit of any node ends the wait.
		select {
		case <-n.ready:
		case i := <-exited:
			return fmt.Errorf("node %d exited during startup; if a port is in use, change --port (currently %d). The nodes use that port and the next %d ports for clients. Each node's cluster port is its client port plus %d",
				i+1, c.Port, trialNodes-1, trialPeerPort(0, 0))
		case <-ctx.Done():
			return nil
		}
	}

	fmt.Fprint(out, trialInstructions(ctx, self, password, c.Port, nodes[0].console))
	<-ctx.Done()
	return nil
}

// trialInstructions returns the text that explains how to connect. The port and the console belong to the first node.
func trialInstructions(ctx context.Context, self, password string, port int, console string) string {
	psql := "psql"
	if password != "" {
		psql = "PGPASSWORD=" + password + " psql"
	}

	var b strings.Builder
	fmt.Fprintf(&b, "\n%d nodes are ready; press Ctrl-C to stop them and delete their data.\n", trialNodes)
	for i := range trialNodes {
		fmt.Fprintf(&b, "  %s -h 127.0.0.1 -p %d -U postgres\n", psql, port+i)
	}

	if console != "" && !ownerIsHidden(ctx, console) {
		fmt.Fprintf(&b, "  %s in a browser\n", console)
	}

	fmt.Fprintf(&b, "  %s cluster status --node 127.0.0.1:%d\n\n", phrase.ShellPath(self), trialPeerPort(port, 0))
	return b.String()
}

// identifiesOwnUser reports whether a server can tell that a TCP client runs as this user. Some sandboxes hide that.
func identifiesOwnUser(ctx context.Context) bool {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return false
	}
	defer l.Close()

	go func() {
		if conn, err := l.Accept(); err == nil {
			_, _ = io.Copy(io.Discard, conn) // Until the probe closes its end.
			_ = conn.Close()
		}
	}()

	return probeOwner(ctx, l.Addr().String()) == nil
}

// ownerIsHidden reports whether the system hides who owns the console's socket. The console then cannot identify a
// browser either, and refuses it.
func ownerIsHidden(ctx context.Context, console string) bool {
	addr, _, _ := strings.Cut(strings.TrimPrefix(console, "http://"), "/")
	return errors.Is(probeOwner(ctx, addr), loopback.ErrHidden)
}

// probeOwner connects to a local port, and returns an error if it cannot identify the server's OS user.
func probeOwner(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = loopback.Peer(ctx, conn)
	return err
}

func trialPeerPort(port, i int) int { return port + 100 + i }

// trialNode is a child process of "seqd trial".
type trialNode struct {
	*exec.Cmd
	ready  chan struct{} // Closed when the node prints its "ready:" line.
	exited chan struct{}
	// console is the URL of the node's web console. It is set before the channel n.ready is closed.
	console string
}

// consoleIn extracts the console URL from a line of the server log.
var consoleIn = regexp.MustCompile(`\bconsole"?[=:]"?(http://[^\s"]+)`)

// startTrialNode starts the node with index i by running the program self. Its data directory is inside dir.
func startTrialNode(self, dir, password string, c *config.Trial, i int, out io.Writer) (*trialNode, error) {
	name := fmt.Sprintf("node%d", i+1)
	args := trialNodeArgs(c, i, name, filepath.Join(dir, name))

	command := func(name string) *exec.Cmd {
		cmd := exec.Command(self, append([]string{name}, args...)...)
		cmd.Env = append(os.Environ(), "SEQD_ARCHIVE=") // The URL may contain a password.
		if password != "" && name == "serve" {
			cmd.Env = append(cmd.Env, config.TemporaryPasswordVariable+"="+password)
		}
		return cmd
	}

	if i == 0 {
		if said, err := command("init").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("could not create the cluster: %w\n%s", err, bytes.TrimSpace(said))
		}
	}

	n := &trialNode{Cmd: command("serve"), ready: make(chan struct{}), exited: make(chan struct{})}

	// Put the node in its own process group, so that Ctrl-C reaches only the parent ("seqd trial"). The parent then
	// signals each node exactly once.
	n.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	pipe, err := n.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := n.Start(); err != nil {
		return nil, err
	}

	go n.relayLog(name, pipe, out)
	return n, nil
}

// trialNodeArgs returns the flags of the node with index i.
func trialNodeArgs(c *config.Trial, i int, name, dataDir string) []string {
	var peers []string
	for j := range trialNodes {
		peers = append(peers, fmt.Sprintf("127.0.0.1:%d", trialPeerPort(c.Port, j)))
	}

	return []string{
		"--node-id", name,
		"--data-dir", dataDir,
		"--listen", fmt.Sprintf("127.0.0.1:%d", c.Port+i),
		"--socket-dir=" + strings.Join(c.SocketDir, ","),
		"--cluster-listen", peers[i],
		"--join", strings.Join(peers, ","),
		"--bootstrap-expect", fmt.Sprint(trialNodes),
		"--admin-listen", "127.0.0.1:0", // Port 0 selects any free port, which avoids port conflicts.
		proc.ParentFlag(),

		// A temporary cluster is always new, and must not take over an archive.
		"--ephemeral=false",
		"--existing-cluster=false",
		"--archive=",
		"--archive-margin=",
	}
}

// relayLog copies the node's server log to out until the node exits. It sets n.console, and closes n.ready and
// n.exited.
func (n *trialNode) relayLog(name string, pipe io.Reader, out io.Writer) {
	defer close(n.exited)

	var once sync.Once
	lines := bufio.NewScanner(pipe)
	lines.Buffer(nil, math.MaxInt) // A logged statement can exceed the default limit, at which the scanner would stop.

	for lines.Scan() {
		fmt.Fprintf(out, "%s | %s\n", name, lines.Text())
		if found := consoleIn.FindStringSubmatch(lines.Text()); found != nil && n.console == "" {
			n.console = found[1]
		}
		if strings.Contains(lines.Text(), " ready: ") {
			once.Do(func() { close(n.ready) })
		}
	}

	var exit *exec.ExitError
	if err := n.Wait(); errors.As(err, &exit) {
		fmt.Fprintf(out, "%s | exited: %v\n", name, err)
	}
}

// stopTrialNodes signals all nodes, and then waits for them to exit.
func stopTrialNodes(nodes []*trialNode) {
	for _, n := range nodes {
		_ = n.Process.Signal(syscall.SIGTERM)
	}
	for _, n := range nodes {
		<-n.exited
	}
}
