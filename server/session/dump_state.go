package session

import (
	"seqd/engine"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/query"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
)

// dumpState holds what a session needs only if it loads data or writes a dump.
type dumpState struct {
	omitted map[ddl.Omission]int // Number of objects of each kind that were skipped.
	// firstOID and lastOID bound the OIDs of the objects that the session has created in restore mode.
	firstOID, lastOID engine.OID
	load              *restore.Load       // Nil until joinLoad is called.
	keyed             map[engine.OID]bool // The sequences for which the running statement has loaded keys.
	offStep           engine.OID          // The last sequence for which warnOffStep has warned.
	progress          query.DumpProgress
}

// dumpState returns s.dump, which it creates on first use.
func (s *state) dumpState() *dumpState {
	if s.dump == nil {
		s.dump = &dumpState{omitted: map[ddl.Omission]int{}}
	}
	return s.dump
}

// noteCreated records the OID of an object that a dump creates.
func (d *dumpState) noteCreated(oid engine.OID) {
	if d.firstOID == engine.InvalidOID {
		d.firstOID = oid
	}
	d.lastOID = oid
}

// created reports whether an object was created while this session was loading a schema.
func (d *dumpState) created(oid engine.OID) bool { return d.firstOID <= oid && oid <= d.lastOID }

// joinLoad returns the state that the session shares with the other jobs of its restore.
func (s *Session) joinLoad() *restore.Load {
	d := s.dumpState()
	if d.load == nil {
		d.load = s.directory.loads.Join(s.database)
	}
	return d.load
}

// leaveLoad is called when the session closes.
func (s *Session) leaveLoad() {
	if s.dump != nil && s.dump.load != nil {
		s.dump.load.Leave()
	}
}

// DumpProgress implements query.Session. pg_dump turns synchronize_seqscans off, which other clients have no reason to do.
func (e evaluator) DumpProgress() *query.DumpProgress {
	if value, _ := e.s.settings.Get("synchronize_seqscans"); value != "off" {
		return nil
	}
	return &e.s.dumpState().progress
}

func (s *state) errNoDatabase() error {
	return sqlstate.Errorf(sqlstate.InvalidCatalogName, "database \"%s\" does not exist", s.dbName)
}
