package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// createSequence executes CREATE SEQUENCE. It performs its checks in the same order as PostgreSQL's DefineSequence.
// With IF NOT EXISTS, it checks the name first. Otherwise it checks the options first.
func (s *executor) createSequence(c *parser.CreateSequenceStmt) (string, error) {
	const tag = "CREATE SEQUENCE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	if c.IfNotExists {
		schema, _, err := s.CreationSchema(c.Name, c.Persistence)
		if err != nil {
			return "", err
		}
		if _, taken := s.Database().Relation(schema, c.Name.Name); taken {
			s.Notice(skipping(c.Name.Name))
			return tag, nil
		}

		s.SkipOnConflict(skipping(c.Name.Name))
	}

	definition, err := engine.CreateOptions(s.options(c.Options))
	if err != nil {
		return "", err
	}

	schema, persistence, err := s.CreationSchema(c.Name, c.Persistence)
	if err != nil {
		return "", err
	}
	if err := rejectSystemSchema(schema, c.Name.Name); err != nil {
		return "", err
	}
	if existing, taken := s.Database().Relation(schema, c.Name.Name); taken {
		s.noteDumpedRange(existing, definition.Params)
		return "", engine.ErrRelationExists(c.Name.Name)
	}

	if err := s.LockName(schema, c.Name.Name); err != nil {
		if c.IfNotExists && sqlstate.CodeOf(err) == sqlstate.UniqueViolation {
			s.Notice(skipping(c.Name.Name)) // PostgreSQL fails here, despite IF NOT EXISTS.
			return tag, nil
		}
		return "", err
	}

	oid, err := s.NewOID(persistence)
	if err != nil {
		return "", err
	}

	n := engine.NewSequence{
		OID:         oid,
		Schema:      schema,
		Name:        c.Name.Name,
		Owner:       s.CurrentRole().OID,
		Persistence: persistence,
		Definition:  definition,
	}
	if n.ACL, err = s.newACL(n.Owner, schema, acl.Sequence); err != nil {
		return "", err
	}
	if n.OwnedBy, err = s.ownerColumn(ownedByOption(c.Options), n.Owner, n.Schema); err != nil {
		return "", err
	}
	if err := s.addSequence(n); err != nil {
		return "", err
	}
	if err := s.fitRange(oid); err != nil || c.Parameters == nil {
		return tag, err
	}

	seq, _ := s.Database().SequenceByOID(oid)
	seq, pos, err := s.lockExclusive(seq)
	if err != nil {
		return "", err
	}

	return tag, s.setParameters(seq, pos, c.Parameters)
}

// options translates the options of the syntax tree into those of the engine.
func (s *executor) options(list []parser.SeqOption) []engine.Option {
	kinds := map[parser.SeqOptionKind]engine.OptionKind{
		parser.SeqAs:        engine.OptionAs,
		parser.SeqCache:     engine.OptionCache,
		parser.SeqCycle:     engine.OptionCycle,
		parser.SeqIncrement: engine.OptionIncrement,
		parser.SeqMaxValue:  engine.OptionMaxValue,
		parser.SeqMinValue:  engine.OptionMinValue,
		parser.SeqOwnedBy:   engine.OptionOwnedBy,
		parser.SeqName:      engine.OptionSequenceName,
		parser.SeqStart:     engine.OptionStart,
		parser.SeqRestart:   engine.OptionRestart,
		parser.SeqLogged:    engine.OptionLogged,
		parser.SeqUnlogged:  engine.OptionUnlogged,
	}

	options := make([]engine.Option, len(list))
	for i, o := range list {
		options[i] = engine.Option{Kind: kinds[o.Kind], Value: o.Value, Cycle: o.Bool, Position: int(o.Pos)}
		switch o.Kind {
		case parser.SeqAs:
			options[i].Type = func() (sequence.Type, error) { return s.sequenceType(o.Type) }
		case parser.SeqOwnedBy:
			options[i].OwnedBy = o.Name
		}
	}

	return options
}

// sequenceType returns the type that AS names.
func (s *executor) sequenceType(name *parser.TypeName) (sequence.Type, error) {
	oid, _, err := namespace.ResolveType(s.Evaluator(), name)
	if err != nil {
		return 0, err
	}
	if namespace.IsDomain(s.Evaluator(), name) {
		oid = 0
	}

	switch oid {
	case pgtypes.Int2:
		return sequence.SmallInt, nil
	case pgtypes.Int4:
		return sequence.Integer, nil
	case pgtypes.Int8:
		return sequence.BigInt, nil
	}

	return 0, sqlstate.New(sqlstate.InvalidParameterValue, "sequence type must be smallint, integer, or bigint")
}

// existing finds the sequence that an ALTER SEQUENCE names. If the sequence does not exist and the statement has IF
// EXISTS, existing sends a notice and returns nil.
func (s *executor) existing(name parser.RangeVar, ifExists bool) (*engine.Sequence, error) {
	found, err := s.altered(parser.ObjectSequence, name, ifExists)
	if err != nil || found == nil {
		return nil, err
	}
	return found.(*engine.Sequence), nil
}

// alterSequence executes ALTER SEQUENCE with options.
func (s *executor) alterSequence(a *parser.AlterSequenceStmt) (string, error) {
	const tag = "ALTER SEQUENCE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	seq, err := s.existing(a.Name, a.IfExists)
	if err != nil || seq == nil {
		return tag, err
	}
	if err := s.lockKeysFor(seq, s.options(a.Options)); err != nil {
		return "", err
	}

	seq, pos, again, err := s.lockFoundSequence(a.Name, seq, engine.ShareRowExclusive)
	if again {
		return s.alterSequence(a)
	}
	if err != nil {
		return "", err
	}
	if a.Parameters != nil {
		return tag, s.setParameters(seq, pos, a.Parameters)
	}

	definition, err := s.resolveAlter(seq, pos, s.options(a.Options))
	if err != nil {
		return "", err
	}

	s.DiscardCachedValues(seq.OID)
	next := *seq
	if o := ownedByOption(a.Options); o != nil {
		if seq.OwnedBy.Identity {
			return "", s.linked("cannot change ownership of identity sequence", seq)
		}
		if next.OwnedBy, err = s.ownerColumn(o, seq.Owner, seq.Schema); err != nil {
			return "", err
		}
	}

	if a.OnlyOwnedBy() {
		if err = s.checkLabeled(seq, &next, definition); err == nil {
			err = s.Changes().Put(&next) // this keeps the position and all cached values
		}
	} else {
		err = s.redefine(seq, next, definition, pos)
	}

	if err != nil || next.OwnedBy == seq.OwnedBy {
		return tag, err
	}

	return tag, s.fitRange(seq.OID)
}

// lockExclusive locks a sequence that a statement changes without naming it.
func (s *executor) lockExclusive(seq *engine.Sequence) (*engine.Sequence, engine.Position, error) {
	return s.LockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.AccessExclusive)
}

// ownedByOption returns the name in OWNED BY, or nil if the options have none.
func ownedByOption(options []parser.SeqOption) []string {
	for _, o := range options {
		if o.Kind == parser.SeqOwnedBy {
			return o.Name
		}
	}
	return nil
}

// skipping returns the notice that CREATE … IF NOT EXISTS sends when the relation exists.
func skipping(name string) *sqlstate.Error {
	return sqlstate.Noticef(sqlstate.DuplicateTable, "relation \"%s\" already exists, skipping", name)
}
