package raftfsm

import (
	"math"

	"seqd/engine"
	"seqd/raftfsm/archive/attachment"
)

// OnArchiveNote sets a function that is called after each note about the archive, and after each snapshot. It must not
// block. OnArchiveNote must be called before Raft is started.
func (f *FSM) OnArchiveNote(noted func()) { f.noted = noted }

// Archive returns the replicated state of the archive, without its debts.
func (f *FSM) Archive() attachment.State {
	f.mu.RLock()
	defer f.mu.RUnlock()
	s := f.state.Archive
	s.Debts = nil
	return s
}

// Archived returns the highest index that the log reports as archived, or math.MaxUint64 unless the cluster is
// attached. It takes no lock.
func (f *FSM) Archived() uint64 { return f.archived.Load() }

func (f *FSM) publishArchived() {
	archived := uint64(math.MaxUint64)
	if f.state.Archive.Attached() {
		archived = f.state.Archive.Archived
	}
	if archived != f.archived.Load() {
		f.archived.Store(archived)
	}

	r := f.state.Archive.Unarchived()
	old := f.redefinitions.Load()
	if f.state.KnownFormat() < engine.ChecksFormat {
		r.Unlisted = math.MaxUint64
	}
	if old == nil || r.Unlisted != old.Unlisted || len(r.List) != len(old.List) ||
		(len(r.List) > 0 && r.List[0].Index != old.List[0].Index) {
		f.redefinitions.Store(new(r))
	}
}

// Redefinitions returns the DDL that may not be archived. It covers the last result of Catalog, and takes no lock.
func (f *FSM) Redefinitions() engine.Redefinitions { return *f.redefinitions.Load() }

// listsRedefinitions reports whether the next command's DDL belongs in attachment.State.Redefinitions. The caller must
// hold f.mu.
func (f *FSM) listsRedefinitions() bool {
	return f.state.Archive.Attached() && f.state.Format >= engine.ChecksFormat
}

// raiseFormat sets the cluster's format, unless it is higher. The caller must hold f.mu.
func (f *FSM) raiseFormat(format uint64) {
	listed := f.listsRedefinitions()
	f.state.Format = max(f.state.Format, format)
	if a := &f.state.Archive; f.listsRedefinitions() && !listed {
		a.Redefinitions.Unlisted = a.CatalogChanged
	}
}

// Cover returns the cover of a sequence, if the log is archived at least up to the given index. The second result is
// false unless the cluster is attached.
func (f *FSM) Cover(id engine.SequenceID, archived uint64) (attachment.Cover, bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	s := &f.state.Archive
	if !s.Attached() {
		return attachment.Cover{}, false
	}

	if db, ok := f.store.Catalog().DatabaseByOID(id.Database); ok && s.Phase != attachment.Fenced {
		if seq, ok := db.SequenceByOID(id.Sequence); ok {
			pos, _ := f.store.Position(id)
			defined := f.Redefinitions().Defined(db, engine.ClassRelation, seq.OID, seq.Version)
			return s.Cover(id, seq, pos, defined, max(archived, s.Archived)), true
		}
	}

	return attachment.Cover{Excess: attachment.Unbounded}, true
}
