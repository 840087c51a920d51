package query

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/syscat"
)

// DumpProgress records what the transaction of pg_dump has read.
type DumpProgress struct {
	Statement string // The text of the running statement.

	comments  bool   // It has read pg_description.
	labels    bool   // It has read pg_seclabel.
	schema    bool   // It has read pg_default_acl, as pg_dump does with any options.
	keys      bool   // It has asked for the columns of sequence_keys, as pg_dump does only if it dumps the rows.
	searched  string // The last statement that noteColumns has searched.
	positions dumpedPositions
}

// noteLookup updates the DumpProgress, if the client is pg_dump, when the running statement reads a system catalog
// through an index. Most lookups are by OID and in a loop. Unless such a lookup reads a catalog that shows what the
// dump includes, noteLookup therefore returns without checking whether the client is pg_dump.
func noteLookup(s Session, catalog string, byName bool) {
	if catalog == "pg_attribute" {
		s.DumpProgress().noteColumns(s.Database())
	} else if byName || namesDumpedSequences(catalog) {
		if p := s.DumpProgress(); p != nil {
			p.positions.note(s.Database(), catalog, p.Statement)
		}
	}
}

// noteColumns is called when the running statement reads pg_attribute. pg_dump lists the OIDs of all its tables in one
// such statement, so noteColumns sets p.keys if the text contains the OID of sequence_keys. p may be nil.
func (p *DumpProgress) noteColumns(db *engine.Database) {
	if p == nil || p.keys || p.searched == p.Statement {
		return
	}

	p.searched = p.Statement
	if x, ok := db.Extension(keyext.Name); ok {
		numbers := strings.FieldsFunc(p.Statement, func(r rune) bool { return !unicode.IsDigit(r) })
		keysTable := keyext.Tables(db, x)[0]
		p.keys = slices.Contains(numbers, fmt.Sprint(uint32(keysTable.OID)))
	}
}

// scanForDump records in the DumpProgress that pg_dump scans a catalog, and checks the privileges that the dump would
// omit. It returns a scan only for pg_database, pg_description and pg_seclabel. For any other catalog or client it
// returns nil, and the caller scans as usual.
//
// The comments or labels announce the keys of each sequence: they include its engine.DumpedKeys, so that the server
// that loads the dump can detect missing keys. The announcement is part of the sequence's comment. pg_dump reads the
// comments before the labels. If it reads the labels without having read the comments, the dump will have no comments,
// so the announcement becomes a label.
func (r catalogRelation) scanForDump(s Session) (Scan, error) {
	name := r.t.Relation().Name
	progress := s.DumpProgress()
	if progress == nil {
		return nil, nil
	}

	progress.positions.note(s.Database(), name, progress.Statement)
	switch name {
	case "pg_attribute":
		progress.noteColumns(s.Database())
	case "pg_auth_members": // Only pg_dumpall reads it.
		return nil, checkDumpedMemberships(s.Catalog())
	case "pg_database":
		return rowsScan(syscat.ScanDatabasesForDump(s)), nil
	case "pg_default_acl":
		progress.schema = true
		warnOfMaintain(s)
	}

	if name != "pg_description" && name != "pg_seclabel" {
		return nil, nil
	}

	announced := map[engine.OID]engine.DumpedKeys{}
	if name == "pg_description" || !progress.comments {
		var reader keyext.Reader
		for seq := range s.Database().Sequences {
			keys, err := reader.DumpedKeys(s, seq)
			if err != nil {
				return nil, err
			}
			if keys != (engine.DumpedKeys{}) {
				announced[seq.OID] = keys
			}
		}
	}

	if name == "pg_description" {
		progress.comments = true
		return rowsScan(r.t.ScanCommentsForDump(s, announced)), nil
	}

	progress.labels = true
	return rowsScan(syscat.ScanLabelsForDump(s, announced)), nil
}

// guardDumpedPosition keeps pg_dump from reading a position with which the copy could repeat values, if nothing in the
// dump would show that. A warning would not be enough, because pg_dump does not print warnings. For a sequence that is
// suspended with DefinitionDiffers or PositionNotLoaded, it sets *position and *called to the exhausted position. In
// the other cases it returns an error. It also records that the dump has read the position.
//
// pg_dump reads all columns, comments and labels before the first position, in one transaction, so the DumpProgress
// already shows which of them the dump omits.
func guardDumpedPosition(s Session, oid engine.OID, position *int64, called *bool) error {
	dump := s.DumpProgress()
	if dump == nil || !dump.schema {
		return nil
	}

	dump.positions.read = append(dump.positions.read, oid)
	seq, ok := s.Database().SequenceByOID(oid)
	if !ok {
		return nil
	}

	missing := s.Catalog().Missing(s.Database(), seq, nil)
	if u, _ := s.Database().Unpositioned(oid); u.Loader != (engine.Loader{}) && missing.Position == "" && !*called {
		intact, err := s.LoadIsIntact(u.Loader)
		if err != nil {
			return err
		}
		if !intact {
			missing.Position = engine.PositionNotLoaded
		}
	}
	if missing.Position == engine.Held {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"cannot dump suspended sequence \"%s\"", seq.Name).
			WithDetail("%s", missing.Position.Reason()).
			WithHint("Follow the hint in seqd.suspended_sequences, or exclude the sequence.")
	}

	if missing.Secret == engine.DefinitionDiffers || missing.Position == engine.PositionNotLoaded {
		// An error would let any owner block the database's dumps.
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "suspended sequence \"%s\" is dumped as exhausted", seq.Name).
			WithDetail("%s", missing.OfAllCalls().Reason()))

		*position = seq.Params.Max
		if seq.Params.Increment < 0 {
			*position = seq.Params.Min
		}
		*called = true
	} else if !dump.labels && seq.Values() == engine.ShuffledValues && (*called || *position != seq.Params.Start) {
		return errDumpWithoutLabel(seq)
	}

	if dump.labels || dump.comments || dump.keys { // The dump announces the keys, or contains them.
		return nil
	}

	var reader keyext.Reader
	keys, err := reader.DumpedKeys(s, seq)
	if err != nil {
		return err
	}
	if keys == (engine.DumpedKeys{}) {
		return nil
	}

	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot dump sequence \"%s\" without comments and security labels", seq.Name).
		WithDetail("The sequence has keys, which the dump omits. " +
			"Only a comment or a label can show that they are missing.").
		WithHint("Omit --no-comments or --no-security-labels, or dump the whole database.")
}

func errDumpWithoutLabel(seq *engine.Sequence) error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot dump shuffled sequence \"%s\" without its security label", seq.Name).
		WithDetail("The copy would count through values that are already in use.").
		WithHint("Omit --no-security-labels. To move the sequence to PostgreSQL, " +
			"follow docs/moving.md#moving-back-to-postgresql.")
}
