package partial

import (
	"context"
	"slices"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/internal/storebackend"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

const (
	tableA engine.OID = engine.FirstNormalObjectID + iota
	tableB
	sequenceS
)

var errRow = sqlstate.New(sqlstate.InvalidTextRepresentation, `invalid input "secret"`)

// session is a session in dump mode. Its database has the sequence s, and the tables a and b with an
// identity column.
type session struct {
	*storebackend.Backend
	tx                 *engine.Tx
	notes              Notes
	denied             map[engine.OID]acl.Privileges // The privileges that the role lacks.
	readOnly, ordinary bool
	ahead              bool    // The dump has had a row that is ahead of the keys of s.
	commitErrs         []error // Results of the next commits.
}

func newSession(t *testing.T) (*session, Tracker) {
	s := &session{Backend: storebackend.New()}
	s.tx = engine.Begin(s.Catalog(), engine.PostgresDatabase, nil)
	for oid, name := range map[engine.OID]string{tableA: "a", tableB: "b"} {
		id := engine.Column{Name: "id", Type: engine.OID(pgtypes.Int8), Identity: 'd'}
		check(t, s.tx.Put(&engine.Table{
			OID:     oid,
			Schema:  engine.PublicNamespace,
			Name:    name,
			Owner:   engine.BootstrapSuperuser,
			Columns: []engine.Column{id},
		}))
	}

	check(t, s.tx.CreateSequence(engine.NewSequence{
		OID:    sequenceS,
		Schema: engine.PublicNamespace,
		Name:   "s",
		Owner:  engine.BootstrapSuperuser,
		Definition: engine.Definition{
			Params: sequence.Params{Start: 1, Increment: 1, Min: 1, Max: 9, Cache: 1},
			State:  sequence.State{LastValue: 1},
		},
	}))
	_, err := s.Commit(t.Context(), 1, s.tx.Commit())
	check(t, err)
	s.tx = engine.Begin(s.Catalog(), engine.PostgresDatabase, nil)

	return s, Tracker{Session: s, Notes: &s.notes}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *session) Database() *engine.Database   { return s.tx.Database() }
func (s *session) Changes() *engine.Tx          { return s.tx }
func (s *session) Rows(engine.OID) *engine.Rows { return nil }
func (s *session) ReadOnly() bool               { return s.readOnly }
func (s *session) RestoringDump() bool          { return !s.ordinary }

func (s *session) KeysAhead(engine.OID) bool { return s.ahead }

func (s *session) LookUpRelation(name parser.RangeVar) (engine.Relation, bool) {
	return s.Database().Relation(engine.PublicNamespace, name.Name)
}

func (s *session) CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error {
	if p&^s.denied[relation] == 0 {
		return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied")
	}
	return nil
}

func (s *session) Commit(ctx context.Context, owner uint64, c *engine.Commit) (result engine.Result, err error) {
	if len(s.commitErrs) > 0 {
		err = s.commitErrs[0]
		s.commitErrs = s.commitErrs[1:]
		return result, err
	}
	return s.Backend.Commit(ctx, owner, c)
}

// end rolls the transaction back and stores the notes. It returns the names of the marked tables, and the warning.
func (s *session) end() (marked string, warning *sqlstate.Error) {
	if warnings := s.notes.Store(s, engine.PostgresDatabase, 1); warnings != nil {
		warning = warnings[0]
	}
	s.tx = engine.Begin(s.Catalog(), engine.PostgresDatabase, nil)

	for i, oid := range []engine.OID{tableA, tableB} {
		if s.Database().LacksRows(oid) {
			marked += "ab"[i : i+1]
		}
	}

	return marked, warning
}

func parse(t *testing.T, sql string) parser.Statement {
	t.Helper()
	parsed, err := parser.Parse(sql)
	check(t, err)
	return parsed.Stmts[0].Stmt
}

func TestFailedStatementMarksItsTable(t *testing.T) {
	for _, c := range []struct {
		sql, want string
		denied    acl.Privileges
		ordinary  bool
	}{
		{sql: "INSERT INTO a VALUES (1)", want: "a"},
		{sql: "COPY b FROM STDIN", want: "b"},
		{sql: "COPY b TO STDOUT"},
		{sql: "INSERT INTO a DEFAULT VALUES"}, // The key would have come from the sequence.
		{sql: "INSERT INTO a VALUES (1)", denied: acl.Insert},
		{sql: "INSERT INTO a VALUES (1)", ordinary: true},
	} {
		s, tracker := newSession(t)
		s.denied = map[engine.OID]acl.Privileges{tableA: c.denied}
		s.ordinary = c.ordinary
		tracker.Failed(parse(t, c.sql), errRow)

		why := tracker.Tables().WhyIncomplete(tableA, false)
		if (why != "") != (c.want == "a") || strings.Contains(why, "secret") {
			t.Errorf("%+v: before the transaction ends, the reason for a is %q", c, why)
		}
		if got, _ := s.end(); got != c.want || !s.notes.IsEmpty() {
			t.Errorf("%+v: marked %q", c, got)
		}
	}
}

func TestRoleMarksOnlyWhatItCanChange(t *testing.T) {
	s, tracker := newSession(t)
	s.denied = map[engine.OID]acl.Privileges{tableA: acl.Insert, sequenceS: acl.Update}
	tracker.ChildFailed(parse(t, "CREATE TABLE child () INHERITS (a, b)"))
	tracker.Failed(parse(t, "COPY sequence_keys FROM STDIN"), errRow)

	marked, _ := s.end()
	seq, _ := s.Database().SequenceByOID(sequenceS)
	if cause := s.Database().MarkedCause(seq); marked != "b" || cause != "" {
		t.Errorf("marked %q and suspended the sequence with %q; want only b to be marked", marked, cause)
	}
}

func TestOnlyAForcedRollbackLosesRows(t *testing.T) {
	for lost, want := range map[bool]string{false: "", true: "b"} {
		s, tracker := newSession(t)
		tracker.Loaded(parse(t, "COPY a FROM STDIN"))
		savepoint := s.notes.Savepoint()
		tracker.Loaded(parse(t, "COPY b FROM STDIN"))
		tracker.RollBack(savepoint, lost)
		if got, _ := s.end(); got != want {
			t.Errorf("lost=%v: marked %q, want %q", lost, got, want)
		}
	}
}

func TestTableLoadedOnBothSidesOfASavepoint(t *testing.T) {
	s, tracker := newSession(t)
	load := parse(t, "COPY a FROM STDIN")
	tracker.Loaded(load)
	savepoint := s.notes.Savepoint()
	tracker.Loaded(load)
	s.notes.Savepoint()
	tracker.RollBack(savepoint, false)
	tracker.Loaded(load)
	tracker.RollBack(savepoint, true)

	if got, _ := s.end(); got != "a" {
		t.Errorf("marked %q", got)
	}
}

func TestUnparsedTextMarksEveryTarget(t *testing.T) {
	for readOnly, want := range map[bool]string{false: "ab", true: ""} {
		s, tracker := newSession(t)
		s.readOnly = readOnly
		tracker.Unparsed(nil, "INSERT INTO a VALUES (1 2); INSERT INTO b VALUES (1)", parser.Strings{}, errRow)
		if got, _ := s.end(); got != want {
			t.Errorf("readOnly=%v: marked %q, want %q", readOnly, got, want)
		}
	}
}

func TestMarkSpreadsToParentsAndCopies(t *testing.T) {
	s, tracker := newSession(t)
	fromA := []query.Source{{Table: tableA}}
	check(t, tracker.Filled(tableB, fromA))

	if s.Database().LacksRows(tableB) {
		t.Error("the copy of a complete table is marked")
	}

	tracker.ChildFailed(parse(t, "CREATE TABLE child () INHERITS (a)"))
	check(t, tracker.Filled(tableB, fromA))
	if !s.Database().LacksRows(tableB) {
		t.Error("the copy of an incomplete table is not marked")
	}
	if got, _ := s.end(); got != "a" {
		t.Errorf("marked %q after the copy was rolled back", got)
	}
}

func TestStoreSuspendsLostKeys(t *testing.T) {
	conflict := sqlstate.New(sqlstate.SerializationFailure, "conflict")
	down := sqlstate.New(sqlstate.CannotConnectNow, "no leader")
	for _, c := range []struct {
		errs    []error
		warning string
		cause   engine.Cause
	}{
		{slices.Repeat([]error{conflict}, 10), "keys are suspended", engine.KeysUnknown},
		{slices.Repeat([]error{down}, 2), "keys are suspended", engine.KeysUnknown},
		{slices.Repeat([]error{down}, 3), "could not suspend keys", ""},
	} {
		s, tracker := newSession(t)
		tracker.Failed(parse(t, "COPY sequence_keys FROM STDIN"), errRow)
		s.commitErrs = c.errs
		_, warning := s.end()
		seq, _ := s.Database().SequenceByOID(sequenceS)
		cause := s.Database().MarkedCause(seq)
		if cause != c.cause || warning == nil || !strings.HasPrefix(warning.Message, c.warning) {
			t.Errorf("after %v: cause %q, warning %v", c.errs, cause, warning)
		}
	}
}

func TestStoreSparesKeysInUse(t *testing.T) {
	const keysTable = sequenceS + 1
	for _, c := range []struct{ inUse, ahead, want bool }{
		{false, false, true}, {true, false, false}, {true, true, true},
	} {
		s, tracker := newSession(t)
		seq, _ := s.Database().SequenceByOID(sequenceS)
		x := engine.Extension{
			OID:     engine.ExtensionOID(engine.KeysExtension),
			Name:    engine.KeysExtension,
			Version: "1.0",
			Schema:  seq.Schema,
			Owner:   seq.Owner,
		}
		check(t, s.tx.Put(x.Object()))
		check(t, s.tx.Put(&engine.Table{OID: keysTable, Schema: seq.Schema, Name: engine.KeysTable, Owner: seq.Owner}))

		if c.inUse {
			check(t, s.tx.LoadKey(seq, "k", 1))
		}

		_, err := s.Commit(t.Context(), 1, s.tx.Commit())
		check(t, err)
		s.end()
		s.ahead = c.ahead
		tracker.Failed(parse(t, "COPY sequence_keys FROM STDIN"), errRow)
		_, warning := s.end()
		set, err := s.Counters(t.Context(), engine.SequenceID{Database: engine.PostgresDatabase, Sequence: sequenceS})
		check(t, err)

		if set.Suspended() != c.want || (warning != nil) != c.want {
			t.Errorf("%+v: suspended: %v, warning: %v", c, set.Suspended(), warning)
		}
	}
}

func TestRejectedLabelOutlastsTheRollback(t *testing.T) {
	s, tracker := newSession(t)
	supplied := engine.SecretSuppliedMarker(sequenceS)
	check(t, s.tx.Put(supplied))
	_, err := s.Commit(t.Context(), 1, s.tx.Commit())
	check(t, err)
	tracker.LabelRejected(sequenceS)
	s.end()

	if s.Database().HasMarker(supplied) {
		t.Error("the secret still counts as supplied")
	}
}
