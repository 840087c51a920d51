package engine

import (
	"slices"

	"seqd/engine/bigslice"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// The state machine is the last check for uniqueness. Sessions, locks and the allocator should never produce a command
// that fails here, so each check turns a bug in one of them into an error.
//
// A position that was computed from an earlier one has a field Seen, which holds the Serial of that one. It is 0 if the
// client has asked for the position, as with setval and RESTART.
//
// Invariant: Store.Apply checks only fields of ChecksFormat. An older entry must have the same result on every release.

// outdated reports whether storing a position would move a sequence back on the strength of an outdated read. Values
// may have been reserved and returned since then.
func outdated(seq *Sequence, now Position, to sequence.State, seen uint64) bool {
	return seen != 0 && seen != now.Serial && sequence.MovesBackward(to, now.State, seq.Params.Increment)
}

// Current reports whether the item still describes its sequence. Store.Apply ignores any other item.
func (s *Store) Current(item ReleaseItem) bool {
	seq, pos, ok := s.at(item.ID, item.Epoch)
	return ok && seq.Params.InBounds(item.State.LastValue) && !outdated(seq, pos, item.State, item.Seen)
}

// Check returns an error if a SetVal or a Commit could make a sequence or a key repeat values, although no client has
// asked for that. It ignores other commands, and writes that Store.Apply would reject anyway.
func (s *Store) Check(c Command) *sqlstate.Error {
	switch c := c.(type) {
	case *SetVal:
		pos, _ := s.Position(c.ID)
		if seq, ok := s.sequence(c.ID); ok && outdated(seq, pos, c.State, c.Seen) {
			return errUnsafe("The sequence was used after its position had been read.")
		}

	case *Commit:
		db, ok := s.catalog.DatabaseByOID(c.Database)
		if !ok {
			return nil
		}

		for _, w := range c.Writes {
			put, ok := w.(*PutSequence)
			if !ok {
				continue
			}

			if old, ok := db.SequenceByOID(put.Sequence.OID); ok && old.Version == put.Expect {
				if why := s.unsafeChange(c, db, old, put); why != "" {
					return errUnsafe("Sequence \"%s\" %s.", old.Name, why)
				}
				if err := s.checkOffsetKept(c, old, &put.Sequence); err != nil {
					return err
				}
			}
		}

		if c.KeepKeys {
			return s.checkKeysKept(c, db)
		}
	}

	return nil
}

// unsafeChange says why a write of an existing sequence is unsafe, or returns "".
func (s *Store) unsafeChange(c *Commit, db *Database, old *Sequence, put *PutSequence) string {
	next, changed := &put.Sequence, needsEpoch(old, &put.Sequence)
	if !changed && put.Seen == 0 {
		return ""
	}

	pos, _ := s.Position(SequenceID{c.Database, old.OID})
	was, is := old.Permutation(), next.Permutation()
	newRange := old.Values() == ShuffledValues && (was.Min != is.Min || was.Max != is.Max)
	reversed := (old.Params.Increment > 0) != (next.Params.Increment > 0) // The client has asked to go back.
	switch {
	case put.Move == MoveSeen && put.Position == nil:
		return "would keep its reserved and cached values with another definition"
	case put.Move == MoveTo && !reversed && outdated(old, pos, *put.Position, put.Seen):
		return "was used after its position had been read"
	case newRange && (next.Values() != ShuffledValues || is.Min <= was.Max):
		return "would use the range of its shuffled values again"
	case was != is && !newRange && put.Move != MoveTo:
		if at := s.exact(c, old.OID); at.IsCalled && !db.SecretReplaceable(old, at) {
			return "would get another secret or become shuffled after it was used"
		}
	}

	return ""
}

// checkOffsetKept returns an error if a commit changes a sequence's parameters without converting its key offset, as
// earlier releases do. A retry would fail again.
func (s *Store) checkOffsetKept(c *Commit, old, next *Sequence) *sqlstate.Error {
	set, _ := s.set(SequenceID{c.Database, old.OID})
	dropsExtension := func(w Write) bool {
		k, o, _ := write(w)
		return k == keysExtensionKey && o == nil
	}
	if set.Offset() == 0 || c.ClearKeys || keepsOffset(c.Keys, old, next, set.Offset()) || slices.ContainsFunc(c.Writes, dropsExtension) {
		return nil
	}

	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "new keys of sequence \"%s\" would start within the key offset", old.Name).
		WithHint("Change START and INCREMENT with one statement, on an upgraded node. If no key is lost, you can instead call seqd.remove_key_offset.")
}

// checkKeysKept returns an error if a commit that drops KeysExtension would discard anything that prevents duplicates.
func (s *Store) checkKeysKept(c *Commit, db *Database) (err *sqlstate.Error) {
	after := map[OID]*Sequence{} // nil if the sequence is dropped
	kept := map[OID]DumpedKeys{}
	for _, w := range c.Writes {
		switch k, o, _ := write(w); {
		case IsKeptKeysMarker(o):
			marker := o.(*Comment)
			kept[marker.OID], _ = ParseDumpedKeys(marker.Text)
		case k.Class == ClassRelation:
			after[k.OID], _ = o.(*Sequence)
		}
	}

	check := func(oid OID, seq *Sequence) bool {
		if next, written := after[oid]; written {
			seq = next
		}
		if set, _ := s.set(SequenceID{db.OID, oid}); seq != nil {
			err = CheckKeysKept(seq, seq.Name, SummaryOf(set), kept[oid])
		}
		return err == nil
	}

	if keys, _ := denseGet(s.keys, db.OID); keys.suspendedBelow != 0 {
		denseAll(db.sequences, check)
	} else {
		denseAll(keys.sets, func(oid OID, _ *ownedSet) bool {
			seq, _ := db.SequenceByOID(oid)
			return check(oid, seq)
		})
	}

	return err
}

func errUnsafe(format string, args ...any) *sqlstate.Error {
	return errConcurrentUpdate().WithDetail(format, args...).WithHint("Retry the transaction.")
}

// WithChecks returns the command in the form in which Store.Apply checks it. It does not modify c.
func WithChecks(c Command) Command {
	if commit, ok := c.(*Commit); ok && len(commit.Writes) > 0 {
		checked := *commit
		checked.Checked = true
		return &checked
	}
	return c
}

// WithoutChecks returns the command without the fields of ChecksFormat. It keeps only the release items for which
// current returns true. It does not modify c.
func WithoutChecks(c Command, current func(ReleaseItem) bool) Command {
	items := func(list []ReleaseItem) (kept []ReleaseItem) {
		for _, item := range list {
			if current(item) {
				kept = append(kept, ReleaseItem{ID: item.ID, Epoch: item.Epoch, State: item.State})
			}
		}
		return kept
	}

	switch c := c.(type) {
	case *Release:
		return &Release{Items: items(c.Items)}

	case *SetVal:
		return &SetVal{ID: c.ID, State: c.State}

	case *CreateDatabase:
		next := *c
		next.Exact = items(c.Exact)
		return &next

	case *Commit:
		next := *c
		next.Exact, next.KeepKeys, next.Checked, next.Writes = items(c.Exact), false, false, bigslice.Clone(c.Writes)
		next.TransactionID = 0

		for i, w := range c.Writes {
			if put, ok := w.(*PutSequence); ok && put.Seen != 0 {
				plain := *put
				plain.Seen, next.Writes[i] = 0, &plain
			}
		}

		return &next
	}

	return c
}
