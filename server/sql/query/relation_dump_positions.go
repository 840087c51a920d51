package query

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"seqd/engine"
)

// dumpedPositions finds the sequences whose positions a dump with data omits, because of --no-unlogged-table-data or
// --exclude-table-data. pg_dump does not send its options, but its queries show them. A sign that is missing, as it may
// be with a later pg_dump, only leaves an omission unnoticed.
type dumpedPositions struct {
	statement    string // The last statement that note has examined.
	whole        bool   // No option selects or excludes objects.
	data         bool   // The dump is not schema-only.
	listed, read []engine.OID
}

const (
	// rolesQuery is the first query of pg_dump's transaction, unless it has looked up the patterns of
	// options such as -t.
	rolesQuery = "SELECT oid, rolname FROM pg_catalog.pg_roles"
	// refreshQuery orders the materialized views, which pg_dump does if and only if it dumps data.
	refreshQuery = "WITH RECURSIVE w AS ( SELECT d1.objid, d2.refobjid"
)

// note is called when a statement of the dump reads a system catalog.
func (p *dumpedPositions) note(db *engine.Database, catalog, statement string) {
	first := p.statement == ""
	switch {
	case first && strings.HasPrefix(statement, rolesQuery):
		p.whole = true
		for seq := range db.Sequences {
			if seq.Schema != engine.InformationSchema { // pg_dump skips that schema.
				p.listed = append(p.listed, seq.OID)
			}
		}
	case strings.HasPrefix(statement, refreshQuery):
		p.data = true
	case first:
	case p.whole || !namesDumpedSequences(catalog) || statement == p.statement:
		return
	default:
		for number := range strings.FieldsFuncSeq(statement, func(r rune) bool { return !unicode.IsDigit(r) }) {
			if oid, err := strconv.ParseUint(number, 10, 32); err == nil {
				p.listed = append(p.listed, engine.OID(oid))
			}
		}
	}

	p.statement = statement
}

// namesDumpedSequences reports whether pg_dump's queries of a catalog contain the OIDs of the sequences that it has
// selected. pg_dump 15 asks for the definition of each one, and pg_dump 18 for the constraints of all its relations.
func namesDumpedSequences(catalog string) bool {
	return catalog == "pg_sequence" || catalog == "pg_constraint"
}

// OmittedPositions returns the sequences of db that the dump has selected, but whose positions it has not read although
// it has data. Call it when the dump has read all positions. It returns each sequence only once.
func (p *DumpProgress) OmittedPositions(db *engine.Database) (omitted []*engine.Sequence) {
	was := p.positions
	p.positions = dumpedPositions{}
	if !was.data && len(was.read) == 0 { // --binary-upgrade and --sequence-data add positions to a schema-only dump.
		return nil
	}

	slices.Sort(was.listed)
	slices.Sort(was.read)

	for _, oid := range slices.Compact(was.listed) {
		if _, read := slices.BinarySearch(was.read, oid); !read {
			if seq, ok := db.SequenceByOID(oid); ok {
				omitted = append(omitted, seq)
			}
		}
	}

	return omitted
}

// Bytes returns the memory that p holds. p may be nil.
func (p *DumpProgress) Bytes() int64 {
	if p == nil {
		return 0
	}
	const oidSize = 4
	return int64(oidSize * (cap(p.positions.listed) + cap(p.positions.read)))
}
