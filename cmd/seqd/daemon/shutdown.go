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

// await waits for a reason to stop the server, and stops it. It returns the same results as serveOnce.
func (s *instance) await(served <-chan error) (*config.Serve, error) {
	select {
	case err := <-s.broken:
		// The node has had a fatal error. Skip the clean shutdown, because that would write to the Raft log.
		return nil, whyBroken(err)
	case err := <-served:
		s.member.node.ReportStopping()
		return nil, errors.Join(err, stop(s.cfg, s.srv, s.member))
	case <-s.member.node.Yielded():
		s.member.node.ReportStopping()
		return s.yield()
	case r := <-s.member.enter:
		s.member.node.ReportStopping()
		return s.enterCluster(r)
	case sig := <-s.signals:
		s.member.node.ReportStopping()
		s.logger.Debug("stopping", "signal", sig.String())
		go exitOnSecondSignal(s.signals, s.logger)
		return nil, stop(s.cfg, s.srv, s.member)
	}
}

// yield stops a server that runs at the address of another cluster's member, or whose cluster has lost commits. It
// terminates all sessions, which discards their cached values. The restarted server only reports why it does not serve.
func (s *instance) yield() (*config.Serve, error) {
	next := restartConfig(s.cfg, s.member.port, s.listeners.Addresses())

	why := s.member.node.YieldError()
	s.srv.Terminate(func() *sqlstate.Error {
		e := sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection: %s", why.Message)
		e.Hint = why.Hint
		return e
	})

	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.ShutdownTimeout)
	defer cancel()

	drained := s.srv.Shutdown(ctx) == nil
	unused := drained && !s.cfg.Ephemeral && s.member.node.Unused()
	if err := s.member.closeWithin(s.cfg.ShutdownTimeout); err != nil || !unused {
		return next, err
	}

	return next, storage.Forget(s.cfg.DataDir) // The operator then only has to add --join.
}

// enterCluster handles an administrator's request to join another cluster. The node currently forms a cluster of
// its own. The function stops the server, deletes the node's data, and returns the configuration to restart with.
//
// A client may have created objects since the request was accepted. In that case the data is kept, and the node
// restarts without joining.
func (s *instance) enterCluster(r peer.EnterRequest) (*config.Serve, error) {
	next := restartConfig(s.cfg, s.member.port, s.listeners.Addresses())

	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.ShutdownTimeout)
	defer cancel()

	err := s.srv.Shutdown(ctx)
	blank := s.member.node.Blank() // All sessions have closed, so no client can create an object after this check.
	if err = errors.Join(err, s.member.closeWithin(s.cfg.ShutdownTimeout)); err != nil || !blank {
		return next, err
	}

	next.Join = []string{r.Addr}
	next.NonVoter = r.NonVoter
	next.BootstrapExpect = 0
	if !s.cfg.Ephemeral {
		err = storage.Forget(s.cfg.DataDir)
	}

	return next, err
}

// stop closes the sessions and then commits the last allocated value of every sequence. After a restart, each
// sequence continues from there, so no values are skipped.
func stop(cfg *config.Serve, srv *server.Server, m *member) error {
	// Ignore the error. A problem with notifying systemd was already logged at startup.
	_ = sdnotify.Send(sdnotify.Stopping)

	ctx, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()

	err := srv.Shutdown(ctx)
	return errors.Join(err, m.closeWithin(cfg.ShutdownTimeout))
}

// restartConfig returns the configuration for restarting the node with the same name and addresses.
func restartConfig(cfg *config.Serve, port *clusterPort, listen []string) *config.Serve {
	next := *cfg
	next.Listen = listen
	if port.Transport != nil {
		next.ClusterListen = port.ListenAddr()
		next.NodeID = peer.NameOf(port.identity.Load().NodeID)
	}
	return &next
}

// whyBroken converts a fatal error of the node into the error that the process exits with.
func whyBroken(err error) error {
	if errors.Is(err, node.ErrRemoved) || errors.Is(err, node.ErrOldMember) ||
		errors.Is(err, storage.ErrClusterSuperseded) {
		return err // None is a failure of the Raft log.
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
	first := time.Now()
	for {
		<-signals
		if time.Since(first) >= signalDebounce {
			return
		}
	}
}
