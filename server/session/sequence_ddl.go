package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/query"
	"seqd/engine/sequence"
	"seqd/protocol/parser"
	"seqd/protocol/pgtypes"
	"seqd/protocol/sqlstate"
)

// createSequence is CREATE SEQUENCE. It checks in the order of PostgreSQL's DefineSequence: with IF
// NOT EXISTS the name comes first, without it the options do.
func (s *view) createSequence(c *parser.CreateSequenceStmt) (string, error) {
	const tag = "CREATE SEQUENCE"
	if err := s.writable(tag); err != nil {
		return "", err
	}
	if c.IfNotExists {
		schema, _, err := s.creation(c.Name, c.Persistence)
		if err != nil {
			return "", err
		}
		if _, taken := s.db().Relation(schema, c.Name.Name); taken {
			s.notice(skipping(c.Name.Name))
			return tag, nil
		}
		if s.tx.state == txStarted && s.tx.overlay == nil {
			s.tx.ifNotExists = skipping(c.Name.Name)
		}
	}
	definition, err := engine.CreateOptions(s.options(c.Options))
	if err != nil {
		return "", err
	}
	schema, persistence, err := s.creation(c.Name, c.Persistence)
	if err != nil {
		return "", err
	}
	if err := refuseSystemSchema(schema, c.Name.Name); err != nil {
		return "", err
	}
	if _, taken := s.db().Relation(schema, c.Name.Name); taken {
		return "", engine.ErrRelationExists(c.Name.Name)
	}
	if err := s.claimName(schema, c.Name.Name); err != nil {
		if c.IfNotExists && sqlstate.CodeOf(err) == sqlstate.UniqueViolation {
			s.notice(skipping(c.Name.Name)) // PostgreSQL fails here, though IF NOT EXISTS was said
			return tag, nil
		}
		return "", err
	}
	oid, err := s.newOID(persistence)
	if err != nil {
		return "", err
	}
	n := engine.NewSequence{
		OID: oid, Schema: schema, Name: c.Name.Name, Owner: s.currentRole().OID,
		Persistence: persistence, Definition: definition,
	}
	if n.ACL, err = s.newACL(n.Owner, schema, acl.Sequence); err != nil {
		return "", err
	}
	if n.OwnedBy, err = s.ownerColumn(ownedByOption(c.Options), n.Owner, n.Schema); err != nil {
		return "", err
	}
	return tag, s.changes().CreateSequence(n)
}

// options translates the options of the syntax tree into those of the engine.
func (s *view) options(list []parser.SeqOption) []engine.Option {
	kinds := map[parser.SeqOptionKind]engine.OptionKind{
		parser.SeqAs: engine.OptionAs, parser.SeqCache: engine.OptionCache, parser.SeqCycle: engine.OptionCycle,
		parser.SeqIncrement: engine.OptionIncrement, parser.SeqMaxValue: engine.OptionMaxValue,
		parser.SeqMinValue: engine.OptionMinValue, parser.SeqOwnedBy: engine.OptionOwnedBy,
		parser.SeqName: engine.OptionSequenceName, parser.SeqStart: engine.OptionStart,
		parser.SeqRestart: engine.OptionRestart, parser.SeqLogged: engine.OptionLogged, parser.SeqUnlogged: engine.OptionUnlogged,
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
func (s *view) sequenceType(name *parser.TypeName) (sequence.Type, error) {
	oid, _, err := query.ResolveType(name, s.session.evaluator())
	if err != nil {
		return 0, err
	}
	if query.IsDomain(name, s.session.evaluator()) {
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

// existing finds the sequence that an ALTER SEQUENCE names. If it is missing and the statement says
// IF EXISTS, existing gives a notice and returns nil.
func (s *view) existing(name parser.RangeVar, ifExists bool) (*engine.Sequence, error) {
	found, err := s.altered(parser.ObjectSequence, name, ifExists)
	if err != nil || found == nil {
		return nil, err
	}
	return found.(*engine.Sequence), nil
}

// lock locks a sequence until the transaction ends. It returns the sequence's exact position, and
// its definition, which may have changed while the session waited. mode is the one that PostgreSQL
// would take, for pg_locks.
func (s *view) lock(name parser.RangeVar, seq *engine.Sequence, mode string) (*engine.Sequence, engine.Position, error) {
	if p, ok := s.private(seq.OID); ok {
		return seq, engine.Position{State: p.State}, nil
	}
	s.tx.locks = true
	defer s.limitLockWait()()
	noted := s.locks.asks(s.relationLock(seq.OID, mode), engine.LockKey{}, 0)
	s.stepAside()
	pos, err := s.backend.Lock(s.interrupt, uint64(s.pid), engine.SequenceID{Database: s.database, Sequence: seq.OID})
	noted(err == nil)
	if err != nil {
		return nil, pos, s.explain(err)
	}
	s.tx.audit.stood(seq.OID, pos.State)
	if now, ok := s.db().SequenceByOID(seq.OID); ok {
		return now, pos, nil
	}
	return nil, pos, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", qualified(name))
}

// unlock gives back the locks on sequences, all together.
func (s *view) unlock() {
	s.locks.gaveRelations()
	s.backend.Unlock(uint64(s.pid))
}

// These are modes of locks, as pg_locks shows them.
const (
	rowExclusive      = "RowExclusiveLock"
	shareRowExclusive = "ShareRowExclusiveLock"
	accessExclusive   = "AccessExclusiveLock"
)

// alterSequence is ALTER SEQUENCE with options.
func (s *view) alterSequence(a *parser.AlterSequenceStmt) (string, error) {
	const tag = "ALTER SEQUENCE"
	if err := s.writable(tag); err != nil {
		return "", err
	}
	seq, err := s.existing(a.Name, a.IfExists)
	if err != nil || seq == nil {
		return tag, err
	}
	seq, pos, err := s.lock(a.Name, seq, shareRowExclusive)
	if err != nil {
		return "", err
	}
	definition, err := engine.AlterOptions(engine.Definition{Params: seq.Params, State: pos.State}, s.options(a.Options))
	if err != nil {
		return "", err
	}
	s.forgetCached(seq.OID)
	next := *seq
	if o := ownedByOption(a.Options); o != nil {
		if seq.OwnedBy.Identity {
			return "", s.linked("cannot change ownership of identity sequence", seq)
		}
		if next.OwnedBy, err = s.ownerColumn(o, seq.Owner, seq.Schema); err != nil {
			return "", err
		}
	}
	if onlyOwnedBy(a.Options) {
		return tag, s.changes().ReplaceSequence(seq, next) // this keeps the position and all cached values
	}
	return tag, s.changes().AlterSequence(&next, definition, pos)
}

func onlyOwnedBy(options []parser.SeqOption) bool {
	for _, o := range options {
		if o.Kind != parser.SeqOwnedBy {
			return false
		}
	}
	return true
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
