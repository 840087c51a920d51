package session

import (
	"time"

	"seqd/engine"
	"seqd/engine/sequence/shuffle"
	"seqd/engine/sql/budget"
	"seqd/engine/sql/query"
	"seqd/engine/sql/routine"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/audit"
	"seqd/server/session/capacity"
	"seqd/server/session/settings"
)

// state is the part of a session that is independent of the wire protocol: its catalog, roles and settings, its
// transaction and locks, and its sequence state. Session embeds it and adds the connection to the client.
//
// A method that needs the connection, a portal, a plan or a cursor is defined on Session. All other methods are
// defined on this type. DDL code receives only this type, so it cannot access the connection. TestStateIsIsolated
// fails if a field added here makes the connection reachable.
type state struct {
	backend   Backend
	session   sessionHooks
	pid       uint32
	database  engine.OID
	within    engine.OID // While CREATE SCHEMA runs its nested statements, the new schema; otherwise 0.
	caughtUp  bool       // The current statement has already waited for this node to catch up with the leader.
	freshness freshness
	warning   staleWarning

	interrupt     *interrupt
	settings      *settings.Set
	settingsCache *settingsCache // May be stale or nil; use the cachedSettings method instead.

	user           *engine.Role // The login role.
	systemUser     string       // See Config.SystemUser.
	roles          roles
	acting         *engine.Role // The role of a SECURITY DEFINER function or of the statements in CREATE SCHEMA, or nil. See actAs.
	dbName         string
	databaseSeenIn *engine.Catalog // The last catalog in which the session's database was found.
	path           *searchPath     // Cached result of resolvedPath, or nil.
	temp           *engine.Temp    // Temporary objects; nil until the first is created.

	tx        *transaction // Nil only while the session is idle and has released its memory. See Session.trim.
	statement time.Time    // Start time of the current statement; zero until statementTime reads the clock.

	sequences map[engine.OID]*sequenceEntry
	lastUsed  *sequenceEntry  // The sequence that lastval refers to.
	shuffler  *shuffle.Cursor // Nil until the session uses a shuffled sequence.
	counters  counters
	random    query.Random

	advisory advisoryLocks
	locks    lockInfo

	audit   audit.Sink
	address string // Client address, as written to the audit log.

	// partial holds the tables that rejected imported rows in this transaction, with the reasons. See markPartial.
	partial map[engine.OID]string
	dump    *dumpState // Nil unless the session has loaded or written a dump.

	budget   *budget.Node
	capacity *capacity.Limits
	claim    *capacity.Claim   // Nil until the session first changes something.
	slice    *budget.TimeSlice // CPU time slice; nil until a statement needs one.
}

// sessionHooks lists the Session methods that the type "state" may call. The rest of Session, including the
// connection, is inaccessible to that type.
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
	// routines returns the runner of user-defined code.
	routines() *routine.Runner
	// transactionID returns the current transaction's ID, and assigns one if necessary.
	transactionID() uint64
	// awaitAlone waits up to databaseInUseTimeout for the other sessions in a database to close, and returns the
	// number that remain.
	awaitAlone(database engine.OID) (int, error)
	// awaitQuota waits until the login role's quota allows n more values, and deducts them from it. The rate is the
	// limit in values per second.
	awaitQuota(n uint64, rate int64) error
	// adjustQuota corrects the quota if awaitQuota deducted more or fewer values than were actually allocated.
	adjustQuota(charged, allocated uint64)
	// awaitOffline waits until no node can return values that the session's committed changes have invalidated.
	awaitOffline() error
	// terminateOthers terminates the other sessions in a database.
	terminateOthers(database engine.OID)
	// countSequences publishes the number of sequences that the session has used, for Directory.shedSuspect.
	countSequences()
}

var _ sessionHooks = (*Session)(nil)
