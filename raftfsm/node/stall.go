package node

import (
	"log/slog"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/node/storage"
)

// stall tracks whether the Raft log cannot be written, because the disk is full or hangs. Requests that need the log
// then fail instead of waiting for the disk.
type stall struct {
	changed   func(why *sqlstate.Error) // Called with mu held, and with the error that state now returns.
	abandoned abandoned

	mu         sync.Mutex
	full, hung bool
	begun      chan struct{} // Closed when a stall begins.
}

// state returns a channel that is closed during a stall. The error is that of a request which needs the Raft log, or
// nil if there is no stall. It means that the request had no effect.
func (s *stall) state() (begun <-chan struct{}, why *sqlstate.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun, s.why()
}

func (s *stall) why() *sqlstate.Error {
	switch {
	case s.full:
		return storage.DiskFullError()
	case s.hung:
		return allocator.ErrNotServing // The request is retried, because another leader may take over.
	}

	return nil
}

// isFull reports whether the log store is waiting for disk space.
func (s *stall) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.full
}

// set changes one of the flags.
func (s *stall) set(flag *bool, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if *flag == on {
		return
	}

	before := s.full || s.hung
	*flag = on
	why := s.why()
	s.changed(why)

	switch {
	case why == nil:
		s.begun = make(chan struct{})
	case !before:
		close(s.begun)
	}
}

func (s *stall) setHung(on bool) { s.set(&s.hung, on) }
func (s *stall) setFull(on bool) { s.set(&s.full, on) }

// onLogStall is a callback for the log store. The store passes an error when it starts waiting for disk space, and nil
// when it stops waiting.
func (n *Node) onLogStall(err error) {
	if err == nil {
		n.config.Logger.Info("disk space is available again: resuming writes to the Raft log")
	} else {
		n.config.Logger.Error("cannot write to the Raft log: waiting for disk space and serving only sequence values that are already reserved", "error", err)
	}
	n.stall.setFull(err != nil)
}

// idleSyncAfter is the number of election timeouts without a write after which a node checks that its disk responds.
const idleSyncAfter = 7

// diskWatcher checks the disk while the node does not use it.
type diskWatcher struct {
	disk   *storage.Disk
	idle   time.Duration // How long the disk may go without a sync.
	logger *slog.Logger
	full   bool // At the last check, writes were being rejected because the disk was almost full.
}

// check starts a sync of an idle disk if one is due. It also logs a message and returns true if the node has started or
// stopped rejecting writes because the disk is almost full.
func (w *diskWatcher) check() (changed bool) {
	w.disk.SyncIfIdle(w.idle)

	full := w.disk.Check() != nil
	switch {
	case full == w.full:
		return false
	case full:
		w.logger.Error("disk is almost full: rejecting writes and serving only sequence values that are already reserved")
	default:
		w.logger.Info("disk space is available again: accepting writes")
	}

	w.full = full
	return true
}
