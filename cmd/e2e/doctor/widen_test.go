package doctor

import "strings"

// fails runs a psql script that must fail with the given texts.
func (p testDatabase) fails(script string, wanted ...string) {
	p.Helper()
	out, err := p.psql(script)
	if err == nil {
		p.Errorf("the script succeeded:\n%s", script)
	}
	p.contains(out, wanted...)
}

// testWidenTriggers ignores the obstacles, so that step 2 fails. Inserts must still work, and the undo SQL must restore
// the table.
func testWidenTriggers(p testDatabase) {
	p.conn.Exec(`CREATE TABLE orders (id serial PRIMARY KEY, n int); INSERT INTO orders (n) VALUES (1);
CREATE FUNCTION set_id() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.id := NEW.id + 100; RETURN NEW; END';
CREATE TRIGGER "zzü" BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION set_id();
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER skip BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION skip();
CREATE RULE keep AS ON DELETE TO orders DO INSTEAD NOTHING; ALTER TABLE orders ADD CONSTRAINT large CHECK (n > 5) NOT VALID;
CREATE INDEX digit ON orders ((id % 10)); ALTER INDEX digit ALTER COLUMN 1 SET STATISTICS 500`)

	before := p.value(definitions)
	script := p.doctor(0, "--widen", "orders_id_seq")
	p.contains(script, `Obstacle: The trigger "zzü" on public.orders is affected`,
		"Obstacle: The trigger skip on public.orders can fire",
		"Obstacle: The rule keep", "Obstacle: The constraint large",
		"index digit does not inherit its statistics target")
	p.fails(strings.Replace(script, "RAISE 'edit", "RAISE NOTICE 'edit", 1), "ERROR:  step 2 makes no progress")
	p.conn.Exec("INSERT INTO orders (n) VALUES (6)")
	_, undo, _ := strings.Cut(script, "without the leading dashes:")
	p.conn.Exec(strings.ReplaceAll(undo, "\n-- ", "\n"))
	p.expect(definitions, before)
}

// testWidenLaterObjects changes the schema after the script was printed. It also passes a name with double quotes.
func testWidenLaterObjects(p testDatabase) {
	p.conn.Exec(`CREATE SCHEMA "Sales"; CREATE TABLE "Sales"."Order" (id serial PRIMARY KEY); CREATE TABLE item (o int REFERENCES "Sales"."Order")`)
	script := p.doctor(0, "--widen", `"Sales"."Order_id_seq"`)
	p.conn.Exec("CREATE UNIQUE INDEX later ON item (o); ALTER TABLE item ADD CONSTRAINT positive CHECK (o > 0), ALTER o SET NOT NULL")
	p.fails(script, "step 4 would drop objects that were added to public.item.o",
		"index public.later", "positive on public.item", "NOT NULL")
	p.expect("to_regclass('later')", "later")
}

// testCasts checks that a narrowing cast in a default is a limit, and that inserts work after a fix.
func testCasts(p testDatabase) {
	p.conn.Exec(`CREATE SEQUENCE a; CREATE TABLE wide (id bigint DEFAULT nextval('a')::int);
CREATE SEQUENCE b; CREATE TABLE narrow (id int DEFAULT nextval('b')::int);
CREATE SEQUENCE c AS int; CREATE TABLE label (id text DEFAULT 'A' || nextval('c')::int);
SELECT setval(s, 2147483647) FROM unnest('{a,b,c}'::regclass[]) s`)

	p.contains(p.doctor(1, "--fix", "--yes", "--include", "ends", "--fail-on", "critical"),
		"Remove the cast to integer or smallint from the default of public.label.id")
	p.conn.Exec("INSERT INTO wide DEFAULT VALUES; INSERT INTO narrow DEFAULT VALUES; DROP TABLE label; DROP SEQUENCE c")
	p.doctor(0, "--fail-on", "warning")
}
