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
	ranges            map[engine.OID]bool // See ddl.Session.DumpedRanges.
	// keyed has the sequences for which the running statement has loaded rows of sequence_keys, with any announcement.
	keyed    map[engine.OID]engine.DumpedKeys
	offStep  engine.OID // The last sequence for which warnOffStep has warned.
	progress query.DumpProgress
}

// dumpState returns s.dump, which it creates on first use.
func (s *state) dumpState() *dumpState {
	if s.dump == nil {
		s.dump = &dumpState{omitted: map[ddl.Omission]int{}}
	}
	return s.dump
}

// loadsPgDump reports whether the session runs the output of pg_dump. That output empties search_path, which
// distinguishes it from a migration that happens to be in restore mode.
func (s *state) loadsPgDump() bool { return s.restoringDump() && s.cachedSettings().searchPath == "" }

// beginDump is called for the setting with which every dump begins. What an earlier dump has created or loaded in this
// session says nothing about the next one. d may be nil.
func (d *dumpState) beginDump() {
	if d == nil {
		return
	}
	if d.load != nil {
		d.load.Leave()
	}
	d.load, d.ranges, d.firstOID, d.lastOID = nil, nil, engine.InvalidOID, engine.InvalidOID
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

// joinLoad returns the state that the session shares with the other jobs of its restore. psql has no other jobs.
func (s *Session) joinLoad() *restore.Load {
	d := s.dumpState()
	if d.load == nil {
		loads := &s.directory.loads
		if program, _ := s.settings.Get("application_name"); program == "psql" {
			loads = new(restore.Loads)
		}
		d.load = loads.Join(s.database)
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
	progress := &e.s.dumpState().progress
	progress.Statement = e.StatementText()
	return progress
}

func (s *state) errNoDatabase() error {
	return sqlstate.Errorf(sqlstate.InvalidCatalogName, "database \"%s\" does not exist", s.dbName)
}
