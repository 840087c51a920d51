package budget

import (
	"sync/atomic"
	"time"
)

// Owner is the session to which an account belongs. The node calls it when memory is short.
type Owner interface {
	// Pause is called on the session's goroutine before the session waits for memory. It releases the resources
	// that other sessions need in order to run. It returns an error if the session must stop waiting.
	Pause() error
	// DropCaches discards what the session can rebuild, and calls SessionAccount.Record. If own is false, the
	// caller is another goroutine, and DropCaches does nothing unless the session is idle.
	DropCaches(own bool)
	// Shed cancels the running statement. It terminates the session instead if the session is idle, or if
	// terminate is true. It can be called from any goroutine, and must not block or call the Node.
	Shed(why Shortage, terminate bool) Outcome
}

// Outcome is the result of Owner.Shed.
type Outcome int

// The results of Owner.Shed.
const (
	Spared     Outcome = iota // The session is committing, so it was not interrupted.
	Canceled                  // The running statement was canceled.
	Terminated                // The session was terminated.
)

// SessionAccount is the memory account of one session. Unless a method says otherwise, only the goroutine that
// currently runs the session may call it. A nil SessionAccount has no limits.
type SessionAccount struct {
	node      *Node
	owner     Owner // Nil if the session cannot be interrupted.
	role      uint32
	superuser bool

	used       atomic.Int64  // Total bytes; the sum of the next four fields and of any pending Account.Room.
	statements atomic.Int64  // Bytes charged by the accounts of statements.
	long       atomic.Int64  // Bytes of large values that have not been garbage collected.
	kept       int64         // Bytes reported with Keep or Record.
	pinned     int64         // Bytes reported with Pin; guarded by Node.shedding.
	cached     atomic.Int64  // The part of kept that the session can rebuild.
	epoch      atomic.Uint64 // Number of times that ReleaseStatements has credited the accounts of statements.

	registered atomic.Bool // The session has been added to Node.sessions, or is closed.
	closed     atomic.Bool // Close has been called.
	mustDrop   atomic.Bool // The node has asked the session to drop its caches.
	victim     atomic.Bool // The session has been shed, and has not yet released its memory.

	// These fields are guarded by Node.shedding.
	shedAt     time.Time // Time of the last call of Owner.Shed; zero once the canceled statement has ended.
	shedSize   int64     // Value of used at that time.
	terminated bool
}

// OpenSession returns the account for a session. The role identifies the user who logged in. The caller must close
// the account.
func (n *Node) OpenSession(owner Owner, role uint32) *SessionAccount {
	if n == nil {
		return nil
	}
	return &SessionAccount{node: n, owner: owner, role: role}
}

// SetSuperuser records whether the user who logged in is a superuser. Call it before the session is charged.
func (s *SessionAccount) SetSuperuser(superuser bool) {
	if s != nil {
		s.superuser = superuser
	}
}

// Used returns the number of bytes charged to the session. It can be called from any goroutine.
func (s *SessionAccount) Used() int64 {
	if s == nil {
		return 0
	}
	return s.used.Load()
}

// add charges the session and its node without checking a limit. A negative number is a credit.
func (s *SessionAccount) add(bytes int64) {
	n := s.node
	s.used.Add(bytes)
	n.used.Add(bytes)

	if bytes > 0 && s.owner != nil && !s.registered.Load() {
		n.shedding.Lock()
		defer n.shedding.Unlock()
		if !s.registered.Swap(true) {
			n.sessions[s] = struct{}{}
			n.consumers.Add(1)
		}
	}
}

// Footprint is the memory in bytes that a session holds outside the accounts of its statements.
type Footprint struct {
	Fixed  int64 // Memory that only the client can release, such as cursors and locks.
	Cached int64 // Memory that Owner.DropCaches releases.
}

// Granularity is the smallest change of a Footprint, in bytes, that Keep and Record pass on to the node.
const Granularity = 4 << 10

// set replaces the session's footprint, and reports whether the charge has grown.
func (s *SessionAccount) set(f Footprint) (grown bool) {
	more, moreCached := f.Fixed+f.Cached-s.kept, f.Cached-s.cached.Load()
	if max(more, -more, moreCached, -moreCached) < Granularity {
		return false
	}

	s.kept += more
	s.cached.Add(moreCached)
	s.node.cached.Add(moreCached)
	s.add(more)

	return more > 0
}

// Keep reports the session's footprint. If the footprint has grown and the node has no room for it, Keep returns an
// error, and the caller must undo the growth. Like Account.Take, it may wait.
func (s *SessionAccount) Keep(f Footprint) error {
	if s == nil {
		return nil
	}

	cached := s.cached.Load()
	before := Footprint{s.kept - cached, cached}
	if !s.set(f) {
		return nil
	}

	err := s.admit(0)
	if err != nil && s.kept == f.Fixed+f.Cached { // Otherwise DropCaches has recorded a newer footprint.
		s.set(before)
	}

	return err
}

// Record is like Keep, for growth that cannot be undone. It never fails or waits. If the node is short of memory,
// it makes room in the background.
func (s *SessionAccount) Record(f Footprint) {
	if s != nil && s.set(f) {
		s.node.relieveLater()
	}
}

// Pin reports the size in bytes of the old row versions that only the session's snapshots keep alive. This size
// changes while the session is idle, so Pin can be called from any goroutine.
func (s *SessionAccount) Pin(bytes int64) {
	if s == nil {
		return
	}

	s.add(bytes) // Registers the session.
	n := s.node

	n.shedding.Lock()
	if _, open := n.sessions[s]; open {
		bytes, s.pinned = s.pinned, bytes
	}
	n.shedding.Unlock()

	s.add(-bytes)
	n.relieveLater()
}

// ReleaseStatements credits everything that the accounts of statements hold. The session calls it when it has no
// open statement, so that an Account that was never closed cannot leak memory from the budget.
func (s *SessionAccount) ReleaseStatements() {
	if s != nil && s.statements.Load() != 0 {
		s.epoch.Add(1)
		s.add(-s.statements.Swap(0))
	}
}

// EndMessage must be called after the session has handled a message and recorded its footprint. It completes any
// request that the node made while the session was busy.
func (s *SessionAccount) EndMessage() {
	if s == nil {
		return
	}
	if s.mustDrop.Load() && s.mustDrop.Swap(false) {
		s.owner.DropCaches(true)
	}
	if !s.victim.Load() {
		return
	}

	s.node.shedding.Lock()
	defer s.node.shedding.Unlock()

	s.shedAt = time.Time{}

	// A session that still holds most of its memory remains a victim, so it is terminated if it is chosen again.
	if !s.terminated && s.used.Load()-s.long.Load() <= s.shedSize/2 {
		s.victim.Store(false)
	}
}

// Close releases the session's memory. Large values stay charged to the node until the next garbage collection.
func (s *SessionAccount) Close() {
	if s == nil {
		return
	}

	s.closed.Store(true)
	s.ReleaseStatements()
	n := s.node
	n.cached.Add(-s.cached.Swap(0))
	s.add(-s.kept)
	s.kept = 0

	n.shedding.Lock()
	defer n.shedding.Unlock()

	s.add(-s.pinned)
	s.pinned = 0
	s.registered.Store(true)
	delete(n.sessions, s)
	n.consumers.Store(int64(len(n.sessions)))
}
