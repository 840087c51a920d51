package session

import (
	"strconv"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// occupiedWait is how long a statement that needs a database for itself waits for the sessions in
// it to end (PostgreSQL's CountOtherDBBackends). A client that has closed its connection may go on
// a moment before the server notices.
const occupiedWait = 5 * time.Second

// inUse refuses if other sessions of this node are in a database, and do not end within
// occupiedWait. format is the error, with %s for the name.
func (s *view) inUse(database engine.OID, format, name string) error {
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

// awaitAlone implements conversation.
func (s *Session) awaitAlone(database engine.OID) (int, error) {
	var over <-chan time.Time
	for {
		n, departed := s.directory.others(database, s)
		if n == 0 {
			return 0, nil
		}
		if over == nil {
			timer := time.NewTimer(occupiedWait)
			defer timer.Stop()
			over = timer.C
		}
		select {
		case <-departed:
		case <-over:
			return n, nil
		case <-s.interrupt.Done():
			return n, s.explain(s.interrupt.Err())
		}
	}
}

// terminateOthers implements conversation.
func (s *Session) terminateOthers(database engine.OID) { s.directory.terminate(database, s) }

// others counts the sessions in a database, without one. If there are any, departed is closed when
// the next session ends, in whatever database.
func (d *Directory) others(database engine.OID, except *Session) (n int, departed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n = d.occupants[database]; except.database == database {
		n--
	}
	if n > 0 && d.departed == nil {
		d.departed = make(chan struct{})
	}
	return n, d.departed
}

// terminate tells all sessions in a database but one to end, and does not wait for that.
func (d *Directory) terminate(database engine.OID, except *Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions {
		if s.database == database && s != except {
			s.Terminate(sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command"))
		}
	}
}
