package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// node is a member of the cluster. Its name is also its data directory. The test does not use seqdserver.Cluster,
// because the operator chooses the flags, and because some nodes are right not to start.
type node struct {
	name, port, peer string

	process *proc.Process // Nil while the node is down.
	ready   <-chan string
}

const clusterSize = 3

// newNodes takes two ports for each node.
func newNodes(ports []int) (nodes []*node) {
	for i := range len(ports) / 2 {
		nodes = append(nodes, &node{
			name: seqdserver.NodeID(i),
			port: strconv.Itoa(ports[2*i]),
			peer: fmt.Sprint("127.0.0.1:", ports[2*i+1]),
		})
	}
	return nodes
}

func (n *node) dsn(database string) string {
	return fmt.Sprintf("host=127.0.0.1 port=%s dbname=%s user=postgres sslmode=disable", n.port, database)
}

func (w *world) running() []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.process == nil })
}

func (w *world) standalone() bool { return len(w.nodes) == 1 }

func (w *world) runningNode() *node { return pick(w, w.running()) }

func (w *world) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(other *node) bool { return other == n })
}

// clusterFlags returns the usual flags of a node.
func (w *world) clusterFlags(n *node) []string { return append(w.archive.flags(), w.joinFlags(n)...) }

// joinFlags returns the flags with which a node finds the cluster.
func (w *world) joinFlags(n *node) []string {
	flags := []string{"--cluster-listen", n.peer}
	if w.standalone() {
		return flags
	}

	var peers []string
	for _, member := range w.nodes {
		peers = append(peers, member.peer)
	}

	return append(flags, "--join", strings.Join(peers, ","))
}

// settings returns the given flags, after those that a node always has.
func (n *node) settings(flags []string) []string {
	return append([]string{
		"--data-dir", n.name, "--node-id", n.name, "--listen", "127.0.0.1:" + n.port,
		"--database", homeDatabase, "--init", "roles.sql", "--init", "migration.sql",
	}, flags...)
}

// createCluster runs seqd init on one node, either before the nodes start or while they wait.
func (w *world) createCluster() {
	n := pick(w, w.nodes)
	if w.oneIn(2) {
		w.boot(w.nodes...)
		w.awaitReason(n, isEmpty)
	}

	w.mustCommand(subject{}, n.initCommand(w.clusterFlags(n))...)
	w.start(w.nodes...)
}

// initCommand returns seqd init with the given flags. If the node is running, the command gets only the data directory.
func (n *node) initCommand(flags []string) []string {
	if n.process != nil {
		return []string{"seqd", "init", "--data-dir", n.name}
	}
	return append([]string{"seqd", "init"}, n.settings(flags)...)
}

// isEmpty is part of every reason for which an empty node waits.
const isEmpty = " is empty"

// awaitReason waits until a node gives a reason not to serve, and returns the output of seqd health. The reason is a
// regular expression. The node must not serve meanwhile. If it exits, its server log must have the reason.
func (w *world) awaitReason(n *node, reason string) (report string) {
	pattern := regexp.MustCompile(reason)
	w.await(n.name+" says: "+reason, func() bool {
		if _, err := w.query(n, "postgres", "SELECT 1"); err == nil {
			w.giveUp(subject{}, "%s serves, instead of saying: %s", n.name, reason)
		}

		report = w.report(n)
		return (n.hasExited() || strings.HasPrefix(report, "unavailable: ")) && pattern.MatchString(report)
	})

	return report
}

// report returns the output of seqd health for a node, or its server log if it has exited by itself.
func (w *world) report(n *node) string {
	if n.hasExited() {
		return n.process.Tail()
	}
	out, _ := w.inspect("seqd", "health", "--node", n.peer) // The text has the result.
	return out
}

// hasExited reports whether the node has exited by itself.
func (n *node) hasExited() bool {
	if n.process == nil {
		return false
	}

	select {
	case <-n.process.Done():
		return true
	default:
		return false
	}
}

// launch starts the process of a node, and does not wait for it.
func (w *world) launch(n *node, flags ...string) {
	words := append([]string{"seqd"}, n.settings(flags)...)
	w.script.add(subject{}, "%s >>%s.log 2>&1 & %[2]s=$!", shellWords(words...), n.name)
	var err error
	n.process, n.ready, err = proc.StartSeqd(w.prepare(context.Background(), words...))
	must.OK(w.t, err)
}

// awaitReady reports whether a node has become ready within a time limit. It does not wait for a node that the cluster
// refuses to add.
func (w *world) awaitReady(n *node, limit time.Duration) bool {
	w.script.add(subject{}, "for i in $(seq 20); do pg_isready -qp %s && break; sleep 0.5; done", n.port)
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		select {
		case <-n.ready:
			return true
		case <-n.process.Done():
			return false
		case <-time.After(100 * time.Millisecond):
		}

		if strings.Contains(n.process.Tail(), "is already a member") {
			return false
		}
	}

	return false
}

// boot starts those of the nodes that are down with their usual flags, and does not wait for them.
func (w *world) boot(nodes ...*node) {
	for _, n := range nodes {
		if n.process == nil {
			w.launch(n, w.clusterFlags(n)...)
		}
	}
}

// start is like boot, but waits until the nodes are ready. None of them must have been awaited since its start.
func (w *world) start(nodes ...*node) {
	w.boot(nodes...)
	for _, n := range nodes {
		w.mustBecomeReady(n)
	}
}

func (w *world) mustBecomeReady(n *node) {
	if !w.awaitReady(n, timeout) {
		w.giveUp(subject{}, "%s did not start", n.name)
	}
}

func (w *world) stop(nodes ...*node) { w.signal(syscall.SIGTERM, nodes) }
func (w *world) kill(nodes ...*node) { w.signal(syscall.SIGKILL, nodes) }

// signal sends a signal to those of the nodes that are running, and waits until they have exited.
func (w *world) signal(sig syscall.Signal, nodes []*node) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.process == nil })
	var pids []string
	for _, n := range nodes {
		pids = append(pids, "$"+n.name)
		_ = n.process.Signal(sig) // The process may have exited.
	}

	if len(pids) > 0 {
		w.script.add(subject{}, "kill -%d %s; wait %[2]s", int(sig), strings.Join(pids, " "))
	}

	for _, n := range nodes {
		if err := n.process.Wait(timeout); err != nil {
			w.giveUp(subject{}, "%s: %v", n.name, err)
		}
		n.process = nil
	}

	for key := range w.sessions {
		if key.node.process == nil {
			w.disconnect(key)
		}
	}
}

// pause stops the process of a node until unpause is called.
func (w *world) pause(n *node) {
	w.script.add(subject{}, "kill -STOP $%s", n.name)
	must.OK(w.t, seqdserver.Pause(n.process))
}

func (w *world) unpause(n *node) {
	w.script.add(subject{}, "kill -CONT $%s", n.name)
	must.OK(w.t, n.process.Signal(syscall.SIGCONT))
}

// leader returns the node that is not in recovery.
func (w *world) leader() *node {
	for range seqdserver.Attempts() {
		for _, n := range w.running() {
			rows, err := w.query(n, "postgres", "SELECT pg_is_in_recovery()")
			if err == nil && string(rows[0][0]) == "f" {
				return n
			}
		}
	}

	w.giveUp(subject{}, "the cluster has no leader")
	return nil
}

// awaitVoters waits until all nodes are voters, so that the cluster survives the loss of any one of them.
func (w *world) awaitVoters() {
	words := []string{"seqd", "cluster", "status", "--node", w.nodes[0].peer}
	w.script.add(subject{}, "until [ $(%s | grep -cE ' (leader|voter) .* up$') = %d ]; do sleep 0.1; done",
		shellWords(words...), len(w.nodes))
	var out string
	for range seqdserver.Attempts() {
		var status struct {
			Nodes []struct{ Role, State string }
		}

		out, _ = w.inspect(append(words, "--json")...)
		_ = json.Unmarshal([]byte(out), &status) // After a failure, there are no nodes to count.
		voters := 0
		for _, n := range status.Nodes {
			if (n.Role == "leader" || n.Role == "voter") && n.State == "up" {
				voters++
			}
		}

		if voters == len(w.nodes) {
			return
		}
	}

	w.giveUp(subject{}, "not all nodes have become voters:\n%s", out)
}
