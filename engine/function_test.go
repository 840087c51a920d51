package engine

import (
	"slices"
	"testing"

	"seqd/protocol/sqlstate"
)

const (
	testFunction OID = 20000
	testTable    OID = 20001
	testSchema   OID = 20002
	testDomain       = DomainTypes + 20003
)

func plainFunction(oid, schema OID, inputs ...OID) *Function {
	f := &Function{OID: oid, Schema: schema, Name: "f", Owner: BootstrapSuperuser, Result: 23}
	for _, typ := range inputs {
		f.Params = append(f.Params, FunctionParam{Type: typ, Mode: 'i'})
	}
	return f
}

// functionStore returns a store with a function, an empty schema, a table and a domain. All have version 2.
func functionStore(t *testing.T) *Store {
	s := NewStore()
	if r := s.Apply(2, &Commit{
		Database: PostgresDatabase,
		Writes: []Write{
			&Put{Object: plainFunction(testFunction, PublicNamespace)},
			&Put{Object: &Schema{OID: testSchema, Name: "app", Owner: BootstrapSuperuser}},
			&Put{Object: &Table{OID: testTable, Schema: PublicNamespace, Name: "t",
				Columns: []Column{{Name: "a", Type: 23}}}},
			&Put{Object: &Type{OID: testDomain, Schema: PublicNamespace, Name: "d", Domain: &Domain{Type: 23}}},
		},
	}); r.Err != nil {
		t.Fatal(r.Err)
	}

	return s
}

// TestFunctionConflicts commits two transactions that started from the same catalog, in both orders.
func TestFunctionConflicts(t *testing.T) {
	drop := func(class Class, oid OID) Write { return &Drop{Key: Key{Class: class, OID: oid}, Expect: 2} }
	create := func(o Object) Write { return &Put{Object: o} }
	caller := plainFunction(20010, PublicNamespace, 23)
	caller.Params[0].Default = FunctionMark(testFunction) + "()"

	for name, pair := range map[string][2]Write{
		"schema": {drop(ClassSchema, testSchema), create(plainFunction(20010, testSchema))},
		"domain": {drop(ClassType, testDomain), create(plainFunction(20010, PublicNamespace, testDomain|ArrayTypes))},
		"row type": {
			drop(ClassRelation, testTable),
			create(plainFunction(20010, PublicNamespace, RowArrayType(testTable))),
		},
		"default": {drop(ClassFunction, testFunction), create(caller)},
		"trigger": {drop(ClassFunction, testFunction), create(&Table{OID: 20010, Schema: PublicNamespace, Name: "u",
			Triggers: []Trigger{{OID: 20011, Function: testFunction}}})},
		"view": {drop(ClassFunction, testFunction), create(&Table{OID: 20010, Schema: PublicNamespace, Name: "u",
			View: &View{Uses: []Use{{Ref: FunctionRef(testFunction)}}}})},
		"signature": {
			create(plainFunction(20010, PublicNamespace, 25)),
			create(plainFunction(20011, PublicNamespace, 25)),
		},
	} {
		for first := range pair {
			s := functionStore(t)
			if r := s.Apply(3, &Commit{Database: PostgresDatabase, Writes: []Write{pair[first]}}); r.Err != nil {
				t.Fatalf("%s: %v", name, r.Err)
			}
			r := s.Apply(4, &Commit{Database: PostgresDatabase, Writes: []Write{pair[1-first]}})
			if r.Err == nil || (r.Err.Code != sqlstate.SerializationFailure && r.Err.Code != sqlstate.DuplicateFunction) {
				t.Errorf("%s, order %d: the second commit returned %v", name, first, r.Err)
			}
		}
	}
}

func TestDropFunctionRemovesOnlyItsCallers(t *testing.T) {
	tx := Begin(functionStore(t).Catalog(), PostgresDatabase, nil)
	call := FunctionMark(testFunction) + "()"
	checks := []Constraint{
		{OID: 20010, Name: "calls", Kind: ConstraintCheck, Check: call},
		{OID: 20011, Name: "kept", Kind: ConstraintCheck, Check: "true"},
	}
	for _, o := range []Object{
		&Table{OID: testTable, Schema: PublicNamespace, Name: "t", Version: 2, Constraints: checks,
			Triggers: []Trigger{{OID: 20012, Function: testFunction}},
			Columns:  []Column{{Name: "a", Type: 23, Default: &Default{OID: 20013, Pieces: []string{call}}}}},
		&Index{OID: 20014, Schema: PublicNamespace, Name: "i", Table: testTable, Predicate: call},
		&Comment{Class: ClassTrigger, OID: 20012, Text: "x"},
		&Type{OID: testDomain, Schema: PublicNamespace, Name: "d", Version: 2,
			Domain: &Domain{Type: 23, Checks: []Constraint{{OID: 20015, Check: call}}}},
	} {
		if err := tx.Put(o); err != nil {
			t.Fatal(err)
		}
	}

	plan, _ := tx.Database().DropPlan([]Ref{FunctionRef(testFunction)})
	if err := tx.DropAll(plan); err != nil {
		t.Fatal(err)
	}

	db := tx.Database()
	table, _ := db.TableByOID(testTable)
	domain, _ := db.TypeByOID(testDomain)

	_, commented := db.Comment(ClassTrigger, 20012, 0)
	if table.Columns[0].Default != nil ||
		len(table.Triggers)+len(domain.Domain.Checks)+db.IndexCount()+db.FunctionCount() > 0 || commented ||
		!slices.EqualFunc(table.Constraints, checks[1:], func(a, b Constraint) bool { return a.OID == b.OID }) {
		t.Errorf("table %+v, domain %+v, comment %v", table, domain.Domain, commented)
	}
}

func TestRowTypesLeadToTheirTable(t *testing.T) {
	for _, table := range []OID{FirstNormalObjectID, MaxFunctionOID, FirstTemporaryOID + 1} {
		for typ, want := range map[OID]bool{RowType(table): false, RowArrayType(table): true} {
			got, array := TypedTable(typ)
			if got != table || array != want || IsDefinedType(typ) || IsFunctionOID(typ) {
				t.Errorf("type %#x of table %#x leads to %#x, array %v", typ, table, got, array)
			}
		}
	}
}
