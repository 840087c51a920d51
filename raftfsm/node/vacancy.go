package node

import (
	"context"
	"slices"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/node/founding"
	"seqd/raftfsm/node/storage"
)

// joinsWait limits how long a node that has received data reports that other nodes have yet to join it.
const joinsWait = 10 * time.Second

// reportStart tells the command that has filled the data directory what the node is waiting for. It closes the vacancy
// when the node accepts clients, and the other running nodes do too.
func (n *Node) reportStart(v *storage.Vacancy) {
	defer v.Close()

	started := func() bool {
		s := n.waitState()
		v.Report(s)
		return s == storage.AwaitsJoins
	}
	if !n.poll(context.Background(), started) {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), joinsWait)
	defer cancel()
	go func() {
		select {
		case <-n.life.down():
			cancel()
		case <-ctx.Done():
		}
	}()

	unready := func(p founding.Peer) bool {
		return p.Silent == nil && (p.Status.ClusterID == "" || (p.Status.Health != nil && !p.Status.Health.OK()))
	}
	joined := func() bool {
		f, err := n.survey(ctx, founding.Filled, n.config.Join)
		return err == nil && ctx.Err() == nil && !slices.ContainsFunc(f.Peers, unready)
	}

	for !joined() {
		if !rest(ctx, surveyPauseMin, func() bool { return false }) {
			return
		}
	}

	v.Report(storage.AcceptsClients)
}

// waitState returns what a node that has received data is waiting for. Once it accepts clients, that is AwaitsJoins.
func (n *Node) waitState() storage.WaitState {
	switch objection := n.archiver.MayServe(); {
	case n.archiver.Unrelated() != nil:
		return storage.AwaitsDrop
	case objection != nil && objection != archive.ErrUndecided && n.archiver.Unreadable():
		return storage.AwaitsArchive
	case n.isChoosing() && objection != archive.ErrUndecided:
		return storage.AwaitsAnswers
	case !n.Available() || !n.CaughtUp() || (n.config.Accepts != nil && !n.config.Accepts()):
		return storage.Starting
	}

	return storage.AwaitsJoins
}
