package session

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// The reader of an outbox table takes the rows whose transaction ID is below the xmin of its snapshot, and continues
// after the last one. It misses no row as long as these rules hold:
//   - A transaction that asks for its ID gets a higher one than every transaction that had asked for its own and has
//     committed a change. This holds across nodes and restarts.
//   - A statement sees the rows of every transaction that its snapshot shows as finished. This holds only for the
//     transactions of the same node, so the client of a cluster cannot get a snapshot.

// transactionID implements sessionHooks. It returns the current transaction's ID, and assigns one if necessary.
func (s *Session) transactionID() uint64 {
	if s.tx.id == 0 {
		s.tx.id = s.entry.BeginTransaction()
	}
	return s.tx.id
}

// TransactionID implements query.Session.
func (e evaluator) TransactionID(assign bool) (uint64, error) {
	s := e.s
	if !s.tx.idShown && (assign || s.tx.id != 0) {
		if s.hasLeader() {
			if err := s.catchUpOnce(); err != nil {
				return 0, err
			}
		}
		s.tx.id = s.entry.ShowTransaction(s.backend.Contents().LastTransaction)
		s.tx.idShown = true
	}

	return s.tx.id, nil
}

// withTransactionID adds the transaction's ID to its commit, if the client knows the ID. A transaction that changes
// nothing has no commit. No row can hold its ID, and it must work without a leader.
func (s *state) withTransactionID(c *engine.Commit) *engine.Commit {
	if !s.tx.idShown {
		return c
	}
	whole := *c
	whole.TransactionID = s.tx.id
	return &whole
}

// hasLeader reports whether the statement can catch up. Otherwise the functions for transaction IDs use what this node
// knows, because clients call them during an outage to monitor the node or to learn a transaction's outcome.
func (s *state) hasLeader() bool {
	return s.caughtUp || s.freshness == confirmed || (s.freshness == unchecked && s.backend.TryCurrent(s.interrupt))
}

// finishedTransactions implements sessionHooks.
func (s *Session) finishedTransactions() *pgtypes.Snapshot {
	return s.directory.Sessions.Finished(s.backend.Contents().LastTransaction)
}

// catchUpTransactions implements sessionHooks. A follower may not have applied a commit of its own clients yet, so the
// snapshot is taken before it catches up.
func (s *Session) catchUpTransactions() (*pgtypes.Snapshot, error) {
	finished := s.finishedTransactions()
	if err := s.catchUpOnce(); err != nil {
		return nil, err
	}
	return s.directory.Sessions.Extend(finished, s.backend.Contents().LastTransaction), nil
}

// Transactions implements query.Session.
func (e evaluator) Transactions() (*pgtypes.Snapshot, error) {
	if e.scope != nil {
		return e.scope.transactions()
	}
	return e.s.snapshotTransactions()
}

// snapshotTransactions returns the transactions that have finished for a statement that starts now.
func (s *Session) snapshotTransactions() (*pgtypes.Snapshot, error) {
	if s.lacksSnapshot() && s.hasLeader() {
		if _, err := s.contents(); err != nil {
			return nil, err
		}
	}

	if then := s.tx.snapshot; then != nil {
		return then.finished, nil
	}
	if !s.hasLeader() {
		return s.finishedTransactions(), nil
	}

	return s.catchUpTransactions()
}

// ShowTransactions implements query.Session.
func (e evaluator) ShowTransactions(finished *pgtypes.Snapshot) (pgtypes.Snapshot, error) {
	s := e.s
	if s.directory.Sessions.HasOtherNodes() {
		return pgtypes.Snapshot{}, sqlstate.New(sqlstate.FeatureNotSupported,
			"transaction snapshots are not supported in a cluster of several nodes").
			WithDetail("A node knows only its own transactions, so one that is in progress on another node would appear finished.").
			WithHint("To read an outbox table, delete or mark each row when you have processed it, instead of continuing after a transaction ID.")
	}

	shown := *finished
	shown.Running = slices.DeleteFunc(slices.Sorted(slices.Values(shown.Running)), func(id uint64) bool {
		return id == s.tx.id
	})
	return shown, nil
}
