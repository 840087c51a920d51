package session

import (
	"time"

	"seqd/engine"
	"seqd/engine/sql/budget"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/query"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/audit"
	"seqd/server/session/settings"
)

// state is the part of a session that is independent of the wire protocol: its catalog, roles and settings, its
// transaction and locks, and its sequence state. Session embeds it and adds the connection to the client.
//
// A method that needs the connection, a portal, a plan or a cursor belongs to Session. All other methods belong to
// state. DDL runs on a state, so it cannot access the connection. TestStateIsIsolated fails if a field of state
// makes the connection reachable.
type state struct {
	backend   Backend
	session   sessionHooks
	pid       uint32
	database  engine.OID
	within    engine.OID // The schema whose elements CREATE SCHEMA is creating, or 0.
	caughtUp  bool       // The current statement has caught up with the leader.
	freshness freshness

	interrupt     *interrupt
	settings      *settings.Set
	settingsCache *settingsCache // Access it through cachedSettings.

	user           *engine.Role // The login role.
	roles          roles
	acting         *engine.Role // The role as which CREATE SCHEMA is creating its elements, or nil.
	dbName         string
	databaseSeenIn *engine.Catalog // The last catalog in which the session's database was found.
	path           *searchPath     // Cached result of resolvedPath, or nil.
	temp           *engine.Temp    // Temporary objects; nil until the first is created.

	tx        *transaction // Nil only between trim and the next Run.
	statement time.Time    // Start time of the current statement; zero until statementTime reads the clock.

	sequences map[engine.OID]*sequenceEntry
	lastUsed  *sequenceEntry // The sequence that lastval refers to.
	counters  counters

	advisory advisoryLocks
	locks    lockInfo

	audit   audit.Sink
	address string // Client address, as written to the audit log.

	partial []engine.OID         // Partial tables that markPartial has not marked yet.
	omitted map[ddl.Omission]int // Number of omissions of each kind in restore mode; nil if there are none.

	budget      *budget.Node
	tableMemory *TableMemory
	slice       *budget.TimeSlice // CPU time slice; nil until a statement needs one.
}

// sessionHooks lists the only Session methods that a state can call.
type sessionHooks interface {
	// sendNotice sends a NOTICE or WARNING to the client.
	sendNotice(*sqlstate.Error)
	// setEncoding sets the client encoding; nil means UTF-8.
	setEncoding(*charset.Encoding)
	// clearTextCaches discards the caches that are keyed by SQL text or message bytes. It is called when a setting
	// changes how those bytes are interpreted.
	clearTextCaches()
	// setKeepAlive applies TCP keepalive settings to the connection.
	setKeepAlive(keepAliveSettings)
	// Terminate closes the session. It can be called from any goroutine.
	Terminate(cause *sqlstate.Error)
	// evaluator returns the interface that package query uses to look up names and evaluate expressions.
	evaluator() query.Session
	// transactionID returns the current transaction's ID, and assigns one if necessary.
	transactionID() uint64
	// awaitAlone waits up to databaseInUseTimeout for the other sessions in a database to close, and returns the
	// number that remain.
	awaitAlone(database engine.OID) (int, error)
	// awaitQuota waits until the login role's quota allows n more values, and charges them. rate is the limit in
	// values per second.
	awaitQuota(n uint64, rate int64) error
	// adjustQuota corrects the quota when the number of values allocated differs from the number that awaitQuota
	// charged.
	adjustQuota(charged, allocated uint64)
	// terminateOthers terminates the other sessions in a database.
	terminateOthers(database engine.OID)
}

var _ sessionHooks = (*Session)(nil)
