// Package faults defines the faults that black-box tests inject into a cluster. A fault says what breaks and how it is
// repaired. Each test decides how long the fault lasts, and what clients may observe meanwhile.
//
// Network faults need a cluster that was started with seqdserver.ClusterOptions.PlaceIn.
package faults

import (
	"errors"
	"fmt"

	"seqd/cmd/e2e/harness/seqdserver"
)

// Action changes a cluster.
type Action func(*seqdserver.Cluster, Roles) error

// Fault is a disruption of a cluster, and the action that ends it.
type Fault struct{ Inject, Heal Action }

// Kill sends SIGKILL to nodes. Healing restarts them.
func Kill(t Target) Fault { return exit(t, (*seqdserver.Cluster).Kill9) }

// Stop shuts nodes down with SIGTERM. Healing restarts them.
func Stop(t Target) Fault { return exit(t, (*seqdserver.Cluster).Stop) }

// exit returns a fault that terminates nodes. It fails if a node has already exited, so that it cannot hide a crash.
func exit(t Target, terminate func(*seqdserver.Cluster, int) error) Fault {
	inject := func(c *seqdserver.Cluster, node int) error {
		if c.Nodes[node].CheckRunning() != nil {
			return fmt.Errorf("%s exited by itself", seqdserver.NodeID(node))
		}
		return terminate(c, node)
	}

	return Fault{On(t, inject), On(t, (*seqdserver.Cluster).Restart)}
}

// Pause freezes nodes with SIGSTOP.
func Pause(t Target) Fault {
	return Fault{On(t, (*seqdserver.Cluster).Pause), On(t, (*seqdserver.Cluster).Resume)}
}

// Transfer asks the leader to transfer the leadership to the third node.
var Transfer = Once(func(c *seqdserver.Cluster, r Roles) error {
	_, err := c.Command(r.Leader, "transfer", seqdserver.NodeID(r.Third))
	return err
})

// Cut drops the packets from one group of nodes to another.
func Cut(from, to Target) Fault {
	return Network(func(c *seqdserver.Cluster, r Roles) (err error) {
		for _, i := range from(r) {
			for _, j := range to(r) {
				err = errors.Join(err, c.Lab().Cut(i, j))
			}
		}
		return err
	})
}

// CutIncoming drops the packets that the selected nodes receive from the others.
func CutIncoming(t Target) Fault { return Cut(AllBut(t), t) }

// CutOutgoing drops the packets that the selected nodes send to the others.
func CutOutgoing(t Target) Fault { return Cut(t, AllBut(t)) }

// Partition drops the packets from a to b, and then also those from b to a.
func Partition(a, b Target) Fault { return Network(Steps(Cut(a, b).Inject, Cut(b, a).Inject)) }

// Isolate partitions the selected nodes from the others.
func Isolate(t Target) Fault { return Partition(t, AllBut(t)) }

// Network returns a fault that is healed by restoring the whole network.
func Network(inject Action) Fault {
	return Fault{inject, func(c *seqdserver.Cluster, _ Roles) error { return c.Lab().Heal() }}
}

// Once returns a fault that runs the actions in order, and needs no healing.
func Once(actions ...Action) Fault { return Fault{Steps(actions...), Steps()} }

// Both injects two faults in order, and heals them in reverse order.
func Both(first, second Fault) Fault {
	return Fault{Steps(first.Inject, second.Inject), Steps(second.Heal, first.Heal)}
}

// Steps returns an action that runs all the actions in order, even if one fails.
func Steps(actions ...Action) Action {
	return func(c *seqdserver.Cluster, r Roles) (err error) {
		for _, action := range actions {
			err = errors.Join(err, action(c, r))
		}
		return err
	}
}

// On returns an action that calls f for the selected nodes concurrently.
func On(t Target, f func(c *seqdserver.Cluster, node int) error) Action {
	return func(c *seqdserver.Cluster, r Roles) error {
		return Concurrently(t(r), func(node int) error { return f(c, node) })
	}
}

// Concurrently calls f for all the nodes at once, and joins the errors.
func Concurrently(nodes []int, f func(node int) error) (err error) {
	results := make(chan error)
	for _, node := range nodes {
		go func() { results <- f(node) }()
	}

	for range nodes {
		err = errors.Join(err, <-results)
	}

	return err
}
