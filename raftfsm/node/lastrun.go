package node

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"seqd/raftfsm/lease"
	"seqd/raftfsm/usage"
)

// lastRunFile records whether the node shut down cleanly. It holds "running", or "stopped" and the index of the
// last Raft log entry. Only the server log depends on the file, so it may be missing or damaged.
//
// Earlier releases do not update the file. The index reveals that such a release has used the directory since.
const lastRunFile = "last-run"

const lastRunRunning = "running"

func lastRunStopped(index uint64) string { return fmt.Sprint("stopped ", index) }

// writeLastRun overwrites lastRunFile in place with a record of fixed size, so that it also works on a full disk.
func (n *Node) writeLastRun(d *dataDir, record string) {
	f, err := os.OpenFile(d.file(lastRunFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err == nil {
		_, err = fmt.Fprintf(f, "%-31s\n", record)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		n.config.Logger.Warn("could not record the node's state: the next start may misreport whether the shutdown was clean", "error", err)
	}
}

// reportLastRun logs how the previous run ended, and records that the node is running. A standalone node must have
// started to serve, because it finds the skipped values at that point.
func (n *Node) reportLastRun() {
	d, ok := n.storage.(*dataDir)
	if !ok {
		return
	}
	if n.contents != nil { // The data directory is not new.
		record, _ := os.ReadFile(d.file(lastRunFile)) // An unreadable file is treated like a missing one.
		n.logLastRun(strings.TrimSpace(string(record)))
	}
	n.writeLastRun(d, lastRunRunning)
	n.running = d
}

func (n *Node) logLastRun(record string) {
	last := n.contents.last
	if s := n.contents.snapshot; s != nil {
		last = max(last, s.Index)
	}
	switch logger := n.config.Logger; {
	case record == lastRunStopped(last):
		logger.Info("previous shutdown was clean")
	case record != lastRunRunning:
		logger.Info("previous shutdown was not recorded", "reason", "the data directory was restored, or was last used by an earlier release")
	case n.onlyVoter():
		logger.Warn("previous shutdown was not clean", append([]any{
			"effect", "any values that were reserved or cached but not used were skipped; values remain unique",
		}, n.gapAttrs(n.gap.Load())...)...)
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
