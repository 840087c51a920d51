package query

import (
	"regexp"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/syscat"
	"seqd/protocol/sqlstate"
)

// DumpProgress records what a session that writes a dump has read.
type DumpProgress struct {
	Statement string // The text of the running statement.

	comments, labels bool
	schema           bool // The session has read pg_default_acl, as pg_dump does with any options.
	selective        bool // pg_dump has an option that includes or excludes schemas, tables or extensions.
}

// patternQuery matches the queries with which pg_dump expands the patterns of options such as -n, -T and -e.
var patternQuery = regexp.MustCompile(`^SELECT (c\.)?oid\s+FROM pg_catalog\.pg_(namespace n|class c|extension e)\s`)

// noteSelection is called when the running statement reads a catalog. p may be nil.
func (p *DumpProgress) noteSelection() {
	if p != nil && !p.schema && patternQuery.MatchString(p.Statement) {
		p.selective = true
	}
}

// scanForDump scans pg_description or pg_seclabel for a dump, and returns nil for any other scan. The dump announces
// the keys of each sequence, so that the server that loads it can tell whether they are missing. The announcement is
// part of the sequence's comment. pg_dump reads the comments before the labels, so if it has not read them, it will not
// write them, and the announcement becomes a label.
func (r catalogRelation) scanForDump(s Session) (Scan, error) {
	name, progress := r.t.Relation().Name, s.DumpProgress()
	if progress == nil {
		return nil, nil
	}
	progress.schema = progress.schema || name == "pg_default_acl"
	progress.noteSelection()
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

// checkDumpable keeps pg_dump from reading the position of a sequence if the copy could repeat values, and nothing in
// the dump would show that. The result is an error because pg_dump does not print warnings. It reads all comments and
// labels before the first position, in the same session.
func checkDumpable(s Session, oid engine.OID, position int64, called bool) error {
	dump := s.DumpProgress()
	if dump == nil || !dump.schema {
		return nil
	}
	seq, ok := s.Database().SequenceByOID(oid)
	switch {
	case !ok:
	case s.Database().Suspension(seq) == engine.DefinitionDiffers, s.Catalog().Holds(s.Database(), oid):
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot dump suspended sequence \"%s\"", seq.Name).
			WithDetail("%s", s.Catalog().Suspension(s.Database(), seq).Reason()).WithHint("Follow the hint in seqd.suspended_sequences, or exclude the sequence.")
	case dump.labels:
	case seq.Values() == engine.ShuffledValues && (called || position != seq.Params.Start):
		return errDumpWithoutLabel(seq)
	case dump.selective && !dump.comments:
		if keys, err := new(keyext.Reader).DumpedKeys(s, seq); err != nil || keys == (engine.DumpedKeys{}) {
			return err
		}
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot dump sequence \"%s\" without comments and security labels", seq.Name).
			WithDetail("The sequence has keys, which a dump of selected objects may omit. Only a comment or a label can show that they are missing.").
			WithHint("Omit --no-comments or --no-security-labels, or dump the whole database.")
	}
	return nil
}

func errDumpWithoutLabel(seq *engine.Sequence) error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot dump shuffled sequence \"%s\" without its security label", seq.Name).
		WithDetail("The copy would count through values that are already in use.").
		WithHint("Omit --no-security-labels. To move the sequence to PostgreSQL, first give it a new range above its MAXVALUE, with MINVALUE, MAXVALUE, START and RESTART.")
}

// warnOfIncompleteDump warns pg_dump and pg_dumpall about privileges that they omit, because they treat seqd as
// PostgreSQL 15. It is called when a system catalog is scanned. pg_dumpall scans pg_auth_members once, and pg_dump
// scans pg_default_acl once. pg_dumpall always prints the warnings, but pg_dump prints them only in verbose mode.
func warnOfIncompleteDump(s Session, catalog string) {
	if catalog != "pg_auth_members" && catalog != "pg_default_acl" {
		return
	}
	switch program, _ := s.Setting("application_name"); {
	case program == "pg_dumpall" && catalog == "pg_auth_members":
		s.Catalog().Memberships(func(m *engine.Membership) bool {
			warnOfMembership(s, m)
			return true
		})
	case program == "pg_dump" && catalog == "pg_default_acl" && grantsMaintain(s.Database()):
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "the dump omits grants of the MAINTAIN privilege").
			WithHint("Grant the privilege again after you restore the dump, or use seqd backup."))
	}
}

// warnOfMembership sends a warning if a GRANT without INHERIT and SET options would have another effect than m.
func warnOfMembership(s Session, m *engine.Membership) {
	role, ok := s.Catalog().RoleByOID(m.Role)
	member, exists := s.Catalog().RoleByOID(m.Member)
	if !ok || !exists || !m.NoSet && m.Inherits(member) == member.Inherit {
		return
	}
	s.Notice(sqlstate.Warningf(sqlstate.Warning, "the dump omits the INHERIT and SET options for the membership of role \"%s\" in role \"%s\"", member.Name, role.Name).
		WithHint("After you restore the dump, grant the role again WITH INHERIT %t, SET %t.", m.Inherits(member), !m.NoSet))
}

// grantsMaintain reports whether a table's privileges or the default privileges of a database include MAINTAIN.
func grantsMaintain(d *engine.Database) bool {
	for o := range d.Objects {
		var list acl.ACL
		switch o := o.(type) {
		case *engine.Table:
			list = o.ACL
		case *engine.DefaultACL:
			list = o.ACL
		}
		if slices.ContainsFunc(list, func(i acl.Item) bool { return i.Held&acl.Maintain != 0 }) {
			return true
		}
	}
	return false
}
