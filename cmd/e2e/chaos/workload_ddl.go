package chaos

import (
	"fmt"
	"strings"
)

// register is a definition that clients replace again and again. In write, # stands for the new version.
// The last column of the probe's result shows the version that the server used.
type register struct {
	name, setup, write, probe string
	// sequence means that the probe is a call of nextval, and that version n starts at n * versionRange.
	sequence bool
	// read means that the probe only reads the catalog. Its result may be stale if the session was warned.
	read bool
}

const versionRange = 1_000_000

var registers = []register{
	{name: "renamed sequence", sequence: true, setup: "CREATE SEQUENCE renamed", probe: "SELECT nextval('renamed')",
		write: "ALTER SEQUENCE renamed RENAME TO renamed#; CREATE SEQUENCE renamed START #000000"},
	{name: "recreated sequence", sequence: true, setup: "CREATE SEQUENCE recreated",
		probe: "SELECT nextval('recreated')",
		write: "DROP SEQUENCE recreated; CREATE SEQUENCE recreated START #000000 CACHE 5"},
	{name: "restarted sequence", sequence: true, setup: "CREATE SEQUENCE restarted CACHE 5",
		probe: "SELECT nextval('restarted')",
		write: "ALTER SEQUENCE restarted RESTART #000000"},
	{name: "setval", sequence: true, setup: "CREATE SEQUENCE moved", probe: "SELECT nextval('moved')",
		write: "SELECT setval('moved', #000000)"},
	{name: "setval with order=node", sequence: true, probe: "SELECT nextval('moved_per_node')",
		setup: "CREATE SEQUENCE moved_per_node; SECURITY LABEL FOR seqd ON SEQUENCE moved_per_node IS 'order=node'",
		write: "SELECT setval('moved_per_node', #000000)"},
	{name: "renamed schema", sequence: true, setup: "CREATE SCHEMA live; CREATE SEQUENCE live.s",
		probe: "SELECT nextval('live.s')",
		write: "ALTER SCHEMA live RENAME TO live#; CREATE SCHEMA live; CREATE SEQUENCE live.s START #000000"},
	{name: "column default", setup: "CREATE TABLE defaults (v int DEFAULT 0)",
		probe: "INSERT INTO defaults DEFAULT VALUES RETURNING v",
		write: "ALTER TABLE defaults ALTER v SET DEFAULT #"},
	{name: "column type", setup: "CREATE TABLE retyped AS SELECT 0 AS v",
		probe: "UPDATE retyped SET v = v RETURNING v::int",
		write: "ALTER TABLE retyped ALTER v TYPE numeric(20) USING #; ALTER TABLE retyped ALTER v TYPE bigint"},
	{name: "enum label", setup: "CREATE TYPE labels AS ENUM ('0')", write: "ALTER TYPE labels ADD VALUE '#'",
		probe: "INSERT INTO sink VALUES (enum_last(NULL::labels)::text::int) RETURNING v"},
	{name: "domain default", setup: "CREATE DOMAIN amount AS int DEFAULT 0; CREATE TABLE amounts (v amount)",
		write: "ALTER DOMAIN amount SET DEFAULT #", probe: "INSERT INTO amounts DEFAULT VALUES RETURNING v"},
	{name: "replaced view", setup: "CREATE VIEW replaced AS SELECT 0 AS v",
		probe: "INSERT INTO sink SELECT v FROM replaced RETURNING v",
		write: "CREATE OR REPLACE VIEW replaced AS SELECT # AS v"},
	{name: "truncated table", setup: "CREATE TABLE truncated AS SELECT 0 AS v",
		probe: "UPDATE truncated SET v = v RETURNING v",
		write: "TRUNCATE truncated; INSERT INTO truncated VALUES (#)"},
	{name: "replaced function", setup: "CREATE FUNCTION body() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 0;END'",
		write: "CREATE OR REPLACE FUNCTION body() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN #;END'",
		probe: "INSERT INTO sink VALUES (body()) RETURNING v"},
	{name: "function called by another", read: true, probe: "SELECT caller()",
		setup: "CREATE FUNCTION callee() RETURNS int LANGUAGE sql AS 'SELECT 0'; " +
			"CREATE FUNCTION caller() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN callee();END'",
		write: "CREATE OR REPLACE FUNCTION callee() RETURNS int LANGUAGE sql AS 'SELECT #'"},
	{name: "trigger function", probe: "INSERT INTO stamped DEFAULT VALUES RETURNING v",
		setup: "CREATE TABLE stamped (v int); CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v := 0;RETURN NEW;END'; " +
			"CREATE TRIGGER stamp BEFORE INSERT ON stamped FOR EACH ROW EXECUTE FUNCTION stamp()",
		write: "CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v := #;RETURN NEW;END'"},
	{name: "comment", read: true, setup: "CREATE TABLE commented (); COMMENT ON TABLE commented IS '0'",
		write: "COMMENT ON TABLE commented IS '#'",
		probe: "SELECT obj_description('commented'::regclass, 'pg_class')"},
}

// write replaces the definition of a register. It calls before once the session is connected.
func (c *client) write(g register, before func(*txn)) {
	t := c.start("write " + g.name)
	defer t.finish()

	t.wrote = &version{g.name, t.id}
	t.tolerated = undefinedTable
	before(t)

	if strings.HasPrefix(g.write, "SELECT") { // A rollback does not undo setval, so it runs on its own.
		t.decide(fill(g.write, t.id))
	} else {
		t.run(statements(g.write, t.id)...)
	}
}

// probe records the version of a register that the client's node uses.
func (c *client) probe(g register) {
	t := c.start("probe " + g.name)
	defer t.finish()

	t.tolerated = undefinedTable
	switch {
	case !t.decide(g.probe):
	case g.read && c.warned:
		c.disconnect() // Only a new session would be warned again.
	case g.sequence:
		t.read, t.values = &version{g.name, t.number() / versionRange}, []value{{g.name, t.number()}}
	default:
		t.read = &version{g.name, t.number()}
	}
}

// planRegisters adds a writer and a prober on each node. The probers run as soon as a write is acknowledged.
func (r *round) planRegisters() {
	r.setup = append(r.setup, "CREATE TABLE sink (v int)")
	for _, g := range registers {
		r.setup = append(r.setup, g.setup)
	}

	var changed [nodes]chan register
	for node := range nodes {
		changed[node] = make(chan register, 1)
		var own []register // Each register has one writer, because concurrent DDL on one name may fail.
		for i := (node + r.number) % nodes; i < len(registers); i += nodes {
			own = append(own, registers[i])
		}

		r.background(node, func(c *client) {
			g := pick(c.rand, own)
			c.write(g, func(*txn) {})
			for _, prober := range changed {
				select {
				case prober <- g:
				default:
				}
			}
		})

		r.spawn(node, func(c *client) {
			for {
				select {
				case g := <-changed[node]:
					c.probe(g)
				case <-r.working.Done():
					return
				}
			}
		})
	}
}

// objectKind is a kind of object that clients create, use and drop. In its texts, # stands for a number
// that is unique in the run, and @ for a table that belongs to the client.
type objectKind struct {
	name, marker, create, use, drop string
	// whilePresent and afterDrop are the SQLSTATEs that use must return; empty means success.
	whilePresent, afterDrop string
}

var objectKinds = []objectKind{
	{name: "sequence", marker: "relation s#", create: "CREATE SEQUENCE s#", use: "SELECT nextval('s#')",
		drop: "DROP SEQUENCE s#", afterDrop: "42P01"},
	{name: "table", marker: "relation t#", create: "CREATE TABLE t# (id serial PRIMARY KEY)",
		use:  "INSERT INTO t# DEFAULT VALUES",
		drop: "DROP TABLE t#", afterDrop: "42P01"},
	{name: "view", marker: "relation v#", create: "CREATE VIEW v# AS SELECT 1 AS v",
		use:  "INSERT INTO sink SELECT v FROM v#",
		drop: "DROP VIEW v#", afterDrop: "42P01"},
	{name: "index", marker: "relation i#", create: "CREATE UNIQUE INDEX i# ON @ (v) WHERE v = #",
		use:  "INSERT INTO @ (v) VALUES (#), (#)",
		drop: "DROP INDEX i#", whilePresent: "23505"},
	{name: "column", marker: "column c#", create: "ALTER TABLE @ ADD c# int", use: "INSERT INTO @ (c#) VALUES (1)",
		drop: "ALTER TABLE @ DROP c#", afterDrop: "42703"},
	{name: "enum", marker: "type e#", create: "CREATE TYPE e# AS ENUM ('1')",
		use:  "INSERT INTO sink VALUES ('1'::e#::text::int)",
		drop: "DROP TYPE e#", afterDrop: "42704"},
	{name: "domain", marker: "type d#", create: "CREATE DOMAIN d# AS int", use: "INSERT INTO sink VALUES (1::d#)",
		drop: "DROP DOMAIN d#", afterDrop: "42704"},
	{name: "schema", marker: "schema n#", create: "CREATE SCHEMA n#", use: "CREATE TABLE n#.t ()",
		drop: "DROP SCHEMA n# CASCADE", afterDrop: "3F000"},
	{name: "role", marker: "role chaos#", create: "CREATE ROLE chaos#", use: "ALTER ROLE chaos# CONNECTION LIMIT 1",
		drop: "DROP ROLE chaos#", afterDrop: "42704"},
	{name: "function", marker: "function f#", create: "CREATE FUNCTION f#() RETURNS int LANGUAGE sql AS 'SELECT 1'",
		use: "INSERT INTO sink VALUES (f#())", drop: "DROP FUNCTION f#", afterDrop: "42883"},
	{name: "trigger", marker: "trigger r#",
		create: "CREATE TRIGGER r# AFTER INSERT ON @ FOR EACH ROW WHEN (NEW.v = #) EXECUTE FUNCTION reject()",
		use:    "INSERT INTO @ (v) VALUES (#)", drop: "DROP TRIGGER r# ON @", whilePresent: "23514"},
	{name: "grant", marker: "grant g#", create: "CREATE SEQUENCE g#; GRANT USAGE ON g# TO app",
		use:  "SET LOCAL ROLE app; SELECT nextval('g#')",
		drop: "REVOKE USAGE ON g# FROM app", afterDrop: "42501"},
}

// catalogMarkers are the queries for the markers of objectKinds.
var catalogMarkers = []string{
	"SELECT 'relation ' || relname FROM pg_class WHERE oid >= 16384",
	"SELECT 'column ' || attname FROM pg_attribute WHERE attrelid IN ('own0'::regclass, 'own1'::regclass, 'own2'::regclass)",
	"SELECT 'type ' || typname FROM pg_type WHERE oid >= 16384",
	"SELECT 'schema ' || nspname FROM pg_namespace",
	"SELECT 'function ' || proname FROM pg_proc WHERE oid >= 16384",
	"SELECT 'trigger ' || tgname FROM pg_trigger",
	"SELECT 'role ' || rolname FROM pg_roles",
	"SELECT 'grant ' || relname FROM pg_class WHERE relkind = 'S' AND relacl::text LIKE '%app=U%'",
}

// planObjects adds the clients that create, use and drop objects, each step on a random node.
func (r *round) planObjects() {
	r.markerQueries = append(r.markerQueries, catalogMarkers...)
	r.setup = append(r.setup,
		"CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE check_violation; END'")
	for i := range nodes {
		table := fmt.Sprintf("own%d", i)
		r.setup = append(r.setup, "CREATE TABLE "+table+" (v bigint)")
		var clients []*client
		for node := range nodes {
			clients = append(clients, r.newClient(node))
			clients[node].impatient = true
		}
		r.background(i, func(c *client) { objectLifecycle(pick(c.rand, objectKinds), table, clients) })
	}
}

func objectLifecycle(k objectKind, table string, clients []*client) {
	random := clients[0].rand
	r := clients[0].r
	n := int64(r.number)*versionRange + r.lastID.Add(1)
	marker := []string{fill(k.marker, n)}

	// run executes one step. A step that changes the object also inserts a row, half of the time.
	run := func(verb, template string, facts op) bool {
		t := pick(random, clients).start(verb + " " + k.name)
		defer t.finish()

		t.creates = facts.creates
		t.drops = facts.drops
		t.mustFail = facts.mustFail
		sql := statements(strings.ReplaceAll(template, "@", table), n)
		if verb != "use" && t.c.oneIn(2) {
			sql = append(sql, t.insert("ledger"))
		}

		t.run(sql...)
		return t.outcome == committed || (verb == "use" && t.outcome == failed)
	}

	// The lifecycle stops after an unknown outcome, because the transaction could commit during a later step.
	if run("create", k.create, op{creates: marker}) && run("use", k.use, op{mustFail: k.whilePresent}) &&
		random.IntN(3) > 0 && run("drop", k.drop, op{drops: marker}) {
		run("use", k.use, op{mustFail: k.afterDrop})
	}
}
