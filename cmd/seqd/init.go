package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon"
	"seqd/cmd/seqd/owner"
	"seqd/cmd/seqd/waiting"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node"
	"seqd/raftfsm/node/storage"
)

// initCluster implements the command "seqd init".
func initCluster(c *config.Serve, out, errOut io.Writer) error {
	ctx := context.Background()
	setVersion(c)
	target, err := owner.Prepare(c.DataDir, config.ServiceUserFor(c.DataDir), 0o700, errOut)
	if err != nil {
		return err
	}

	ownScripts := len(c.Init) > 0
	var server *waiting.Settings
	err = target.Do(func() (err error) {
		server, err = prepareInit(ctx, c)
		return err
	})
	if err != nil {
		return err
	}

	// Root reads the scripts that it has named itself, but not those that the server's user has named.
	var state *node.State
	runScripts := func() (err error) {
		state, err = daemon.InitialState(ctx, c, slog.New(c.LogHandler(errOut)))
		return err
	}
	if ownScripts {
		err = runScripts()
	} else {
		err = target.Do(runScripts)
	}
	if err != nil {
		return fmt.Errorf("%w\nNo cluster was created. Fix the error, and run seqd init again", err)
	}

	return target.Do(func() error {
		server, err := checkSameServer(c, server)
		if err != nil {
			return err
		}

		watch := storage.WatchWaiting(c.DataDir)
		if watch != nil {
			defer watch.Close()
		}

		created, err := createCluster(ctx, c, state)
		if err != nil {
			return err
		}

		err = reportInit(c, created, server != nil, out)
		if watch != nil {
			waiting.Await(watch)
		}

		return err
	})
}

// prepareInit completes the configuration from a waiting server, and returns that server's settings, or nil. It fails
// if this node must not create a cluster.
func prepareInit(ctx context.Context, c *config.Serve) (*waiting.Settings, error) {
	if storage.HoldsCluster(c.DataDir) {
		return nil, fmt.Errorf("data directory %s already holds a cluster, so nothing was changed.\n"+
			"Run seqd init only once. If a script runs it at every start, remove it there: "+
			"after a loss of data, it would create a new cluster, which repeats IDs", storage.Absolute(c.DataDir))
	}

	server, err := waiting.Find(ctx, c.DataDir, c.Beside)
	if server != nil {
		err = server.ApplyToInit(c)
	}

	switch {
	case err != nil:
		return nil, err
	case c.ExistingCluster:
		return nil, errors.New("the setting existing-cluster forbids a new cluster on this machine, so nothing was changed.\n" +
			"With --join, an empty node rejoins its cluster by itself. If the cluster's data is lost, " + hold.Restore + ".\n" +
			"To create a new cluster, whose sequences start from the beginning, remove the setting, and restart a waiting server")
	case c.NonVoter:
		return nil, errors.New("a node with --non-voter cannot create a cluster; run seqd init on a voter")
	}

	return server, nil
}

// checkSameServer returns the settings of the server that is waiting now, or nil. It fails if that server has started
// after prepareInit, and would have changed the configuration.
func checkSameServer(c *config.Serve, before *waiting.Settings) (*waiting.Settings, error) {
	now, err := waiting.In(c.DataDir)
	if now == nil || reflect.DeepEqual(now, before) {
		return now, err
	}

	changed := *c
	if err := now.ApplyToInit(&changed); err != nil {
		return nil, err
	}
	if !waiting.SameCluster(*c, changed) {
		return nil, errors.New("a server with other settings has just begun to wait in the data directory, so nothing was changed; run seqd init again")
	}

	return now, nil
}

// createCluster writes the data directory, and first the archive, if there is one.
func createCluster(ctx context.Context, c *config.Serve, state *node.State) (node.Created, error) {
	archived, err := daemon.ArchiveOptions(c.ArchiveFlags)
	if err != nil {
		return node.Created{}, err
	}
	archived.RestoreCommand = waiting.RestoreCommand(c)

	return node.Create(ctx, node.Config{
		DataDir:      c.DataDir,
		NodeID:       c.NodeID,
		Archive:      archived,
		InitialState: func(context.Context) (*node.State, error) { return state, nil },
	})
}

// reportInit prints the result, and what happens next.
func reportInit(c *config.Serve, created node.Created, besideServer bool, out io.Writer) error {
	text := fmt.Sprintf("created cluster %s in %s, with node %s as its first member\n",
		created.Cluster, storage.Absolute(c.DataDir), created.Node)
	if besideServer {
		text += "The waiting server continues by itself.\n"
	} else {
		text += "Now start the server with the same settings.\n"
	}
	if len(c.Join) > 0 {
		text += "It serves once the other nodes in --join are running. They join it, so do not run seqd init on them.\n"
	}

	_, err := io.WriteString(out, text)
	return err
}
