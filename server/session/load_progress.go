package session

import (
	"cmp"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/partial"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/parser"
)

// This file follows the load of pg_dump's output from its header to its end, so that package partial can suspend the
// sequences whose positions the load has not reached.

// loadProgress describes the current dump of a session.
type loadProgress struct {
	begun   bool // Markers may name this session as their Loader.
	over    bool // The session has gone on to other work.
	failed  bool
	copies  int               // Number of COPY statements so far.
	section dumprules.Section // The section of the last statement that shows one.
	// separate is set once the dump has begun a schema of its own, or has found one of its objects or its first rows in
	// place. It is then not the missing part of an earlier session's load.
	separate bool
}

// loaderID returns the identity of the session in the markers of unpositioned sequences.
func (s *Session) loaderID() engine.Loader { return engine.Loader{PID: s.pid, Start: s.entry.Start()} }

// isLoading reports whether the session is in the middle of pg_dump's output.
func (s *state) isLoading() bool {
	if !s.cachedSettings().restoringDump || (s.load != nil && s.load.progress.over) {
		return false
	}
	_, loadsPgDump := s.recognizePgDump()
	return loadsPgDump
}

// reachStage records the progress of the load, which the end of the transaction stores.
func (s *state) reachStage(stage partial.Stage) {
	l := s.loadState()
	s.partialTables().Reached(partial.Progress{
		Stage:     stage,
		Filled:    l.dump.FilledTables(),
		Loader:    s.session.loaderID(),
		Role:      s.identity.CurrentRole().OID,
		Created:   l.dump.CreatedObjects(),
		Continues: !l.progress.separate,
	})
}

// beginLoad is called after the header of a dump. A script that runs in one transaction takes nothing over, because
// its connection may stay open afterward.
func (s *state) beginLoad() {
	if s.tx.state == txStarted && s.isLoading() {
		s.loadState().progress.begun = true
		s.reachStage(partial.Begun)
	}
}

// SequenceCreated implements ddl.Session. The sequences of a transaction block need no Loader, because the block would
// also have set their positions. The exception is pg_restore --transaction-size.
func (x ddlSession) SequenceCreated(seq engine.OID) error {
	s := x.s
	if engine.IsTemporary(seq) || !s.restoringDump() || !s.isLoading() {
		return nil
	}

	progress := &s.loadState().progress
	u := engine.Unpositioned{Suspended: progress.failed}
	program, _ := s.settings.Get("application_name")
	if !progress.failed && (s.tx.state == txStarted || program == "pg_restore") {
		u.Loader = s.session.loaderID()
		progress.begun = true
	}

	return s.changes().SetUnpositioned(seq, u)
}

// noteDumpStatement is called with each statement that is planned in dump mode.
func (s *state) noteDumpStatement(stmt parser.Statement) {
	progress := &s.loadState().progress
	if !dumprules.OccursInDump(stmt) {
		s.endLoad(partial.Finished)
		progress.over = true
		return
	}

	progress.section = cmp.Or(dumprules.SectionOf(stmt), progress.section)
	progress.separate = progress.separate || progress.section == dumprules.PreData
	if _, ok := stmt.(*parser.CopyStmt); ok {
		progress.copies++
	}
}

// closingStage returns the stage of a load whose session closes. requested is true if the client has asked for that.
func (p loadProgress) closingStage(requested bool) partial.Stage {
	switch {
	case requested && p.section == dumprules.Data:
		return partial.Stopped
	case requested, p.separate && p.section == dumprules.PostData: // No position can follow.
		return partial.Finished
	}

	return partial.Interrupted
}

// failLoad is called with each error that the client receives. The client may stop there, so the sequences are
// suspended before it sees the error. Whether the load continues another one is decided by its first error.
func (s *state) failLoad(err error) {
	if !s.isLoading() || s.loadState().progress.failed {
		return
	}

	progress := &s.load.progress
	progress.failed = true
	progress.separate = progress.separate || (progress.copies <= 1 && dumprules.IsRepetition(err))
	s.reachStage(partial.Failed)
}

// endLoad ends the load, if there is one. The stage applies unless the load has had an error. A load in one
// transaction has no Loader, but can also be cut off.
func (s *state) endLoad(stage partial.Stage) {
	if s.load == nil || (!s.load.progress.begun && (stage != partial.Stopped || !s.isLoading())) {
		return
	}
	if s.load.progress.failed { // The commit after the error may have failed.
		stage = partial.Failed
	}

	s.reachStage(stage)
	s.load.progress.begun = false
}

// storeLoadNotes commits what the loads of the transaction have recorded. The transaction must hold no locks.
func (s *Session) storeLoadNotes() {
	if s.load != nil && s.load.progress.begun && !s.cachedSettings().restoringDump {
		s.endLoad(partial.Finished)
	}
	if s.load != nil && !s.partial.IsEmpty() {
		s.yieldCPU()
		s.interrupt.BeforeWait()
	}
	for _, warning := range s.partial.Store(s.backend, s.database, uint64(s.pid)) {
		s.notice(warning)
	}
}

// SettleLoad implements values.Host.
func (h valuesHost) SettleLoad(seq engine.OID, loader engine.Loader) error {
	return h.s.session.evaluator().SettleLoad(seq, loader)
}

// LoadIsIntact implements keyext.Session. A session counts as gone if its node does not answer.
func (e evaluator) LoadIsIntact(loader engine.Loader) (bool, error) {
	s := e.s
	s.yieldCPU()
	s.interrupt.BeforeWait()
	if loader.PID == s.pid {
		return loader == s.loaderID(), nil
	}

	found, _ := s.entry.Host(s.notice).Find(int32(loader.PID))
	if err := s.interrupted(); err != nil || (found != nil && found.Start == loader.Start) {
		return err == nil, err
	}

	// The session may have finished its load just before it closed.
	if err := s.backend.CatchUp(s.interrupt); err != nil {
		return false, s.clientError(err)
	}

	db, ok := s.backend.Catalog().DatabaseByOID(s.database)
	if ok {
		for seq := range db.Sequences {
			if u, _ := db.Unpositioned(seq.OID); u.Loader == loader {
				return false, nil
			}
		}
	}

	return true, nil
}

// SettleLoad implements query.Session.
func (e evaluator) SettleLoad(seq engine.OID, loader engine.Loader) error {
	s := e.s
	if intact, err := e.LoadIsIntact(loader); intact || err != nil {
		return err
	}

	partial.Interrupt(s.backend, s.database, loader)
	if db, ok := s.backend.Catalog().DatabaseByOID(s.database); ok {
		if u, _ := db.Unpositioned(seq); u == (engine.Unpositioned{Loader: loader}) {
			return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
				"could not check whether the load of a dump has set the position of the sequence").
				WithHint("Try again when this node can reach the cluster leader.")
		}
	}

	return nil
}
