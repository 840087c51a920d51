package node

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// A node that could not restart with its data may hold the only copy in its memory. The risk is therefore no
// part of the node's health, which would make a supervisor restart it. The node keeps serving, and reports the
// risk in its status.

// riskCheckEvery is the interval at which a node checks its data directory.
const riskCheckEvery = 5 * time.Second

// dataRisk holds the result of those checks.
type dataRisk struct{ cause atomic.Pointer[string] }

// DataAtRisk says why this node could not restart with its data, or returns "" if it could. It does no I/O.
func (n *Node) DataAtRisk() string {
	if cause := n.health.risk.cause.Load(); cause != nil {
		return *cause
	}
	return ""
}

// watch calls check periodically, until stop is closed. It has its own goroutine, because a hung disk blocks it.
func (r *dataRisk) watch(check func() error, logger *slog.Logger, stop <-chan struct{}) {
	tick := time.NewTicker(riskCheckEvery)
	defer tick.Stop()

	for failedBefore := false; ; {
		select {
		case <-tick.C:
		case <-stop:
			return
		}

		err := check()
		if errors.Is(err, storage.ErrInconclusive) || untilClosed(stop).Err() != nil {
			continue
		}

		switch {
		case err == nil && r.cause.Swap(nil) != nil:
			logger.Info("data is no longer at risk")
		case err != nil && failedBefore: // A single failure may come from a file that was just being written.
			if r.cause.Swap(new(err.Error())) == nil {
				logger.Error("data is at risk", "cause", err, "remedy", peer.DataAtRiskRemedy)
			}
		}

		failedBefore = err != nil
	}
}
