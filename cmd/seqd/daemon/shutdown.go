package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon/sdnotify"
	"seqd/protocol/logsink"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
	"seqd/server"
)

// serving holds the parts of a started server that are needed to stop it.
type serving struct {
	cfg       *config.Serve
	srv       *server.Server
	m         *member
	listeners server.Listeners
	logger    *slog.Logger
}

// await waits for a reason to stop the server, and stops it. Its results are those of serveOnce.
func (s serving) await(broken, served <-chan error, signals <-chan os.Signal) (*config.Serve, error) {
	select {
	case err := <-broken:
		return nil, whyBroken(err) // The node has had a fatal error. Skip the clean shutdown, because that would write to the Raft log.
	case err := <-served:
		s.m.node.ReportStopping()
		return nil, errors.Join(err, stop(s.cfg, s.srv, s.m))
	case <-s.m.node.Yielded():
		s.m.node.ReportStopping()
		return s.yield()
	case r := <-s.m.enter:
		s.m.node.ReportStopping()
		return enterCluster(s.cfg, s.srv, s.m, r, s.listeners.Addresses())
	case sig := <-signals:
		s.m.node.ReportStopping()
		s.logger.Debug("stopping", "signal", sig.String())
		go exitOnSecondSignal(signals, s.logger)
		return nil, stop(s.cfg, s.srv, s.m)
	}
}

// yield stops a server that runs at the address of another cluster's member, or whose cluster has lost commits. It
// terminates all sessions, which discards their cached values. The restarted server only reports why it does not serve.
func (s serving) yield() (*config.Serve, error) {
	next, why := restartConfig(s.cfg, s.m.port, s.listeners.Addresses()), s.m.node.YieldError()
	s.srv.Terminate(func() *sqlstate.Error {
		e := sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection: %s", why.Message)
		e.Hint = why.Hint
		return e
	})

	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.ShutdownTimeout)
	defer cancel()

	unused := s.srv.Shutdown(ctx) == nil && !s.cfg.Ephemeral && s.m.node.Unused()
	if err := s.m.closeWithin(s.cfg.ShutdownTimeout); err != nil || !unused {
		return next, err
	}

	return next, storage.Forget(s.cfg.DataDir) // The operator then only has to add --join.
}

// enterCluster handles an administrator's request to join another cluster. The node currently forms a cluster of
// its own. The function stops the server, deletes the node's data, and returns the configuration to restart with.
//
// A client may have created objects since the request was accepted. In that case the data is kept, and the node
// restarts without joining.
func enterCluster(cfg *config.Serve, srv *server.Server, m *member, r peer.EnterRequest, listen []string) (*config.Serve, error) {
	next := restartConfig(cfg, m.port, listen)
	ctx, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()

	err := srv.Shutdown(ctx)
	blank := m.node.Blank() // All sessions have closed, so no client can create an object after this check.
	closing, cancelClosing := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancelClosing()

	if err = errors.Join(err, m.close(closing)); err != nil || !blank {
		return next, err
	}

	next.Join, next.NonVoter, next.BootstrapExpect = []string{r.Addr}, r.NonVoter, 0
	if !cfg.Ephemeral {
		err = storage.Forget(cfg.DataDir)
	}

	return next, err
}

// stop closes the sessions and then commits the last allocated value of every sequence. After a restart, each
// sequence continues from there, so no values are skipped.
func stop(cfg *config.Serve, srv *server.Server, m *member) error {
	_ = sdnotify.Send(sdnotify.Stopping) // Ignore the error. A problem with notifying systemd was already logged at startup.
	ctx, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()

	err := srv.Shutdown(ctx)
	closing, cancelClosing := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancelClosing()
	return errors.Join(err, m.close(closing))
}

// restartConfig returns the configuration for restarting the node with the same name and addresses.
func restartConfig(cfg *config.Serve, port *clusterPort, listen []string) *config.Serve {
	next := *cfg
	next.Listen = listen
	if port.Transport != nil {
		next.ClusterListen, next.NodeID = port.ListenAddr(), peer.NameOf(port.identity.Load().NodeID)
	}
	return &next
}

// whyBroken converts a fatal error of the node into the error that the process exits with.
func whyBroken(err error) error {
	if errors.Is(err, node.ErrRemoved) { // The node was removed from the cluster, which is not a failure of the Raft log.
		return err
	}
	return fmt.Errorf("stopping immediately because the Raft log failed: %w", err)
}

// exitOnSecondSignal ends the process if another signal arrives during the shutdown.
func exitOnSecondSignal(signals <-chan os.Signal, logger *slog.Logger) {
	awaitSecond(signals)
	logger.Warn("forced shutdown; at the next start, sequences will skip the values that were reserved but not used")
	logsink.Stderr.Flush(time.Second)
	os.Exit(1)
}

// signalDebounce is the period in which several signals count as one shutdown request. It is needed because
// wrappers such as timeout(1) send two signals: one to the process and one to its process group.
const signalDebounce = time.Second

// awaitSecond blocks until a second shutdown request arrives. Call it right after receiving the first.
func awaitSecond(signals <-chan os.Signal) {
	for first := time.Now(); ; {
		<-signals
		if time.Since(first) >= signalDebounce {
			return
		}
	}
}
