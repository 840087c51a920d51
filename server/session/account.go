package session

import (
	"sync/atomic"

	"seqd/engine"
	"seqd/server/session/datarow"
	"seqd/server/session/pinned"
	"seqd/server/sql/budget"
	"seqd/server/sql/query"
	"seqd/server/sql/routine"
	"seqd/server/sql/setvals"
)

// A session does not charge and credit its objects one by one. It derives its footprint from its current state
// (footprint.go), and reports the result to its budget.SessionAccount:
//
//   - with reserve, wherever growth can still be undone by failing the statement
//   - with settle, after each message, so that the account is correct whatever the message did
//
// The fast paths do neither, unless they release something that the slow path has charged (settleAfterFastPath).

// account is a session's memory account, with the partial sums that make the footprint cheap to compute. An idle
// session that holds almost nothing has no account.
type account struct {
	*budget.SessionAccount
	message budget.Account  // Pays for the syntax tree of the current message.
	input   int64           // Size in bytes of the buffer for a large message that is being read or handled.
	output  int64           // Size in bytes of the output that the client has not read.
	writer  *datarow.Writer // Row encoder; Session.writer creates it on first use.

	statements map[*prepared]statementUse // Statements that the session refers to, except the unnamed one.
	objects    budget.Footprint           // Total size of those statements, and of the portals and cursors.
	// messages counts the statements from PREPARE that keep the text of each message alive, by the text's address. The
	// text is charged once, until the last of them is dropped.
	messages map[*byte]int
	// provisional is true if the fast path may release some of the footprint, by ending the transaction or by
	// dropping the unnamed statement.
	provisional bool
	// liveSequences is the length of state.sequences after the last call of values.State.ForgetDropped.
	liveSequences int

	settings        int64  // Size of the settings in bytes.
	settingsVersion uint64 // Version of the settings that was measured.

	indexes *query.Indexes // Indexes on temporary tables; nil until first needed.

	definitions *definitions // See plan_cache.go; nil until first needed.

	calls sequenceCalls // For expressions that are not part of a plan.
	// plain is the evaluator of the plans that need no scope, and plainCalls makes their sequence calls.
	plain      evaluator
	plainCalls sequenceCalls
	setvals    setvals.Finder // See outlook.go.

	running  query.Running   // Statements that are waiting for a user-defined function.
	routines *routine.Runner // Nil until the session runs user-defined code.

	pins *pinned.Set // Versions of tables that the transaction reads; nil if there are none.

	// These fields identify suspects for Registry.ShedSuspect, which reads them on another goroutine.
	computing atomic.Bool // The current message has been running in the planner or the executor for some time.
	// catalog is the version of the catalog that the transaction keeps alive. It is nil if the transaction has no
	// snapshot, cursor or uncommitted change.
	catalog atomic.Pointer[engine.Catalog]
	// sequences is the length of state.sequences, rounded down to a multiple of sequenceStep.
	sequences atomic.Int64
}

// account returns the session's memory account, which it creates on first use.
func (s *Session) account() *account {
	if a := s.memory.Load(); a != nil {
		return a
	}

	a := &account{SessionAccount: s.budget.OpenSession(memoryOwner{s}, uint32(s.identity.Login().OID))}
	a.calls = sequenceCalls{s: s}
	a.plainCalls = sequenceCalls{s: s, unwatched: true}
	a.plain = evaluator{s: s, calls: &a.plainCalls}

	a.SetSuperuser(s.identity.Login().Superuser)
	a.message.Reset(a.SessionAccount)
	s.memory.Store(a)

	for name, p := range s.prepared {
		if name != "" {
			a.retain(p, byName)
		}
	}

	return a
}

// Budget implements query.Session.
func (e evaluator) Budget() *budget.SessionAccount { return e.s.account().SessionAccount }

// reserve charges the session for its current footprint. If it returns an error, the caller must undo the growth or
// fail the transaction.
func (s *Session) reserve() error { return s.account().Keep(s.footprint()) }

// settle brings the account up to date after a message.
func (s *Session) settle() {
	a := s.account()
	a.message.Close()
	a.message.Reset(a.SessionAccount) // Large values of earlier messages do not count toward --statement-memory.
	a.output = 0

	open := len(s.portals) > 0 || len(s.cursors) > 0
	if !open {
		a.ReleaseStatements()
	}

	pinning := s.tx.snapshot != nil || s.tx.overlay != nil || s.tx.cursors > 0 || (open && a.pins != nil)
	if s.tx.snapshot != nil {
		s.directory.pins.AddSnapshot(s.pins(), s.tx.snapshot.Contents)
	} else if !pinning {
		s.unpin()
	}

	switch known := a.catalog.Load(); {
	case s.tx.snapshot != nil:
		a.catalog.Store(s.tx.snapshot.Catalog)
	case pinning && (known == nil || !open):
		a.catalog.Store(s.backend.Catalog())
	case !pinning && known != nil:
		a.catalog.Store(nil)
	}

	if a.computing.Load() {
		a.computing.Store(false)
	}

	a.provisional = s.tx.state != txNone
	if !a.provisional && s.sequences.Len() > 2*a.liveSequences+sequenceStep {
		if db := s.db(); db != nil {
			s.sequences.ForgetDropped(s.pid, db)
		}
		s.countSequences()
		a.liveSequences = s.sequences.Len()
	}

	a.Record(s.footprint())
	a.EndMessage()
}

// settleAfterFastPath updates the account if the fast path has released memory. A session that only calls nextval
// from then on would otherwise stay charged for its last large transaction or statement.
func (s *Session) settleAfterFastPath() {
	if a := s.memory.Load(); a != nil && a.provisional && s.tx.state == txNone {
		s.settle()
	}
}

// sequenceStep is the precision of account.sequences.
const sequenceStep = 64

// countSequences implements sessionHooks.
func (s *Session) countSequences() {
	if n := s.sequences.Len() / sequenceStep * sequenceStep; n > 0 || s.memory.Load() != nil {
		s.account().sequences.Store(int64(n))
	}
}

// trimAccount updates the account of an idle session, and discards it if the session holds almost nothing.
func (s *Session) trimAccount() {
	a := s.memory.Load()
	if a == nil {
		return
	}

	a.writer = nil
	a.output = 0
	a.routines = nil
	a.Record(s.footprint())

	// Used includes large values, whose charge would end with the account although the session may still hold them.
	if a.Used() <= 2*budget.Granularity && len(s.cursors) == 0 && len(s.portals) == 0 && s.temp == nil &&
		a.sequences.Load() == 0 {
		s.closeAccount()
	}
}

func (s *Session) closeAccount() {
	if a := s.memory.Load(); a != nil {
		s.unpin()
		a.Close()
		s.memory.Store(nil)
	}
}

// pins returns the set of table versions that the transaction reads, which it creates on first use.
func (s *Session) pins() *pinned.Set {
	a := s.account()
	if a.pins == nil {
		a.pins = s.directory.pins.NewSet(a.Pin)
	}
	return a.pins
}

// pinTables records the versions of tables that a statement is about to read.
func (s *Session) pinTables(seen map[engine.OID]query.Seen) {
	if s.tx.snapshot != nil {
		s.directory.pins.AddSnapshot(s.pins(), s.tx.snapshot.Contents)
		for _, x := range s.tx.snapshot.altered {
			if pinned.Worthwhile(x.rows) {
				s.directory.pins.AddTable(s.pins(), s.database, x.rows)
			}
		}
		return
	}

	for _, x := range seen {
		if pinned.Worthwhile(x.Committed) {
			s.directory.pins.AddTable(s.pins(), s.database, x.Committed)
		}
	}
}

func (s *Session) unpin() {
	if a := s.memory.Load(); a != nil && a.pins != nil {
		s.directory.pins.Remove(a.pins)
		a.pins = nil
	}
}

// connOwner implements ConnOwner.
type connOwner struct{ s *Session }

// largeOutput is the size in bytes from which a session is charged for output that its client has not read.
const largeOutput = 32 << 10

// BeforeWait is called before a write that may block. A large output buffer stays charged until the end of the
// message.
func (o connOwner) BeforeWait(buffered int) {
	o.s.yieldCPU()
	if a := o.s.memory.Load(); a != nil && buffered >= largeOutput {
		a.output = int64(buffered)
		if a.writer != nil {
			a.output = max(0, a.output-a.writer.Charged()) // The writer pays for a large row.
		}
		a.Record(o.s.footprint())
	}
}

// slowInput is the size in bytes from which reading a message would noticeably delay other connections.
const slowInput = 256 << 10

// ReserveInput charges the session for the buffer of a large message, or credits it if bytes is 0.
func (o connOwner) ReserveInput(bytes int) error {
	a := o.s.account()
	a.input = int64(bytes)
	if bytes == 0 {
		a.Record(o.s.footprint())
		return nil
	}
	if bytes >= slowInput {
		o.s.timeSlice().Enter() // BeforeWait releases the time slice.
	}

	return o.s.reserve()
}
