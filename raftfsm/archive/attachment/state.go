// Package attachment is the replicated part of package archive: whether the cluster has an archive, which leaders have
// written to it, and how far each sequence is ahead of it. It runs under Apply, so it is pure.
package attachment

import (
	"cmp"
	"maps"
	"slices"

	"seqd/engine"
)

// Phase is a cluster's relation to its archive. The numbers are stored.
type Phase uint8

// These are the phases.
const (
	None      Phase = iota
	Attaching       // The leader copies the state, and nothing waits for it.
	Attached
	Detached
	Fenced     // The archive has entries that this attached cluster lacks. No phase follows.
	Superseded // The archive has entries that this detached cluster lacks. Only the operator can overrule that.
)

// Mark identifies the entries of one leadership. A Raft term cannot do that, because a copy of a data directory uses
// the same terms as its original.
type Mark struct {
	ID   string // 128 random bits.
	Term uint64
	End  uint64 // Index of the last entry of that term.
}

// State is the replicated state of the archive. All indexes are those of the Raft log.
type State struct {
	Phase  Phase
	ID     string // The first mark, which identifies the archive.
	Target string // The URL with which a leader last wrote. It does not identify the archive.
	Origin Origin // The copy to which a leader last wrote.
	Margin uint64
	// Current and Earlier are the history. No mark is ever dropped, or a reverted store would fence a healthy cluster.
	Current Mark
	Earlier []Mark

	Since    uint64 // Index at which the cluster became Attached. No earlier state can be restored.
	Restored uint64 // Index at which this cluster replaced another, or 0.
	Replaced string // ID of that cluster; empty if release 0.6.0 has restored it.
	Doubted  bool   // That restore began with a hold.
	Archived uint64 // Highest index that a leader has reported as archived.
	// Changed is the index of the last change, and CatalogChanged that of the last one that wrote the catalog.
	Changed        uint64
	CatalogChanged uint64

	Heartbeat Heartbeat // The latest heartbeat.
	Clock     Clock
	Debts     map[engine.SequenceID]Debts
	// Redefinitions is maintained from engine.ChecksFormat on. Commands that are applied in the background are added
	// late, so its archived entries can differ between nodes, and only the result of Unarchived may be stored.
	Redefinitions engine.Redefinitions
}

// Kind is the type of a Note. The numbers are stored.
type Kind uint8

// These are the kinds of notes.
const (
	NoteBegin Kind = iota + 1 // Starts a new archive. It has Mark, Target and Margin.
	NoteMark
	NoteAttach
	NoteHeartbeat // It has Heartbeat, and may have Target and Origin.
	NoteDetach
	NoteFence
	NoteSupersede
	NoteOverrule // Returns from Superseded to Detached.
)

// Note is a log entry that changes the State.
type Note struct {
	Kind      Kind
	Mark      string
	Target    string
	Origin    Origin
	Margin    uint64
	Heartbeat Heartbeat
}

// Heartbeat is the leader's periodic report.
type Heartbeat struct {
	Time        int64 // The quorum's wall clock, in milliseconds since 1970.
	Age         int64 // Milliseconds since the last successful append began.
	Unavailable bool
	Voters      []Voter // Empty for a single voter.
}

// Written returns when the last successful append began, in milliseconds since 1970, or 0 for the zero Heartbeat.
func (h Heartbeat) Written() int64 { return h.Time - h.Age }

// Voter records that a voter's disk has stored the log up to a committed entry.
type Voter struct {
	Node   string
	Stored uint64
}

// Stored returns the index that a voter has stored, or 0 if that is unknown.
func (h Heartbeat) Stored(node string) uint64 {
	for _, v := range h.Voters {
		if v.Node == node {
			return v.Stored
		}
	}
	return 0
}

// Attached reports whether the archive, and not a data directory, has the last word on the cluster's state. That
// includes the phase Fenced.
func (s State) Attached() bool { return s.Phase == Attached || s.Phase == Fenced }

// Detached reports whether the cluster has left its archive, and has not begun another.
func (s State) Detached() bool { return s.Phase == Detached || s.Phase == Superseded }

// Copying reports whether the leader should write to the archive.
func (s State) Copying() bool { return s.Phase == Attaching || s.Phase == Attached }

// Contains reports whether the cluster has all entries up to index that the leader with the given mark had.
func (s State) Contains(mark string, index uint64) bool {
	covers := func(m Mark) bool { return m.ID == mark && index <= m.End }
	return covers(s.Current) || slices.ContainsFunc(s.Earlier, covers)
}

// Fork returns a copy that later entries do not affect.
func (s State) Fork() State {
	s.Debts = maps.Clone(s.Debts)
	s.Earlier = slices.Clip(s.Earlier)
	return s
}

// Logged records an entry of any kind, even a rejected one. The parameter "archived" is the index that the entry
// reports as archived. An entry in the term of the current mark extends that mark.
func (s *State) Logged(index, term, archived uint64) {
	if s.Phase == None {
		return
	}

	s.Archived = max(s.Archived, archived)
	s.Redefinitions = s.Unarchived()
	if term == s.Current.Term {
		s.Current.End = index
	}
}

// Apply executes a note. A note that another has overtaken, such as a heartbeat after a detach, has no effect.
func (s *State) Apply(index, term uint64, n *Note) {
	mark := Mark{ID: n.Mark, Term: term, End: index}
	switch {
	case n.Kind == NoteSupersede && s.Phase == Detached:
		s.Phase = Superseded
	case n.Kind == NoteOverrule && s.Phase == Superseded:
		s.Phase = Detached
	case n.Kind == NoteBegin && !s.Attached() && s.Phase != Superseded:
		*s = State{
			Phase:    Attaching,
			ID:       n.Mark,
			Target:   n.Target,
			Margin:   n.Margin,
			Current:  mark,
			Restored: s.Restored,
		}
	case !s.Copying(): // The remaining notes apply only in the phases Attaching and Attached.
	case n.Kind == NoteMark:
		s.Earlier = append(s.Earlier, s.Current)
		s.Current = mark
	case n.Kind == NoteAttach && s.Phase == Attaching:
		s.Phase = Attached
		s.Since = index
		s.Changed = index
		s.CatalogChanged = index
	case n.Kind == NoteHeartbeat:
		s.Heartbeat = n.Heartbeat
		s.Target = cmp.Or(n.Target, s.Target)
		s.Origin = cmp.Or(n.Origin, s.Origin)
		s.Clock.tick(index, s.Archived, n.Heartbeat.Time)
		maps.DeleteFunc(s.Debts, func(_ engine.SequenceID, d Debts) bool { return d.after(s.Archived) == Debts{} })
	case n.Kind == NoteDetach:
		s.Phase = Detached
		s.Debts = nil
	case n.Kind == NoteFence:
		s.Phase = Fenced
	}
}

// IsChange reports whether a command must be archived before a client learns of it.
func IsChange(c engine.Command) bool {
	switch c := c.(type) {
	case nil, *engine.Reserve, *engine.Release, *engine.Tick, *engine.Recheck:
		return false
	case *engine.Commit:
		return !onlyAudits(c)
	}

	return true
}

// onlyAudits reports whether a commit only stores allocation records. No client waits for such a commit, and the
// records would be lost if the commit had to wait during an outage.
func onlyAudits(c *engine.Commit) bool {
	for _, w := range c.Writes {
		k := engine.KeyOf(w)
		if !k.Bookkeeping() {
			return false
		}
		if engine.Class(k.Second) == engine.ClassWorkerID || k == engine.AuditLabel(k.OID).Key() {
			return false
		}
	}

	onlyWrites := len(c.Rows) == 0 && len(c.Keys) == 0 && len(c.Notifications) == 0
	return len(c.Writes) > 0 && onlyWrites
}

// writesCatalog reports whether a write changes more than bookkeeping.
func writesCatalog(w engine.Write) bool { return !engine.KeyOf(w).Bookkeeping() }

// Executed records the debts of a reservation, or the index of a change. It must be called in log order, and has an
// effect only in the phase Attached. Only a reservation, which is never applied in the background, needs its result.
// The parameter "chunked" is true if c is only the last part of a commit.
func (s *State) Executed(index uint64, c engine.Command, chunked bool, r engine.Result) {
	if s.Phase != Attached {
		return
	}
	if chunked || IsChange(c) {
		s.Changed = index
	}

	switch c := c.(type) {
	case *engine.Reserve:
		for i := range r.Effects {
			if e := &r.Effects[i]; e.Kind == engine.EffectReserved {
				s.owe(index, e)
			}
		}
	case *engine.Commit:
		if chunked || slices.ContainsFunc(c.Writes, writesCatalog) {
			s.CatalogChanged = index
		}
	case *engine.CreateDatabase, *engine.DropDatabase:
		s.CatalogChanged = index
	}
}

// Redefined records which objects the DDL of a command has redefined. It has no effect unless the cluster is attached.
func (s *State) Redefined(index uint64, subjects []engine.Subject) {
	if s.Attached() && len(subjects) > 0 {
		redefinition := engine.Redefinition{Index: index, Subjects: subjects}
		s.Redefinitions.List = append(slices.Clip(s.Redefinitions.List), redefinition)
	}
}

// Unarchived returns the redefinitions that the log does not report as archived.
func (s *State) Unarchived() engine.Redefinitions {
	if !s.Attached() {
		return engine.Redefinitions{}
	}
	return s.Redefinitions.After(max(s.Archived, s.Since))
}
