package registry

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// Entry is a session's record in the Registry. Only the session's goroutine may call its methods, except Row and
// Client. Every idle connection has an Entry, so it is more compact than query.Activity.
type Entry struct {
	// These fields do not change after Join.
	registry *Registry
	member   Member
	login    *engine.Role
	address  string
	tls      *query.TLS
	start    int64 // Start of the session. All times are in Unix microseconds.
	pid      int32
	database engine.OID
	port     int32
	guest    bool // See Session.Guest.

	// SignaledSelf is set when a statement looks up its own session in order to cancel or terminate it. The session
	// clears it.
	SignaledSelf bool

	// The session's goroutine holds mu to change the following fields, and other goroutines to read them.
	state       state
	mu          sync.Mutex
	virtualID   uint32 // Number of transactions that have started.
	xid         uint64 // ID of the transaction, or 0.
	application string
	text        string // The running statement, or else the last one.
	wait        string // Name of the statement's wait event; empty if there is none.
	statement   int64  // Start of the last statement.
	transaction int64  // Start of the open transaction, or 0.
	changed     int64  // Last change of the state.
	trimmedAt   int64  // Start of the idle period in which the session last released its caches. Always guarded by mu.

	published struct{ statements, values, commits, rollbacks atomic.Uint64 } // See Publish.
}

// state is the column of pg_stat_activity that says what a session is doing.
type state byte

const (
	stateIdle state = iota
	stateActive
	stateInTransaction
	stateAborted
)

var stateNames = [...]string{"idle", "active", "idle in transaction", "idle in transaction (aborted)"}

// Row returns the session's row in pg_stat_activity, without passwords.
func (e *Entry) Row() query.Activity {
	e.mu.Lock()
	row := query.Activity{
		PID:           e.pid,
		Database:      e.database,
		Role:          e.login.OID,
		Application:   e.application,
		Address:       e.address,
		Port:          e.port,
		TLS:           e.tls,
		Start:         e.start,
		Transaction:   e.transaction,
		Query:         e.statement,
		Change:        e.changed,
		State:         stateNames[e.state],
		VirtualID:     e.virtualID,
		TransactionID: e.xid,
		Text:          e.text,
		Guest:         e.guest,
	}
	if e.state != stateActive { // PostgreSQL shows this wait event for idle sessions.
		row.WaitType = "Client"
		row.Wait = "ClientRead"
	} else if e.wait != "" {
		row.WaitType = "Extension"
		row.Wait = e.wait
	}
	e.mu.Unlock() // Scanning a long text must not block the session or Registry.TrimIdle.

	row.Text = parser.HidePasswords(row.Text)
	return row
}

// Start returns the start time of the session, in microseconds since the Unix epoch.
func (e *Entry) Start() int64 { return e.start }

// Client returns the address of the client as logs show it, which is "[local]" for a Unix socket.
func (e *Entry) Client() string { return cmp.Or(e.address, "[local]") }

// Now returns the time in Unix microseconds. It is cheap, but can lag by a few milliseconds.
func (e *Entry) Now() int64 { return e.registry.clock.now() }

// Text returns the SQL text of the running statement, or else of the last one.
func (e *Entry) Text() string { return e.text }

// Begin records that a statement has started. The start must agree with now() and statement_timestamp(), so the caller
// passes it if the session has read the clock. Otherwise it is zero.
func (e *Entry) Begin(text string, start time.Time) {
	var now int64
	if start.IsZero() {
		now = e.Now()
	} else {
		now = start.UnixMicro()
	}

	e.mu.Lock()
	e.beginLocked(text, now)
	e.mu.Unlock()
}

// beginLocked is like Begin, but the caller must hold mu.
func (e *Entry) beginLocked(text string, now int64) {
	e.text = text
	e.state = stateActive
	e.statement = now
	e.changed = now
	if e.transaction == 0 {
		e.transaction = now
		e.virtualID++
	}
}

// BeginAndEnd records a statement that has already finished, like a call of Begin followed by SetIdle. If the row
// already shows the same statement and timestamp, BeginAndEnd does nothing. That saves locking the mutex. The last
// argument is the start of the open transaction, or zero if the session has not recorded one.
func (e *Entry) BeginAndEnd(text string, status byte, transaction time.Time) {
	now := e.Now()
	if status == 'I' && e.state == stateIdle && e.statement == now && e.changed == e.statement && e.text == text {
		return
	}

	e.mu.Lock()
	e.beginLocked(text, now)
	if !transaction.IsZero() {
		e.transaction = transaction.UnixMicro()
	}

	e.setIdleLocked(status)
	e.mu.Unlock()
}

// SetIdle records that the session is waiting for its client. status is the transaction status of ReadyForQuery.
func (e *Entry) SetIdle(status byte) {
	e.mu.Lock()
	e.setIdleLocked(status)
	e.mu.Unlock()
}

// setIdleLocked is like SetIdle, but the caller must hold mu.
func (e *Entry) setIdleLocked(status byte) {
	e.changed = max(e.Now(), e.statement) // The clock can lag behind a start that was passed to Begin.
	if len(e.text) > maxIdleText {
		e.text = shorten(e.text)
	}

	switch status {
	case 'T':
		e.state = stateInTransaction
	case 'E':
		e.state = stateAborted
	default:
		e.state = stateIdle
		e.transaction = 0
	}
}

// maxIdleText is the length in bytes of the longest statement that pg_stat_activity shows in full after the
// statement has finished. An idle session would otherwise keep its last message alive.
const maxIdleText = 16 << 10

// shorten returns a copy of the beginning of a statement. The copy ends before any password or security label,
// because a truncated statement may not parse well enough for HidePasswords.
func shorten(text string) string {
	head := parser.BeforeSecrets(text[:maxIdleText])
	return strings.Clone(strings.ToValidUTF8(head, ""))
}

// started returns the start times of the last statement and of the transaction, in Unix microseconds. The second
// result is 0 if no transaction is open.
func (e *Entry) started() (statement, transaction int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.statement, e.transaction
}

// SetApplication records the session's application_name.
func (e *Entry) SetApplication(application string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.application = application
}

// SetWaitEvent records that the statement is waiting for one of seqd's own events. An empty name clears the event.
func (e *Entry) SetWaitEvent(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.wait = name
}

// runningSince reports whether a statement is running that started before the given time, in Unix microseconds.
func (e *Entry) runningSince(before int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state == stateActive && e.statement < before
}

// ResetTrimmed allows the session to release its caches a second time in the same idle period. It is called after
// an idle session has sent notifications. Sending them allocates new buffers but does not start a new idle period.
func (e *Entry) ResetTrimmed() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.trimmedAt = 0
}

// shouldTrim reports whether the session has been idle long enough to release its caches. The session must have
// been idle since before the given time, in Unix microseconds. The result is true only once per idle period.
func (e *Entry) shouldTrim(before int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.state != stateIdle || e.changed >= before || e.trimmedAt == e.changed {
		return false
	}

	e.trimmedAt = e.changed
	return true
}
