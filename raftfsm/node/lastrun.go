package node

import (
	"context"
	"time"

	"seqd/raftfsm/hold"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/usage"
)

// reportLastRun logs how the previous run ended, and records that the node is running. A standalone node must have
// started to serve, because it finds the skipped values at that point.
func (n *Node) reportLastRun() {
	n.logLastRun(n.store.Dir.LastShutdown())
	n.warnIfUnrecorded(n.store.Dir.RecordRunning())
	n.startup.recorded = true
}

// originalRenewEvery is the interval at which a node renews the mark that tells its data directory from a copy.
const originalRenewEvery = time.Minute

// keepOriginal renews that mark until the node is down. It has its own goroutine, because a hung disk blocks it.
func (n *Node) keepOriginal() {
	tick := time.NewTicker(originalRenewEvery)
	defer tick.Stop()

	for {
		select {
		case <-tick.C:
			n.renewOriginal()
		case <-n.life.down():
			return
		}
	}
}

// renewOriginal logs a failure only for debugging. The old mark stays valid, and a full disk is reported elsewhere.
func (n *Node) renewOriginal() {
	if err := n.store.RenewOriginal(); err != nil {
		n.config.Logger.Debug("could not renew the mark of the original data directory", "error", err)
	}
}

// warnIfUnrecorded logs the error, if any, from recording that the node has started or stopped.
func (n *Node) warnIfUnrecorded(err error) {
	if err != nil {
		n.config.Logger.Warn("could not record the node's state: the next start may misreport whether the shutdown was clean", "error", err)
	}
}

// warnOfHold logs a hold, and reports whether there is one. The node must have caught up, because its snapshot can
// contain a hold that has ended.
func (n *Node) warnOfHold() bool {
	held := n.Catalog().OnHold()
	if held {
		n.config.Logger.Warn(hold.ActiveMessage,
			"effect", hold.Effect, "remedy", hold.Remedy)
	}
	return held
}

// logEndOfHold waits until the hold has ended, and records and logs that. It returns early if the node shuts down.
func (n *Node) logEndOfHold() {
	if n.poll(context.Background(), func() bool { return !n.Catalog().OnHold() }) {
		n.noteEndOfHold()
		n.config.Logger.Info(hold.EndedMessage)
	}
}

func (n *Node) logLastRun(last storage.Shutdown) {
	switch logger := n.config.Logger; {
	case last == storage.NeverRan, last == storage.JustRestored, last == storage.JustInitialized:
	case last == storage.Clean:
		logger.Info("previous shutdown was clean")
	case last == storage.Unrecorded:
		logger.Info("previous shutdown was not recorded",
			"reason", "the data directory was last used by an earlier release, or the record is damaged")
	case n.onlyVoter():
		logger.Warn("previous shutdown was not clean", append([]any{
			"effect", "any values that were reserved or cached but not used were skipped; values remain unique",
		}, n.gapAttrs(n.leader.gap.Load())...)...)
	default:
		logger.Warn("previous shutdown was not clean", "effect", "any values cached on this node were skipped; "+
			"reserved values were skipped only if this node was the leader (if so, the next leader reports the skipped values in its server log)")
	}
}

// logFailover logs that this new leader skips the values that the previous leader had reserved. The record is the
// last leader lease in the Raft log. A leader that stops cleanly or transfers leadership releases its lease.
func (n *Node) logFailover(last lease.Record, gap *usage.Gap) {
	if last.Holder == "" || last.Millis == 0 || n.onlyVoter() {
		return
	}

	n.config.Logger.Warn("failover completed", append([]any{
		"previous_leader", last.Holder, "address", n.addressOf(last.Holder),
		"effect", "any values that the previous leader had reserved but not used were skipped",
	}, n.gapAttrs(gap)...)...)
}

// gapAttrs returns the log attributes that describe skipped values. It returns nil if the statistics show none,
// because the statistics may be missing or a second old.
func (n *Node) gapAttrs(gap *usage.Gap) []any {
	if gap == nil || gap.Sequences == 0 {
		return nil
	}

	attrs := []any{"estimated_skipped", gap.Values, "sequences", gap.Sequences}
	if db, ok := n.fsm.Catalog().DatabaseByOID(gap.Largest.Database); ok {
		if seq, ok := db.SequenceByOID(gap.Largest.Sequence); ok {
			if schema, ok := db.SchemaByOID(seq.Schema); ok {
				attrs = append(attrs, "largest_gap", db.Name+"."+schema.Name+"."+seq.Name)
			}
		}
	}

	return attrs
}
