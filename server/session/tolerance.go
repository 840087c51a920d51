package session

import (
	"regexp"
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/pgtypes"
)

// This file handles the statements that PostgreSQL 15 rejects, although seqd could run them. seqd rejects them too. It
// only warns if one of the versions from 16 to 18 accepts the statement.

// tolerance holds what a transaction has done that PostgreSQL restricts.
type tolerance struct {
	newEnums []engine.OID // Enums that were created outside any subtransaction.
	// newLabels holds the enum labels that must not be used before the commit. The value is true if PostgreSQL 17
	// exempts the label.
	newLabels map[engine.OID]bool
	warned    []warningKind // The transaction gets one warning of each kind, however many rows it writes.
}

type warningKind struct {
	code   sqlstate.Code
	detail string
}

// versionDependent matches the errors of index expressions that a later version may not raise. PostgreSQL 16 reads
// hexadecimal OIDs, 17 has infinite intervals, and 18 casts a JSON null to NULL.
var versionDependent = regexp.MustCompile(`^(invalid input syntax for type oid: "\s*[-+]?0[xX]|` +
	`interval out of range|cannot subtract infinite timestamps|cannot cast jsonb null )`)

// Tolerate implements query.Session. With seqd.skip_unsupported, an index never rejects the rows of a dump. They may
// have been stored by a release that accepted them, or a column may lack the type that it has in PostgreSQL.
func (e evaluator) Tolerate(err *sqlstate.Error) error {
	if versionDependent.MatchString(err.Message) {
		e.warnInstead(err, "PostgreSQL 15 rejects this statement. Later versions may accept it.")
		return nil
	}
	if err := e.s.unlessSkipping(err); err != nil {
		return err
	}

	e.warnInstead(err, "PostgreSQL rejects this statement.")
	return nil
}

// warnInstead sends an error as a warning, unless the transaction has had one of that kind.
func (e evaluator) warnInstead(err *sqlstate.Error, detail string) {
	t := &e.s.tx.tolerated
	kind := warningKind{err.Code, detail}
	if !slices.Contains(t.warned, kind) {
		t.warned = append(t.warned, kind)
		e.s.notice(sqlstate.Warningf(err.Code, "%s", err.Message).WithDetail("%s", detail).WithHint("%s", err.Hint))
	}
}

// EnumCreated implements ddl.Session.
func (x ddlSession) EnumCreated(enum engine.OID) {
	if tx := x.s.tx; len(tx.savepoints) == 0 {
		tx.tolerated.newEnums = append(tx.tolerated.newEnums, enum)
	}
}

// LabelAdded implements ddl.Session. From version 17 on, PostgreSQL exempts the labels of a type that the same
// transaction has created, unless either statement ran in a subtransaction.
func (x ddlSession) LabelAdded(enum, label engine.OID) {
	s := x.s

	// A server that reports such a version also exempts subtransactions, because programs may rely on that.
	reported, _ := s.settings.Get(settings.VersionParameter)
	if version, _ := strconv.Atoi(reported); version >= 17 && !s.typeIsCommitted(enum) {
		return
	}

	t := &s.tx.tolerated
	if t.newLabels == nil {
		t.newLabels = map[engine.OID]bool{}
	}
	t.newLabels[label] = len(s.tx.savepoints) == 0 && slices.Contains(t.newEnums, enum)
}

func (s *state) typeIsCommitted(oid engine.OID) bool {
	db, ok := s.backend.Catalog().DatabaseByOID(s.database)
	if ok {
		_, ok = db.TypeByOID(oid)
	}
	return ok
}

// UseLabel implements namespace.Session.
func (e evaluator) UseLabel(enum *engine.Type, label *engine.Label) error {
	if e.s.tx == nil {
		return nil
	}

	exempt, isNew := e.s.tx.tolerated.newLabels[label.OID]
	if !isNew {
		return nil
	}

	name := pgtypes.Format(pgtypes.OID(enum.OID))
	err := sqlstate.Errorf(sqlstate.UnsafeNewEnumValueUsage, "unsafe use of new value \"%s\" of enum type %s",
		label.Name, name).
		WithHint("New enum values must be committed before they can be used.")
	if exempt {
		e.warnInstead(err, "PostgreSQL 15 and 16 reject this statement. Later versions accept it.")
		return nil
	}

	return err
}
