package registry

import (
	"strconv"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// databaseInUseTimeout is how long a statement such as DROP DATABASE waits for other sessions to leave the
// database. A session can outlive its client's connection for a moment. Without the wait, clients that have already
// disconnected could make the statement fail. PostgreSQL's CountOtherDBBackends also waits.
const databaseInUseTimeout = 5 * time.Second

// CheckDatabaseNotInUse returns an error if other sessions on this node are still connected to the database after
// databaseInUseTimeout. format is the error message, with %s for the database name.
func (e *Entry) CheckDatabaseNotInUse(database engine.OID, format, name string) error {
	n, err := e.awaitAlone(database)
	if err != nil || n == 0 {
		return err
	}

	detail := "There is 1 other session using the database."
	if n > 1 {
		detail = "There are " + strconv.Itoa(n) + " other sessions using the database."
	}

	return sqlstate.Errorf(sqlstate.ObjectInUse, format, name).WithDetail("%s", detail)
}

// awaitAlone waits for the other sessions to leave a database, and returns how many remain after
// databaseInUseTimeout.
func (e *Entry) awaitAlone(database engine.OID) (int, error) {
	ctx := e.member.Context()
	var over <-chan time.Time
	for {
		n, departed := e.registry.countOtherSessions(database, e)
		if n == 0 {
			return 0, nil
		}

		if over == nil {
			timer := time.NewTimer(databaseInUseTimeout)
			defer timer.Stop()
			over = timer.C
		}

		select {
		case <-departed:
		case <-over:
			return n, nil
		case <-ctx.Done():
			return n, ctx.ClientError(ctx.Err())
		}
	}
}

// countOtherSessions counts the sessions connected to a database, excluding the given session. If the count is
// positive, it also returns a channel that tells the caller when to count again. The channel is closed when the
// next session of any database ends.
func (r *Registry) countOtherSessions(database engine.OID, except *Entry) (n int, departed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()

	n = r.occupants[database]
	if except.database == database && !except.guest {
		n--
	}
	if n > 0 && r.departed == nil {
		r.departed = make(chan struct{})
	}

	return n, r.departed
}

// TerminateOthers terminates this node's other sessions in a database. It does not wait for them to close.
func (e *Entry) TerminateOthers(database engine.OID) {
	r := e.registry
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, other := range r.sessions {
		if other.database == database && other != e && !other.guest {
			other.member.Terminate(errTerminated())
		}
	}
}

// IsGuest returns the value of Session.Guest.
func (e *Entry) IsGuest() bool { return e.guest }
