package function

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() { registerSets(map[string]SetFunc{"seqd.who": whoTook}) }

// fates maps the outcome of a value to the outcome column of seqd.who. Scripts compare these texts, so they must
// not change.
var fates = map[engine.Fate]string{
	engine.Allocated:                        "given",
	engine.Unrecorded:                       "not known: values were allocated too fast to record each session",
	engine.Skipped(engine.SkippedByCrash):   "skipped by a crash, unless it was given just before",
	engine.Skipped(engine.SkippedByLeader):  "skipped by a change of the leader, unless it was given just before",
	engine.Skipped(engine.SkippedBySession): "cached by a session that ended without giving it",
	engine.Skipped(engine.SkippedBySetval):  "skipped by setval or ALTER SEQUENCE",
	engine.Skipped(engine.SkippedByNode):    "taken ahead by a node that could not give it",
}

// whoTook implements seqd.who. It reports which session received a value of a sequence, or why none did. It returns
// several rows if the value was allocated several times, for example after setval moved the sequence back.
// The caller must own the sequence or have the privileges of pg_read_all_stats.
//
// The columns first and last are the range of values that were allocated together, and taken and until are the period
// in which that happened. With CACHE, the outcome "given" does not prove that a client received the value, because it
// may still be in the session's cache.
func whoTook(s Session, c *Call, a []Value) (Set, error) {
	oid := engine.OID(a[0].OID())
	value := a[1].Int()
	if _, err := s.Sequences().State(oid); err != nil {
		return nil, err
	}

	seq, ok := s.Database().SequenceByOID(oid)
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "temporary sequences are not audited")
	}
	if !sees(s, seq.Owner) {
		return nil, sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for sequence %s", seq.Name)
	}
	if !s.Database().Audited(oid) {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"auditing is not enabled for sequence \"%s\"", seq.Name).
			WithHint("To audit future allocations, run: %s", setStatement(s.Database(), seq, "audit = blocks"))
	}

	// The audit records of a shuffled sequence contain positions. Only those of its current range can be converted.
	shuffled := seq.Values() == engine.ShuffledValues
	position := value
	if shuffled && seq.Params.InBounds(value) {
		position = permutationOf(seq).Position(value)
	}

	runs, stored, err := s.SequenceRuns(oid, position)
	if err != nil {
		return nil, err
	}

	at, err := s.Sequences().State(oid)
	if err != nil {
		return nil, err
	}

	var rows [][]Value
	for _, r := range engine.History(runs) {
		if shuffled {
			if !seq.Params.InBounds(value) {
				break
			}
			r.Block.First = value
			r.Block.Last = value
		}
		rows = append(rows, runRow(&r))
	}

	if len(rows) == 0 {
		row := make([]Value, len(c.Out))
		row[0] = pgtypes.NewText(unknownFate(seq, at, stored, position))
		row[3] = timeOf(stored.From * 1000)
		rows = append(rows, row)
	}

	return table(c, rows)
}

// setStatement returns the statement that sets an option of a sequence, for use in a hint.
func setStatement(db *engine.Database, seq *engine.Sequence, option string) string {
	name := parser.QuoteIdent(seq.Name)
	if schema, ok := db.SchemaByOID(seq.Schema); ok {
		name = parser.QuoteIdent(schema.Name) + "." + name
	}
	return "ALTER SEQUENCE " + name + " SET (" + option + ")"
}

func runRow(r *engine.AllocationRecord) []Value {
	pid := Value{}
	if r.Taker.PID != 0 {
		pid = pgtypes.NewInt(int64(r.Taker.PID))
	}

	return []Value{pgtypes.NewText(fates[r.Fate]), pgtypes.NewInt(r.Block.First), pgtypes.NewInt(r.Block.Last),
		timeOf(r.From * 1000), timeOf(r.Until * 1000), textOrNull(r.Taker.Role), textOrNull(r.Taker.Application),
		textOrNull(r.Taker.Address), textOrNull(r.Taker.Node), pid}
}

// unknownFate explains why a value has no audit record. stored is the range that the records cover.
func unknownFate(seq *engine.Sequence, at sequence.State, stored engine.PageHead, value int64) string {
	ahead := value > at.LastValue
	passed := value <= stored.Most
	if seq.Params.Increment < 0 {
		ahead = value < at.LastValue
		passed = value >= stored.Least
	}

	passed = passed && stored != engine.PageHead{} // before the sequence was set back, or in an earlier cycle
	first := seq.Params.Min                        // first value of a cycle
	if seq.Params.Increment < 0 {
		first = seq.Params.Max
	}

	step := func(from int64) bool { return sequence.Apart(from, value, seq.Params.Increment) }
	switch {
	case !seq.Params.InBounds(value),
		!step(seq.Params.Start) && !step(at.LastValue) && !(seq.Params.Cycle && step(first)):
		return "not a value of the sequence"
	case !passed && (ahead || (value == at.LastValue && !at.IsCalled)):
		return "not reached yet"
	case seq.Values() == engine.TimeValues && stored != engine.PageHead{} && value > stored.Least:
		return "skipped to follow the clock, unless its record was lost"
	case seq.Order == engine.OrderNode:
		return "not known: a node may have taken it ahead without giving it, or what is kept lacks it"
	}

	return "not known: what is kept begins later, or lacks it"
}
