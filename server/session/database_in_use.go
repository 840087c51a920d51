package session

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

// checkDatabaseNotInUse returns an error if other sessions on this node are still connected to the database after
// databaseInUseTimeout. format is the error message, with %s for the database name.
func (s *state) checkDatabaseNotInUse(database engine.OID, format, name string) error {
	n, err := s.session.awaitAlone(database)
	if err != nil || n == 0 {
		return err
	}
	detail := "There is 1 other session using the database."
	if n > 1 {
		detail = "There are " + strconv.Itoa(n) + " other sessions using the database."
	}
	return sqlstate.Errorf(sqlstate.ObjectInUse, format, name).WithDetail("%s", detail)
}

// awaitAlone implements sessionHooks. It waits for the other sessions to leave a database, and returns how many
// remain after databaseInUseTimeout.
func (s *Session) awaitAlone(database engine.OID) (int, error) {
	var over <-chan time.Time
	for {
		n, departed := s.directory.countOtherSessions(database, s)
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
		case <-s.interrupt.Done():
			return n, s.clientError(s.interrupt.Err())
		}
	}
}

// terminateOthers implements sessionHooks. It terminates this node's other sessions in a database.
func (s *Session) terminateOthers(database engine.OID) { s.directory.terminate(database, s) }

// countOtherSessions counts the sessions connected to a database, excluding the given session. If the count is
// positive, it also returns a channel that tells the caller when to count again. The channel is closed when the
// next session of any database ends.
func (d *Directory) countOtherSessions(database engine.OID, except *Session) (n int, departed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n = d.occupants[database]
	if except.database == database {
		n--
	}
	if n > 0 && d.departed == nil {
		d.departed = make(chan struct{})
	}
	return n, d.departed
}

// terminate terminates all sessions connected to a database, excluding the given session. It does not wait for them
// to close.
func (d *Directory) terminate(database engine.OID, except *Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		if s.database == database && s != except {
			s.Terminate(sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command"))
		}
	}
}
