package archive

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/hold"
)

var errUnavailable = sqlstate.New(sqlstate.IOError, "the archive is unavailable").
	WithDetail("The statement depends on a write to the cluster's archive in PostgreSQL.").
	WithHint("Try again later. Run seqd health to see the cause.")

// IsUnavailable reports whether a request has failed because the archive has made no progress for Timeout.
func IsUnavailable(err error) bool { return errors.Is(err, errUnavailable) }

// Unarchived returns the error for a committed change whose Await has failed.
func Unarchived(cause error) error {
	e := sqlstate.UnknownOutcome(cause)
	if IsUnavailable(cause) {
		return e.WithHint("A restore could still lose the change. " +
			"Once the archive is available, check whether it took effect before you retry.")
	}
	return e
}

// ErrUndecided is the result of MayServe during a new leader's first contact with the store.
var ErrUndecided = errors.New("the archive has not answered yet")

// The following errors are for the operator.

func problem(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, format, args...)
}

const (
	votersAdvice    = "Run all voters with the same --archive."
	leftOverAdvice  = "To attach again, drop the table seqd_archive. Otherwise change or remove --archive."
	elsewhereAdvice = "To start an unrelated cluster, name another database or schema in --archive, " +
		"or drop the table seqd_archive."
	unusableAdvice = "If the cluster is lost, treat this archive as unusable: " + hold.Restore + "."
)

// couldNot turns an error of the store into an io_error that names the failed action. It returns nil and a
// data_corrupted error unchanged.
func couldNot(action string, err error) error {
	if err == nil || sqlstate.CodeOf(err) == sqlstate.DataCorrupted {
		return err
	}

	e := sqlstate.From(err)
	return &sqlstate.Error{
		Severity: e.Severity,
		Code:     sqlstate.IOError,
		Message:  "could not " + action + " the archive: " + e.Message,
		Hint:     e.Hint,
		Cause:    err,
	}
}

func errDamaged(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.DataCorrupted, "the archive is damaged: %s", fmt.Sprintf(format, args...)).
		WithHint("A running cluster replaces missing records within about a minute. "+
			"If the damage remains and the cluster has its latest data, "+
			"drop the table seqd_archive and run seqd cluster detach, which starts a new archive. %s", unusableAdvice)
}

// checkRestorable returns an error unless an archive with this tip can be restored.
func checkRestorable(target string, tip header) *sqlstate.Error {
	switch {
	case tip.empty():
		return problem("the archive at %s is empty, so there is nothing to restore", target).
			WithHint("Check the host, database and schema in --archive.")
	case tip.stage == incomplete:
		return problem("the archive at %s is incomplete, because cluster %s has not finished attaching to it",
			target, tip.cluster).
			WithHint("%s %s", unusableAdvice, elsewhereAdvice)
	case tip.stage == closed:
		return problem("the archive at %s is closed, because cluster %s was detached from it", target, tip.cluster).
			WithHint("If the cluster has a newer archive, name that in --archive. %s %s",
				unusableAdvice, elsewhereAdvice)
	}

	return nil
}

// errUsed tells the operator how to restore an archive. No other message names the ID for that, because the operator
// must see when the archive was last written.
func (f *Founder) errUsed(v view, tip candidate, d hold.Decision) error {
	target := f.Store.Target()

	// An age would be outdated when clients see the error.
	written := time.UnixMilli(tip.written).UTC().Format(time.RFC3339)
	e := problem("the archive at %s belongs to cluster %s, and was last written at %s", target, tip.cluster, written)
	if len(v.silent) > 0 {
		e.Message += fmt.Sprintf(" on %s; %s cannot be read, and has later records if it has been the primary since",
			tip.Server, strings.Join(v.silent, ", "))
	}
	if f.Restore != "" {
		e.Message += "; --from-archive names another cluster, and every restore changes the ID, even one that is interrupted near its end"
	}

	e.Hint = "If that cluster still exists, join it with --join. " +
		"For the first start of an unrelated cluster, name another database or schema in --archive. " +
		"If it is lost, " + hold.Restore + ". To restore a backup file instead of this archive, pass --detach. "

	newer, hasNewer := v.newerThan(tip)
	switch {
	case hasNewer:
		e.Hint += fmt.Sprintf("A restore of this archive will start on hold, because %s. "+
			"To avoid that, make %s the primary first. ", d.Reason, newer.Server)
	case v.decide(tip, true).Hold:
		e.Hint += fmt.Sprintf("A restore of this archive will start on hold, because %s. ", d.Reason)
	case !d.Proven:
		e.Hint += fmt.Sprintf("A restore of this archive will start on hold, because %s. "+
			"If you know that %s has every commit up to the loss of the cluster, add --complete. ",
			d.Reason, tip.Server)
	default:
		e.Hint += "A restore of this archive will be on hold only if the lost cluster was. " +
			"If the last write was before the loss, the archive is outdated, so do not restore it. "
	}

	e.Hint += "To restore this archive, run on one node: " +
		cmp.Or(f.RestoreCommand, "seqd restore") + " --from-archive " + tip.cluster
	return e
}

func errAlive(target, cluster string) error {
	return problem("cluster %s is not lost: it was writing to the archive at %s after the restore had begun",
		cluster, target).
		WithHint("To replace that cluster anyway, stop all of its nodes, and then run this command again. " +
			"To rehearse a restore, use seqd backup --archive.")
}

// errNotOurs describes a store that is empty or holds another archive than the cluster's.
func errNotOurs(target string, tip header, h history) error {
	s, cluster := h.State, h.cluster
	if tip.empty() {
		return problem("the archive at %s is empty, although this cluster is attached to it", target).
			WithHint("Check that --archive reaches the right server and schema. " +
				"If the table is lost and the cluster has its latest data, " +
				"run seqd cluster detach, which starts a new archive.")
	}

	if tip.cluster == cluster && precedes(tip, s) {
		return errLeftOver(target).WithHint("Check that --archive reaches the right server. " +
			"If the newer table is lost, run seqd cluster detach, and drop the table seqd_archive.")
	}

	e := problem("the archive at %s belongs to another cluster, %s", target, tip.cluster)
	if tip.cluster == cluster {
		e = problem("the archive at %s is from a later attachment of this cluster", target)
	}

	// This cluster comes from a file or a recovery, and has neither ended its hold nor begun an archive.
	if tip.cluster != cluster && s.Phase == attachment.None && h.onHold && !h.fromNothing {
		return e.WithHint("That archive may have later data than this cluster, which seqd backup --archive can save. " +
			"If you have restored or recovered this cluster to replace that one, " +
			"drop the table seqd_archive there, once. The nodes then create a new archive by themselves. " +
			"If this is a test copy, leave the table alone, and restart without --archive.")
	}

	if tip.stage == restorable && tip.cluster != cluster && !s.Attached() && h.fromNothing {
		return e.WithHint("That archive may be the only copy of its cluster. If this cluster was created in its place, %s. "+
			"If this cluster is unrelated, name another database or schema in --archive.", hold.Restore)
	}

	if tip.stage == restorable {
		// This case comes first, because restoring an outdated archive repeats values.
		if tip.cluster != cluster && !s.Attached() {
			e.Hint = "If you have restored or recovered this cluster because that archive is outdated or detached, " +
				"only drop the table seqd_archive. "
		}
		e.Hint += "If this cluster's data directories were reverted, " +
			"or were created by accident after a loss of data, " + hold.Restore + ". "
	}

	e.Hint += "If this cluster has the latest data or is unrelated, "
	if s.Attached() {
		e.Hint += "run seqd cluster detach. Then "
	}

	e.Hint += "name another database or schema in --archive, " +
		"or drop the table seqd_archive if no cluster needs it."
	return e
}

func errLeftOver(target string) *sqlstate.Error {
	return problem("the archive at %s is left from an earlier attachment of this cluster", target).
		WithHint(leftOverAdvice)
}

// errSuperseded describes a detached cluster whose archive is ahead. The manual's table quotes the message, because
// the archive lacks all values since the detach, and could nevertheless be restored without a hold.
func errSuperseded(target string) error {
	return problem("the archive at %s has data that this detached cluster lacks, "+
		"so the cluster may return duplicates", target).
		WithHint("Either the data directories were reverted or copied, "+
			"or another cluster has used the archive and must stop too. "+
			"In either case, %s.", hold.Restore)
}

// errFenced describes a fenced cluster. The tip is zero if it has not been read.
func errFenced(target string, tip header, cluster string) error {
	e := problem("the cluster is fenced: the archive at %s has newer data than the nodes' data directories", target)
	read := !tip.empty()
	switch {
	case read && tip.stage != restorable:
		return e.WithHint("That archive is closed or incomplete, and so unusable. "+
			"If the cluster has a newer one, name that in --archive. In either case, %s.", hold.Restore)
	case read && tip.cluster != cluster:
		return problem("the cluster is fenced: cluster %s has replaced it in the archive at %s", tip.cluster, target).
			WithHint("Send clients to the new cluster. If that is lost too, %s.", hold.Restore)
	}

	return e.WithHint("The data directories were reverted or copied. "+
		"Unless another copy of the cluster is running, %s.", hold.Restore)
}

func errNoOption(target string) error {
	return problem("the cluster is attached to the archive at %s, but this node has no --archive", target).
		WithHint("Restart the node with the cluster's --archive. " +
			"If you are leaving that archive and the data directory is not a copy, run seqd cluster detach.")
}

// errUnrelated explains why an empty node does not join a cluster.
func errUnrelated(target, cluster string, tip header) error {
	e := problem("this node does not join cluster %s, because the archive at %s belongs to cluster %s",
		cluster, target, tip.cluster)
	e.Hint = fmt.Sprintf("If cluster %s was created by mistake after a loss of data, "+
		"it returns duplicates: stop it now. ", cluster)
	if tip.stage == restorable {
		e.Hint += "Then give every node the same --archive, " + hold.Restore + ". "
	}

	e.Hint += "If it is the right cluster, correct or remove this node's --archive."
	return e
}

// errAbandoned describes a store whose only writable copy is one that the cluster has left.
func errAbandoned(c candidate, last attachment.Origin, v view) error {
	e := problem("the archive on %s is outdated: the cluster has since written to another server, on timeline %d",
		c.Server, last.Timeline)
	if c.Origin.System != last.System || c.Origin.Timeline == last.Timeline {
		e = problem("the archive on %s is outdated: the cluster has since written to another copy of the table",
			c.Server)
	}

	if len(v.silent) > 0 {
		e.Message += "; " + sqlstate.From(v.failure).Message
		return e.WithHint("Make the current primary reachable. " +
			"If it is permanently gone, as after a drill, and the data directories are not copies, " +
			"remove it from --archive, and restart one node at a time.")
	}

	return e.WithHint("Make --archive lead to the current primary. " +
		"If that is permanently gone, as after a drill or a rollback, and the data directories are not copies, " +
		"run seqd cluster detach, and drop the table seqd_archive, which starts a new archive.")
}

func errRival(c candidate) *sqlstate.Error {
	return problem("the copy of the archive on %s has records of cluster %s that this cluster lacks",
		c.Server, c.cluster).
		WithHint("If clients have used both, they have received the same values: " +
			"stop one cluster now, and advance the other past the IDs in use. " +
			"If that copy belongs to a drill or to a replaced cluster, stop its server, or remove it from --archive.")
}

// errOnlyRival describes a store in which the cluster's own copy cannot be reached.
func errOnlyRival(c candidate, v view) error {
	e := errRival(c)
	if v.failure != nil {
		e.Message = sqlstate.From(v.failure).Message + "; " + e.Message
	}
	return e.WithHint("Make this cluster's own server reachable. %s", e.Hint)
}

func errTwoPrimaries(used, other candidate) error {
	return problem("two servers of the archive are writable: "+
		"the leader uses %s (timeline %d), and not %s (timeline %d)",
		used.Server, used.Origin.Timeline, other.Server, other.Origin.Timeline).
		WithHint("Shut the server that is not the real primary down cleanly, or make it a standby. " +
			"seqd then uses the other.")
}

// errUnusableHost describes the failure of some hosts in a survey that has found a primary.
func errUnusableHost(cause error) error {
	e := sqlstate.From(cause)
	return problem("a server in --archive is unusable, "+
		"so commits would stop after a failover to it: %s", e.Message).
		WithHint("%s", strings.TrimSpace(e.Hint+" If that server is permanently gone, remove it from --archive."))
}

func errForeignStandby(server string) error {
	return problem("%s is the standby of another PostgreSQL system", server).WithHint("Check the hosts in --archive.")
}

func errReconnect(cause error) error {
	e := sqlstate.From(cause)
	return problem("commits will stop when the leader's connection to the archive closes, "+
		"because a new one does not work: %s", e.Message).
		WithHint("%s", e.Hint)
}

func errForked(a, b candidate) error {
	return problem("clusters %s and %s were running at the same time, with archives on %s and %s",
		a.cluster, b.cluster, a.Server, b.Server).
		WithHint("In --archive, list only the server of the cluster that had the clients.")
}

func errOtherCopy(c candidate) error {
	return problem("this node's --archive leads to an outdated copy of the archive on %s, "+
		"while the leader writes to another", c.Server).
		WithHint("Check the hosts and the database in --archive. " +
			"If PostgreSQL is moving to that server, stop the old one, or make it read-only.")
}

// errUnverified explains why a leader that has just started does not serve.
func errUnverified(cause error, s attachment.State) error {
	e := sqlstate.From(cause)
	hint := e.Hint
	if e.Code == sqlstate.IOError || cause == ErrUndecided {
		escape := "restart the node without --archive"
		if s.Attached() {
			escape = "run seqd cluster detach"
		}
		hint = strings.TrimSuffix(cmp.Or(hint, "Make the archive reachable"), ".") +
			". If the archive is permanently lost and the data directory is not a copy, " + escape + "."
	}

	e = problem("the leader cannot confirm that its data is current: %s", e.Message).WithHint("%s", hint)
	e.Cause = cause
	return e
}

func errReverted(node string, cause error) error {
	return problem("the disk of node %s was reverted, so the leader must confirm that its own data is current: %s",
		node, sqlstate.From(cause).Message).
		WithHint("Make the archive reachable. If it is permanently lost, %s.", hold.Restore)
}
