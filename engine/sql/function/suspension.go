package function

import (
	"seqd/engine"
	"seqd/engine/sql/keyext"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

func init() {
	register(map[string]Func{"seqd.resume": resume, "seqd.resume_keys": resume})
	registerSets(map[string]SetFunc{"seqd.suspended_sequences": suspendedSequences})
}

// ownedSequence returns the sequence that a regclass names, if the current role owns it.
func ownedSequence(s Session, name Value) (*engine.Sequence, error) {
	seq, err := s.Sequence(engine.OID(name.OID()))
	if err == nil && !(engine.Access{Catalog: s.Catalog(), Database: s.Database()}).Owns(CurrentRole(s), seq.Owner) {
		return nil, namespace.Denied("must be owner of sequence %s", seq.Name)
	}
	return seq, err
}

// schemaAndName returns the schema of a sequence, and the sequence's qualified name for use in SQL.
func schemaAndName(db *engine.Database, seq *engine.Sequence) (schema, qualified string) {
	if in, ok := db.SchemaByOID(seq.Schema); ok {
		schema = in.Name
	}
	return schema, parser.QuoteIdent(schema) + "." + parser.QuoteIdent(seq.Name)
}

// resume implements seqd.resume. It returns false and changes nothing if the sequence is not suspended or the
// transaction has already resumed it, so a client that repeats the call does not skip values twice.
func resume(s Session, _ *Call, a []Value) (Value, error) {
	seq, err := ownedSequence(s, a[0])
	if err != nil {
		return Value{}, err
	}
	skip := a[1].Int()
	if skip < 0 {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "skip must not be negative: %d", skip)
	}
	_, name := schemaAndName(s.Database(), seq)
	switch cause, err := new(keyext.Reader).Suspension(s, seq); {
	case err != nil:
		return Value{}, err
	case cause.OfSecret(): // No skip helps, because the values of another secret are scattered over the whole range.
		return Value{}, cause.Err(seq, name)
	case cause.OfKeys():
		resumed, err := s.ResumeKeys(seq, uint64(skip))
		if resumed && err == nil && skip > 0 {
			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "new keys of sequence \"%s\" also skip %d values", seq.Name, skip).
				WithHint("When all keys that were lost exist again, call seqd.remove_key_offset."))
		}
		return pgtypes.NewBool(resumed), err
	case skip > 0:
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "the keys of sequence \"%s\" are not suspended, so the \"skip\" argument is ignored", seq.Name))
	}
	return pgtypes.NewBool(false), nil
}

// suspendedSequences implements seqd.suspended_sequences.
func suspendedSequences(s Session, c *Call, _ []Value) (Set, error) {
	defer s.IgnoreReads()()
	var reader keyext.Reader
	var sequences []*engine.Sequence
	var causes []engine.Cause
	db := s.Database()
	for seq := range db.Sequences {
		cause, err := reader.Suspension(s, seq)
		if err != nil {
			return nil, err
		}
		if cause != "" {
			sequences, causes = append(sequences, seq), append(causes, cause)
		}
	}
	return func() (Value, bool, error) {
		if len(sequences) == 0 {
			return Value{}, false, nil
		}
		seq, cause, text := sequences[0], causes[0], pgtypes.NewText
		sequences, causes = sequences[1:], causes[1:]
		schema, name := schemaAndName(db, seq)
		return RecordOf(c.Out, []Value{s.Regclass(seq.OID), text(schema), text(seq.Name),
			text(cause.Missing()), text(string(cause)), text(cause.Reason()), text(cause.Hint(name))}), true, nil
	}, nil
}
