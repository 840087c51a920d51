package identity

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/parser"
)

const (
	joe = engine.FirstNormalObjectID + iota
	ann
	joeSchema
	joeItems
	publicItems
	lateTable
)

// fakeCatalogs is a view of the catalog that consists of one open transaction.
type fakeCatalogs struct {
	tx       *engine.Tx
	temp     *engine.Temp
	usedTemp bool
	catchUp  func() // Applies changes that other nodes have made; may be nil.
}

func (c *fakeCatalogs) Catalog() *engine.Catalog { return c.tx.Catalog() }
func (c *fakeCatalogs) Temp() *engine.Temp       { return c.temp }
func (c *fakeCatalogs) UseTemp()                 { c.usedTemp = true }

func (c *fakeCatalogs) MakeTemp() engine.OID {
	if c.temp == nil {
		c.temp = engine.NewTemp(engine.PostgresDatabase, 1)
	}
	return c.temp.Make(c.tx)
}

func (c *fakeCatalogs) LookAgain(seen *engine.Catalog, missing error) (bool, error) {
	if c.catchUp != nil {
		c.catchUp()
		c.catchUp = nil
	}
	return c.Catalog() != seen, missing
}

func table(oid, schema engine.OID, name string) *engine.Table {
	return &engine.Table{OID: oid, Schema: schema, Name: name, Owner: joe, Persistence: engine.Permanent}
}

// logIn returns the identity of a role in a catalog with the roles joe and ann, and the tables joe.items and
// public.items. Only joe can use the schema joe.
func logIn(t *testing.T, role engine.OID) (*Identity, *fakeCatalogs) {
	c := &fakeCatalogs{tx: engine.Begin(engine.NewStore().Catalog(), engine.PostgresDatabase, nil)}
	for _, o := range []engine.Object{
		&engine.Role{OID: joe, Name: "joe"},
		&engine.Role{OID: ann, Name: "ann"},
		&engine.Schema{OID: joeSchema, Name: "joe", Owner: joe},
		table(joeItems, joeSchema, "items"),
		table(publicItems, engine.PublicNamespace, "items"),
	} {
		must.OK(t, c.tx.Put(o))
	}

	login, _ := c.Catalog().RoleByOID(role)
	set := settings.New()
	set.SetInternal("session_authorization", login.Name)
	id := New(c, set, login, c.tx.Database())

	return &id, c
}

func expectCode(t *testing.T, what string, err error, want sqlstate.Code) {
	t.Helper()
	if err == nil || sqlstate.CodeOf(err) != want {
		t.Errorf("%s: got %v, want SQLSTATE %s", what, err, want)
	}
}

func expectItems(t *testing.T, when string, id *Identity, want engine.OID) {
	t.Helper()
	if r, err := id.RequireRelation(parser.RangeVar{Name: "items"}); err != nil || r.Key().OID != want {
		t.Errorf("%s: items is %v (%v), want OID %d", when, r, err, want)
	}
}

// TestNamesFollowRoleAndPath checks that the cached search path is replaced when any of its inputs changes.
func TestNamesFollowRoleAndPath(t *testing.T) {
	id, c := logIn(t, engine.BootstrapSuperuser)
	expectItems(t, "at login", id, publicItems)
	key := id.ResolutionKey()
	_, err := id.SetRole("joe", false)
	must.OK(t, err)
	expectItems(t, `with "$user" as joe`, id, joeItems)

	if id.ResolutionKey() == key {
		t.Error("two roles have the same resolution key")
	}

	_, err = id.settings.Assign("search_path", "public, joe", false)
	must.OK(t, err)
	expectItems(t, "after SET search_path", id, publicItems)
	leave := id.EnterSchema(joeSchema)
	expectItems(t, "in CREATE SCHEMA", id, joeItems)
	leave()
	expectItems(t, "after CREATE SCHEMA", id, publicItems)
	must.OK(t, c.tx.Drop(c.tx.Get(engine.RelationKey(publicItems))))
	expectItems(t, "after DROP TABLE", id, joeItems)
}

// TestPrivileges checks that a role neither finds nor creates objects in a schema that it has no permission to use.
func TestPrivileges(t *testing.T) {
	id, c := logIn(t, ann)
	_, err := id.settings.Assign("search_path", "joe, public", false)
	must.OK(t, err)
	expectItems(t, "without USAGE", id, publicItems)
	name := parser.RangeVar{Schema: "joe", Name: "items"}
	_, err = id.FindRelation(name, true)
	expectCode(t, "FindRelation", err, sqlstate.InsufficientPrivilege)
	_, err = id.RequireRelation(name)
	expectCode(t, "RequireRelation", err, sqlstate.InsufficientPrivilege)
	_, _, err = id.CreationSchema(name, parser.Permanent)
	expectCode(t, "CreationSchema", err, sqlstate.InsufficientPrivilege)
	expectCode(t, "SELECT", id.CheckRelationPrivilege(publicItems, acl.Select), sqlstate.InsufficientPrivilege)
	_, err = id.SetRole("joe", false)
	expectCode(t, "SET ROLE", err, sqlstate.InsufficientPrivilege)
	_, err = id.SetSessionAuthorization("joe", false)
	expectCode(t, "SET SESSION AUTHORIZATION", err, sqlstate.InsufficientPrivilege)

	if r := id.LeastPrivileged(joe); r != publicRole {
		t.Errorf("isolated code of an unrelated role runs as %s", r.Name)
	}

	owner, _ := c.Catalog().RoleByOID(joe)
	outer := id.SetActing(owner)
	expectItems(t, "in a function of the owner", id, joeItems)
	must.OK(t, id.CheckRelationPrivilege(publicItems, acl.Select))
	id.SetActing(outer)
	expectItems(t, "after the function", id, publicItems)
}

// TestRoleIsKeptByOID checks that SET ROLE survives a rename of the role, and ends when the role is dropped.
func TestRoleIsKeptByOID(t *testing.T) {
	id, c := logIn(t, engine.BootstrapSuperuser)
	_, err := id.SetRole("ann", false)
	must.OK(t, err)
	renamed := *id.CurrentRole()
	renamed.Name = "anna"
	must.OK(t, c.tx.Put(&renamed))

	if r := id.CurrentRole(); r.Name != "anna" || id.settings.Bool("is_superuser") {
		t.Errorf("after the rename, the role is %s and is_superuser is %t", r.Name, id.settings.Bool("is_superuser"))
	}

	must.OK(t, c.tx.Drop(id.CurrentRole()))
	if r := id.CurrentRole(); r != id.SessionRole() {
		t.Errorf("after the drop, the role is %s", r.Name)
	}
}

// TestTemporarySchema checks that the temporary schema comes first in the search path, except for isolated code.
func TestTemporarySchema(t *testing.T) {
	id, c := logIn(t, joe)
	schema, persistence, err := id.CreationSchema(parser.RangeVar{Schema: "pg_temp", Name: "items"}, parser.Permanent)
	if err != nil || persistence != engine.Temporary {
		t.Fatalf("persistence %c, error %v", persistence, err)
	}

	items := table(c.temp.AllocateOID(), schema, "items")
	must.OK(t, c.tx.Put(items))

	c.usedTemp = false
	r, _ := id.FindRelation(parser.RangeVar{Name: "items"}, false)
	if r == nil || r.Key() != items.Key() || !c.usedTemp {
		t.Errorf("found %v; the use of the temporary schema was recorded: %t", r, c.usedTemp)
	}

	restore := id.Isolate(joe)
	expectItems(t, "isolated", id, joeItems)
	restore()
	expectItems(t, "afterward", id, items.OID)
}

// TestLookupIsRetried checks that a relation that has just been created on another node is found.
func TestLookupIsRetried(t *testing.T) {
	id, c := logIn(t, joe)
	c.catchUp = func() { must.OK(t, c.tx.Put(table(lateTable, joeSchema, "late"))) }
	if r, err := id.FindRelation(parser.RangeVar{Name: "late"}, false); r == nil || err != nil {
		t.Errorf("found %v, error %v", r, err)
	}
}

// TestStoredSettings checks the precedence of stored settings, and that an invalid one causes only a warning.
func TestStoredSettings(t *testing.T) {
	id, c := logIn(t, ann)
	must.OK(t, c.tx.Put(&engine.Setting{
		Role:   ann,
		Config: []engine.Parameter{{Name: "search_path", Value: "of_role"}, {Name: "role", Value: "joe"}},
	}))
	must.OK(t, c.tx.Put(&engine.Setting{
		Database: engine.PostgresDatabase,
		Config:   []engine.Parameter{{Name: "search_path", Value: "of_database"}},
	}))
	warnings := id.ApplyStoredSettings()
	if len(warnings) != 1 || id.pathSetting() != "of_role" || id.CurrentRole().OID != ann {
		t.Errorf("warnings %v, search_path %s, role %s", warnings, id.pathSetting(), id.CurrentRole().Name)
	}
}

// TestSharedNames checks that a cached name is visible only in its own scope.
func TestSharedNames(t *testing.T) {
	c := NewSharedNames()
	ofJoe := c.Number(Scope{Role: joe})
	ofAnn := c.Number(Scope{Role: ann})
	head := "SELECT nextval('"
	name := []byte("items")
	tail := "')"
	c.Add(ofJoe, joeItems, head, name, tail)

	e := c.Get(c.Number(Scope{Role: joe}), name)
	if e == nil || e.OID != joeItems || !e.Between(head, tail) || e.Between(head, "") {
		t.Errorf("in the same scope: %+v", e)
	}
	if e := c.Get(ofAnn, name); e != nil {
		t.Errorf("in another scope: %+v", e)
	}

	c.Purge()
	if c.Get(ofJoe, name) != nil {
		t.Error("the name has survived Purge")
	}
}
