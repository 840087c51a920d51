package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/status"
	"seqd/protocol/loopback"
	"seqd/protocol/phrase"
	"seqd/raftfsm/peer"
)

// runCluster runs a subcommand of "seqd cluster". All except "recover" connect to a node.
func runCluster(c *config.Cluster, out io.Writer) error {
	if _, ok := c.Subcommand.(*config.Recover); ok {
		return recoverCluster(c, out)
	}

	t, _, err := dialer(c.TLS())
	if err != nil {
		return err
	}
	defer t.Close()

	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()

	node := t.Admin(c.Node)
	switch command := c.Subcommand.(type) {
	case *config.Status:
		return printStatus(ctx, t, c.Node, command.JSON, out)
	case *config.Snapshot:
		err = snapshot(ctx, node, out)
	case *config.Detach:
		err = detachArchive(ctx, node, out)
	case *config.Remove:
		err = remove(ctx, node, command.ID, out)
	case *config.Transfer:
		err = transfer(ctx, node, command.To, out)
	case *config.Join:
		err = join(ctx, node, command, out)
	case *config.Skip:
		err = skipValues(ctx, node, peer.SkipRequest{Steps: command.Steps, Timeout: c.Timeout}, out)
	default:
		return errNotImplemented(command)
	}

	if errors.Is(err, peer.ErrLost) {
		return fmt.Errorf("%w; check the outcome with `seqd cluster status`", err)
	}

	return err
}

// printStatus runs "seqd cluster status".
func printStatus(ctx context.Context, t *peer.Transport, addr string, asJSON bool, out io.Writer) error {
	view, err := status.Collect(ctx, t, addr)
	if err != nil {
		return err
	}

	if asJSON {
		return view.PrintJSON(out, view.Health(ctx, t))
	}
	return view.Print(out)
}

// snapshot runs "seqd cluster snapshot".
func snapshot(ctx context.Context, node *peer.AdminClient, out io.Writer) error {
	if err := node.Snapshot(ctx); err != nil {
		return err
	}

	_, err := fmt.Fprintln(out, "snapshot written")
	return err
}

// detachArchive runs "seqd cluster detach".
func detachArchive(ctx context.Context, node *peer.AdminClient, out io.Writer) error {
	reply, err := node.Detach(ctx)
	if err != nil {
		return err
	}
	return printDetached(reply, out, os.Stderr)
}

// skipValues runs "seqd cluster skip".
func skipValues(ctx context.Context, node *peer.AdminClient, request peer.SkipRequest, out io.Writer) error {
	reply, err := node.Skip(ctx, request)
	if err != nil {
		return err
	}
	return printSkipped(out, reply)
}

// remove runs "seqd cluster remove".
func remove(ctx context.Context, node *peer.AdminClient, name string, out io.Writer) error {
	before := members(ctx, node)
	id, err := before.IDOf(name)
	if err != nil {
		return err
	}
	if err := node.Remove(ctx, id); err != nil {
		return err
	}

	_, err = fmt.Fprintf(out, "node %s removed (its address was %s)\n", name, cmp.Or(before.AddressOf(id), "unknown"))
	return err
}

// transfer runs "seqd cluster transfer".
func transfer(ctx context.Context, node *peer.AdminClient, to string, out io.Writer) error {
	before := members(ctx, node)
	id, err := before.IDOf(before.IDAt(to))
	if err != nil {
		return err
	}
	if err := node.Transfer(ctx, id); err != nil {
		return err
	}

	_, err = fmt.Fprintln(out, "leadership transferred")
	return err
}

// members returns the node's list of members. It is empty if the node is unreachable, which the next request reports.
func members(ctx context.Context, node *peer.AdminClient) *peer.Status {
	s, _ := node.StatusBrief(ctx)
	return &s
}

// checkHealth runs "seqd health" and returns its exit status.
func checkHealth(c *config.Health, out, errOut io.Writer) int {
	t, _, err := dialer(c.TLS())
	if err != nil {
		fmt.Fprintf(errOut, "seqd: %v\n", err)
		return exitUsage // The status exitFailed would mean "degraded".
	}
	defer t.Close()

	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()

	health := status.Check(ctx, t, c.Node)
	fmt.Fprintln(out, health)
	for _, warning := range health.Warnings {
		fmt.Fprintf(errOut, "seqd: warning: %s\n", warning) // Scripts expect a single line on standard output.
	}

	return int(health.Level)
}

// printSkipped prints the result of "seqd cluster skip": how far the sequences were advanced, and which sequences
// are now exhausted.
func printSkipped(out io.Writer, r peer.SkipReply) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s advanced by %s, in addition to any values that were reserved but not used\n",
		phrase.Count(r.Sequences, "sequence"), phrase.Count(r.Steps, "value"))

	if r.Offline > 0 {
		fmt.Fprintf(&b,
			"%s with the label option offline= advanced further, to skip the values that nodes may have cached\n",
			phrase.Count(r.Offline, "sequence"))
	}

	if r.Keys > 0 {
		fmt.Fprintf(&b, "%s advanced by %s, with %d now exhausted; new keys are not affected\n",
			phrase.Count(r.Keys, "key"), phrase.Count(r.Steps, "value"), r.KeysAtLimit)
	}

	if r.AtLimits > 0 {
		fmt.Fprintf(&b, "this has exhausted %s, which will return no values until you run setval or ALTER SEQUENCE:\n",
			phrase.Count(r.AtLimits, "sequence"))
		for _, name := range r.AtLimit {
			fmt.Fprintf(&b, "  %s\n", name)
		}
		if more := r.AtLimits - len(r.AtLimit); more > 0 {
			fmt.Fprintf(&b, "  … and %d more\n", more)
		}
	}

	_, err := io.WriteString(out, b.String())
	return err
}

// dialer returns the transport with which administrative commands connect to a node's cluster port. Its arguments
// are the two results of config.Certificates.TLS, so it can be called as dialer(c.TLS()). If err is not nil, dialer
// just returns it.
//
// The second result points to the OS user who runs the node. It starts out as the current user, and the transport
// updates it if the node turns out to belong to someone else.
func dialer(certificates *tls.Config, err error) (*peer.Transport, *loopback.User, error) {
	if err != nil {
		return nil, nil, err
	}

	nodeUser := loopback.Self()
	t, err := peer.Dialer(peer.Config{
		TLS:         certificates,
		Identity:    func() peer.Identity { return peer.Identity{} },
		OnOtherUser: func(u loopback.User) { nodeUser = u },
	})

	return t, &nodeUser, err
}
