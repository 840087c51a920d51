// Package netlab puts each node of a cluster in its own network namespace, and injects network faults: one-way or
// two-way partitions, closed ports, packet loss and slow links. Clients in the default namespace can reach every node,
// unless a port is closed to them. The package requires root privileges, ip and nft.
package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// Lab is a network of namespaces, one per node. It is not safe for concurrent use.
type Lab struct {
	name  string
	net   int
	nodes int
	// refusing holds the nodes that have a closed port or a redirected address.
	refusing map[int]bool
}

// ForTest defers the test to make check, and creates a network that is removed when the test ends. If that is
// impossible, the test is skipped.
func ForTest(tb testing.TB, nodes int) *Lab {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsRoot)

	l, err := New(nodes)
	if err != nil {
		testskip.Missing(tb, testskip.Root, err)
	}
	tb.Cleanup(func() { must.OK(tb, l.Close()) })

	return l
}

// subnets is the number of labs that can exist on a machine.
const subnets = 250

// attempts counts the subnets that this process has tried.
var attempts atomic.Int64

// New creates a network for the given number of nodes.
func New(nodes int) (*Lab, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("network namespaces need root")
	}

	l := &Lab{nodes: nodes, refusing: map[int]bool{}}
	var err error
	for range subnets { // The bridge is named after the subnet, so creating it fails if another lab has that subnet.
		l.net = (os.Getpid() + int(attempts.Add(1))) % subnets
		err = l.run("ip", "link", "add", l.bridge(), "type", "bridge")
		if err == nil || !strings.Contains(err.Error(), "File exists") {
			break
		}
	}

	if err != nil {
		return nil, err
	}

	l.name = fmt.Sprintf("sq%sx%d", strconv.FormatInt(int64(os.Getpid()), 36), l.net)
	err = errors.Join(l.run("ip", "addr", "add", l.ClientAddr()+"/24", "dev", l.bridge()),
		l.run("ip", "link", "set", l.bridge(), "up"))
	for i := range nodes {
		if err != nil {
			break
		}

		ns := l.namespace(i)
		err = errors.Join(
			l.run("ip", "netns", "add", ns),
			l.run("ip", "link", "add", l.port(i), "type", "veth", "peer", "name", "e0", "netns", ns),
			l.run("ip", "link", "set", l.port(i), "master", l.bridge(), "up"),
			l.run("ip", "-n", ns, "addr", "add", l.Addr(i)+"/24", "dev", "e0"),
			l.run("ip", "-n", ns, "link", "set", "e0", "up"),
			l.run("ip", "-n", ns, "link", "set", "lo", "up"))
	}

	if err == nil {
		err = l.nft("add table bridge %s", "add chain bridge %s fw { type filter hook forward priority 0; }")
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}

	return l, nil
}

func (l *Lab) bridge() string         { return fmt.Sprint("seqd-lab", l.net) }
func (l *Lab) port(i int) string      { return fmt.Sprintf("%sv%d", l.name, i) }
func (l *Lab) namespace(i int) string { return fmt.Sprintf("%sn%d", l.name, i) }
func (l *Lab) host(n int) string      { return fmt.Sprintf("10.77.%d.%d", l.net, n) }

// Addr returns the IP address of a node.
func (l *Lab) Addr(node int) string { return l.host(node + 1) }

// ClientAddr returns the IP address from which the default namespace reaches the nodes.
func (l *Lab) ClientAddr() string { return l.host(254) }

// Prefix returns the command prefix that runs a command in a node's namespace.
func (l *Lab) Prefix(node int) []string { return []string{"ip", "netns", "exec", l.namespace(node)} }

// Cut drops all packets from one node to another.
func (l *Lab) Cut(from, to int) error { return l.drop(from, to, "") }

// Lose drops the given percentage of the packets from one node to another.
func (l *Lab) Lose(from, to, percent int) error {
	return l.drop(from, to, fmt.Sprintf("numgen random mod 100 < %d", percent))
}

func (l *Lab) drop(from, to int, when string) error {
	return l.nft(fmt.Sprintf("add rule bridge %%s fw iifname %q oifname %q %s drop", l.port(from), l.port(to), when))
}

// Refuse closes a TCP port of a node to the given IP addresses, and resets their open connections to it. The
// connections that the node itself opens keep working.
func (l *Lab) Refuse(node, port int, from ...string) error {
	l.refusing[node] = true
	return l.nftIn(node, fmt.Sprintf("add table ip lab; add chain ip lab in { type filter hook input priority 0; }; "+
		"add rule ip lab in ip saddr { %s } tcp dport %d reject with tcp reset", strings.Join(from, ", "), port))
}

// Redirect makes the connections that node "from" opens to the address of node "meant" reach node "reached" instead. It
// resets all connections between the first two.
func (l *Lab) Redirect(from, meant, reached int) error {
	l.refusing[from] = true
	return l.nftIn(from,
		fmt.Sprintf("add table ip lab; add chain ip lab route_to { type nat hook output priority -100; }; "+
			"add rule ip lab route_to ip daddr %[1]s tcp flags == syn dnat to %[2]s; "+
			"add chain ip lab out { type filter hook output priority 0; }; "+
			"add rule ip lab out ip daddr %[1]s meta l4proto tcp reject with tcp reset",
			l.Addr(meant), l.Addr(reached)))
}

// Reopen undoes all calls of Refuse and Redirect.
func (l *Lab) Reopen() (err error) {
	for node := range l.refusing {
		err = errors.Join(err, l.nftIn(node, "delete table ip lab"))
	}
	clear(l.refusing)
	return err
}

func (l *Lab) nftIn(node int, commands string) error {
	return l.run("ip", "netns", "exec", l.namespace(node), "nft", commands)
}

// Slow limits the bandwidth to a node, so that the packets sent to it queue up.
func (l *Lab) Slow(node int) error {
	return l.run("tc", "qdisc", "add", "dev", l.port(node), "root", "tbf", "rate",
		"400kbit", "burst", "8kbit", "latency", "500ms")
}

// Narrow limits each node's outgoing bandwidth to mbit Mbit/s. The limit includes responses to clients.
func (l *Lab) Narrow(mbit int) error {
	for i := range l.nodes {
		err := l.run("ip", "netns", "exec", l.namespace(i), "tc", "qdisc", "add", "dev", "e0", "root",
			"tbf", "rate", fmt.Sprintf("%dmbit", mbit), "burst", "32kbit", "latency", "400ms")
		if err != nil {
			return err
		}
	}

	return nil
}

// Heal removes all injected faults.
func (l *Lab) Heal() error {
	for i := range l.nodes {
		_ = l.run("tc", "qdisc", "del", "dev", l.port(i), "root") // Fails if the link was not slowed.
		_ = l.run("ip", "netns", "exec", l.namespace(i), "tc", "qdisc", "del", "dev", "e0", "root")
	}
	return errors.Join(l.Reopen(), l.nft("flush chain bridge %s fw"))
}

// Close removes the network.
func (l *Lab) Close() error {
	_ = l.nft("delete table bridge %s")
	var err error
	for i := range l.nodes {
		err = errors.Join(err, l.run("ip", "netns", "del", l.namespace(i)))
	}
	return errors.Join(err, l.run("ip", "link", "del", l.bridge()))
}

func (l *Lab) nft(rules ...string) error {
	for _, rule := range rules {
		if err := l.run("nft", fmt.Sprintf(rule, l.name)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) run(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
