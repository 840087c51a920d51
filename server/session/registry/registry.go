// Package registry lists the sessions of one node, and implements everything that concerns more than one of them:
//   - pg_stat_activity, pg_locks and the statistics of databases
//   - pg_cancel_backend and pg_terminate_backend
//   - transaction IDs and exported snapshots
//   - connection limits, and the wait of DROP DATABASE for other sessions
//   - the periodic checks for idle sessions and lost clients, and the choice of a session to stop when the heap is full
//
// A session joins with an Entry, in which it publishes what it is doing. The registry reads entries from any
// goroutine, and acts on a session only through Member. Lock order: Registry.mu before Entry.mu.
package registry

import (
	"cmp"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/interrupt"
	"seqd/server/session/locks"
	"seqd/server/session/notify"
	"seqd/server/sql/budget"
	"seqd/server/sql/query"
)

// Member is a session, as the registry acts on it. All methods can be called from any goroutine, and must not call the
// Registry.
type Member interface {
	// Context returns the context of the session's statements.
	Context() *interrupt.Context
	// Locks returns the session's locks.
	Locks() *locks.Set
	// Cancel interrupts the running statement, if there is one.
	Cancel()
	// Terminate closes the session with a FATAL error. It does not wait.
	Terminate(cause *sqlstate.Error)
	// CheckClient terminates the session if its client has disconnected.
	CheckClient()
	// Trim releases the session's caches if it is idle, and reports whether it was.
	Trim() bool
	// ReleaseCatalogs discards the caches that keep a version of the catalog alive, if the session is idle.
	ReleaseCatalogs()
	// Usage describes the session's memory. It returns false if the session holds almost none.
	Usage() (Usage, bool)
	// Shed cancels the running statement or terminates the session, as budget.Owner does.
	Shed(why budget.Shortage, terminate bool) budget.Outcome
}

// Backend is the part of the replicated engine that the views of sessions and locks read.
type Backend interface {
	// Catalog returns the newest catalog that this node has applied.
	Catalog() *engine.Catalog
	// Leads reports whether this node is the leader and is ready to serve requests.
	Leads() bool
	// Locks returns the locks that sessions on any node hold or are waiting for. Only the leader has this
	// information; other nodes return an empty list. An Owner value that does not fit in 32 bits identifies a
	// session on another node.
	Locks() []engine.LockState
}

// Registry lists the sessions of one node. Its exported fields must be set before the first session joins.
type Registry struct {
	started time.Time
	// Cluster gives access to the sessions of other nodes. It is nil if there can be no other nodes.
	Cluster Cluster
	// Rank returns the number of nodes in the cluster, and a number below it that no other node has. It may be nil.
	Rank func() (rank, nodes int)
	// LogWritten returns statistics on this node's writes to the Raft log. It may be nil.
	LogWritten func() query.LogStatistics
	// Copies returns the nodes to which this node replicates its Raft log (see query.Host.Replicas). The function
	// may be nil.
	Copies func(applied bool) []query.Replica
	// Source returns the node that this node receives the Raft log from. It may be nil.
	Source func() (query.Upstream, bool)
	// Notifications queues the notifications that sessions have not read yet. The node adds to it as it applies
	// commits.
	Notifications *notify.Queue
	// OnTrim, if not nil, is called after idle sessions have released their caches. Its argument is the number of
	// those sessions.
	OnTrim func(sessions int)
	// ClusterID returns the ID of the node's cluster. It may be nil.
	ClusterID func() string
	// Memory returns statistics on the memory of the sessions. It may be nil.
	Memory func() budget.Stats
	clock  coarseClock
	xids   transactionIDs

	mu        sync.Mutex
	backend   Backend // The backend of the sessions; nil while there are none.
	sessions  map[int32]*Entry
	occupants map[engine.OID]int // Number of sessions connected to each database.
	// snapshots holds the snapshots that running transactions have exported with pg_export_snapshot, by ID. The
	// next field counts the exports since startup.
	snapshots map[string]exportedSnapshot
	exported  uint32
	stop      chan struct{}     // Closed to stop the run goroutine; nil if it is not running.
	errors    map[string]uint64 // Number of errors sent to clients, by SQLSTATE class.
	// Statements run and values allocated by closed sessions. See Totals.
	closedTotals struct{ statements, values uint64 }
	// Counters for pg_stat_database. The commits and rollbacks of a session are added here only when it closes.
	databases map[engine.OID]query.DatabaseStatistics
	sweepAt   int           // When the map above reaches this size, dropped databases are removed from it.
	departed  chan struct{} // Closed when the next session closes; nil if no statement is waiting for that.
	closed    closedSessions
}

// New returns an empty Registry.
func New() *Registry {
	r := &Registry{
		started:       time.Now(),
		Notifications: notify.New(),
		sessions:      map[int32]*Entry{},
		occupants:     map[engine.OID]int{},
		snapshots:     map[string]exportedSnapshot{},
		errors:        map[string]uint64{},
		databases:     map[engine.OID]query.DatabaseStatistics{},
	}
	r.xids.begin(r.started)
	return r
}

// Session describes a session that joins the registry.
type Session struct {
	Member   Member
	Backend  Backend
	PID      uint32
	Database *engine.Database
	Login    *engine.Role
	// Guest is set if the client has asked for the renamed default database by its old name. It expects to be outside
	// the tests' database, so it does not count as using it. See namespace.FindDatabase.
	Guest bool
	// The remaining fields describe the client. Address is empty for a Unix socket, and TLS is nil if the connection is
	// not encrypted.
	Application, Address string
	Port                 int
	TLS                  *query.TLS
}

// Join initializes the entry of a new session and registers it. It fails if the database has reached its connection
// limit, unless the user is a superuser.
func (r *Registry) Join(e *Entry, who Session) error {
	db := who.Database
	user := who.Login
	start := time.Now().UnixMicro()
	e.registry = r
	e.member = who.Member
	e.login = user
	e.pid = int32(who.PID)
	e.database = db.OID
	e.address = who.Address
	e.port = int32(who.Port)
	e.tls = who.TLS
	e.application = who.Application
	e.start = start
	e.changed = start
	e.guest = who.Guest

	r.mu.Lock()
	defer r.mu.Unlock()

	if db.ConnectionLimit >= 0 && !user.Superuser && r.occupants[db.OID] >= int(db.ConnectionLimit) {
		return sqlstate.Fatalf(sqlstate.TooManyConnections, "too many connections for database \"%s\"", db.Name)
	}

	r.sessions[e.pid] = e
	r.backend = who.Backend
	if !e.guest {
		r.occupants[db.OID]++
	}

	r.forgetDroppedDatabases()
	counted := r.databases[db.OID]
	counted.Sessions++
	r.databases[db.OID] = counted

	if r.stop == nil {
		r.stop = make(chan struct{})
		go r.run(r.stop)
	}

	return nil
}

// Leave removes a session from the registry, and adds its final counts to the totals.
func (e *Entry) Leave(final Counts) {
	r := e.registry
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.sessions[e.pid] == e {
		delete(r.sessions, e.pid)
		if !e.guest {
			r.occupants[e.database]--
		}
		if r.occupants[e.database] == 0 {
			delete(r.occupants, e.database)
		}

		r.addClosedCounts(e.database, final)
		if final.Values > 0 {
			r.closed.add(e)
		}
		if r.departed != nil {
			close(r.departed)
			r.departed = nil
		}
	}

	if len(r.sessions) == 0 && r.stop != nil {
		close(r.stop)
		r.stop = nil
		r.backend = nil
	}
}

// Activity implements query.Host. It returns the sessions of this node, sorted by process ID.
func (r *Registry) Activity() []query.Activity {
	sessions := r.entries()
	list := make([]query.Activity, len(sessions))
	waits := map[int32]string{}
	for _, l := range r.localLocks() {
		if !l.Granted {
			waits[l.PID] = l.Type
		}
	}

	for i, e := range sessions {
		list[i] = e.Row()
		if what := waits[list[i].PID]; what != "" && list[i].State == "active" {
			list[i].WaitType = "Lock"
			list[i].Wait = what
		}
	}

	slices.SortFunc(list, func(a, b query.Activity) int { return cmp.Compare(a.PID, b.PID) })
	return list
}

// entries returns the entries of all sessions, for work that must not hold mu.
func (r *Registry) entries() []*Entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.sessions))
}

// find returns the session with the given process ID and its backend. The first result is nil if there is none.
func (r *Registry) find(pid int32) (*Entry, Backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sessions[pid], r.backend
}

// Log implements query.Host.
func (r *Registry) Log() query.LogStatistics {
	if r.LogWritten == nil {
		return query.LogStatistics{}
	}
	return r.LogWritten()
}

// Replicas implements query.Host.
func (r *Registry) Replicas(applied bool) []query.Replica {
	if r.Copies == nil {
		return nil
	}
	return r.Copies(applied)
}

// Upstream implements query.Host.
func (r *Registry) Upstream() (query.Upstream, bool) {
	if r.Source == nil {
		return query.Upstream{}, false
	}
	return r.Source()
}

// NotificationQueueUsage implements query.Host.
func (r *Registry) NotificationQueueUsage() float64 { return r.Notifications.Usage() }

// StartTime implements query.Host.
func (r *Registry) StartTime() int64 { return r.started.UnixMicro() }

// SystemIdentifier implements query.Host. It returns a hash of the cluster ID.
func (r *Registry) SystemIdentifier() int64 {
	h := fnv.New64a()
	if r.ClusterID != nil {
		_, _ = io.WriteString(h, r.ClusterID())
	}
	return int64(h.Sum64() &^ (1 << 63))
}
