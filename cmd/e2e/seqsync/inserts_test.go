package seqsync

import (
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

// TestInsertsMustSucceed has one table for each reason why inserts can fail although the sequence is up to date.
func TestInsertsMustSucceed(t *testing.T) {
	t.Parallel()

	const schema = `
CREATE TABLE parent (id serial PRIMARY KEY); CREATE TABLE child (parent smallint REFERENCES parent);
CREATE TABLE checked (id bigserial CHECK (id > 0 AND 500 > id));
CREATE TABLE parted (id bigserial) PARTITION BY RANGE (id);
CREATE TABLE p1 PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (500); CREATE TABLE p2 PARTITION OF parted FOR VALUES FROM (600) TO (MAXVALUE);
CREATE TABLE two_checked (id serial, v int, CHECK (id < 500 AND v < 9));
CREATE TABLE two_keys (id serial, v text) PARTITION BY RANGE (id, v); CREATE TABLE k1 PARTITION OF two_keys FOR VALUES FROM (1, '') TO (500, ') TO (');
CREATE TABLE part_checked (id serial, v int) PARTITION BY LIST (v); CREATE TABLE c1 (v int, id int NOT NULL CHECK (id < 500)); ALTER TABLE part_checked ATTACH PARTITION c1 DEFAULT;
CREATE TABLE nested (id serial, v int) PARTITION BY LIST (v); CREATE TABLE n1 PARTITION OF nested DEFAULT PARTITION BY RANGE (id);
CREATE TABLE n2 PARTITION OF n1 FOR VALUES FROM (1) TO (500);
CREATE TABLE granted (id serial); GRANT INSERT ON granted TO inserter;
CREATE SEQUENCE foreign_seq; CREATE TABLE unusable (id int DEFAULT nextval('foreign_seq')); ALTER TABLE unusable OWNER TO inserter;
CREATE SEQUENCE masked; CREATE TABLE masks (id bigint PRIMARY KEY DEFAULT (1::bigint << 40) | nextval('masked')); INSERT INTO masks VALUES (1099511627777);
CREATE SEQUENCE viewed; CREATE TABLE base (id int PRIMARY KEY); CREATE VIEW v AS TABLE base; ALTER VIEW v ALTER id SET DEFAULT nextval('viewed');

CREATE TABLE ok_parted (id serial CHECK (id BETWEEN 1 AND 1000)) PARTITION BY RANGE (id);
CREATE TABLE q1 PARTITION OF ok_parted FOR VALUES FROM (1) TO (500); CREATE TABLE q2 PARTITION OF ok_parted FOR VALUES FROM (500) TO (1001);
CREATE TABLE ok_default (id serial CHECK (id < 5 OR id > 2)) PARTITION BY RANGE (id); CREATE TABLE q3 PARTITION OF ok_default DEFAULT;
CREATE TABLE ok_two (id serial, v int, CHECK (id > 0 AND v < 9)) PARTITION BY RANGE (id, v);
CREATE TABLE r1 PARTITION OF ok_two (CHECK (id <= 500)) FOR VALUES FROM (1, 0) TO (500, 5); CREATE TABLE r2 PARTITION OF ok_two FOR VALUES FROM (500, 5) TO (1000, MAXVALUE);
CREATE TABLE ok_years (id serial, year int) PARTITION BY RANGE (year);
CREATE TABLE y1 PARTITION OF ok_years (CHECK (id < 5)) FOR VALUES FROM (1) TO (2); CREATE TABLE y2 PARTITION OF ok_years FOR VALUES FROM (2) TO (3);
CREATE TABLE ok_inherited (id serial); CREATE TABLE heir (CHECK (id < 5)) INHERITS (ok_inherited);
CREATE TABLE ok_denied (id serial); GRANT INSERT ON ok_denied TO inserter;
CREATE SEQUENCE ok_coalesce; CREATE TABLE c (id bigint PRIMARY KEY DEFAULT coalesce(nullif(current_setting('a.id', true), '')::bigint, nextval('ok_coalesce')));
INSERT INTO c VALUES (50);
CREATE SEQUENCE ok_empty; CREATE TABLE e (id bigint PRIMARY KEY DEFAULT 1024 | nextval('ok_empty'));
CREATE TABLE ok_viewed (id serial); CREATE VIEW w1 AS TABLE ok_viewed; CREATE VIEW w2 AS TABLE w1; ALTER VIEW w2 ALTER id SET DEFAULT nextval('ok_viewed_id_seq');
CREATE TABLE ok_placeholder (id serial PRIMARY KEY); INSERT INTO ok_placeholder VALUES (7), (999999998), (999999999), (2147483647);
CREATE SEQUENCE ok_down INCREMENT -1; CREATE TABLE d (id int PRIMARY KEY DEFAULT nextval('ok_down')); INSERT INTO d VALUES (-7), (-999999);`

	// A problem that the source has too is only a note.
	const unlimited = `;
DROP TABLE child, checked, parted, two_checked, two_keys, part_checked, nested; CREATE TABLE checked (id bigserial); CREATE TABLE parted (id bigserial);
CREATE TABLE two_checked (id serial); CREATE TABLE two_keys (id serial); CREATE TABLE part_checked (id serial); CREATE TABLE nested (id serial)`

	from := tooltest.InPostgres(t, "DROP ROLE IF EXISTS inserter; CREATE ROLE inserter LOGIN;"+schema+
		"SELECT setval('parent_id_seq', 32700); GRANT USAGE ON granted_id_seq TO inserter")
	to := tooltest.InPostgres(t, schema)
	out := tooltest.Sync(from, to, 1, "--dry-run")
	tooltest.WantLine(t, out, "note", "public.child.parent", "only 67 more")
	tooltest.WantLine(t, out, "note", "public.checked.id", "500 is outside CHECK constraint")
	tooltest.WantLine(t, out, "note", "public.nested.id", "500 is outside the partition bounds")
	tooltest.WantLine(t, out, "note", "GRANT USAGE ON SEQUENCE public.foreign_seq TO inserter")
	tooltest.WantLine(t, tooltest.Sync(from, to, 1, "--dry-run", "--margin", "600"),
		"failed", "public.checked.id", "only 0 more")
	from.Exec("GRANT USAGE ON foreign_seq TO inserter" + unlimited)
	out = tooltest.Sync(from, to, 1)
	tooltest.WantLine(t, out, "failed", "public.child.parent", "only 67 more")
	tooltest.WantLine(t, out, "failed", "public.checked.id", "500 is outside CHECK constraint")
	tooltest.WantLine(t, out, "failed", "public.parted.id", "500 is outside the partition bounds")
	tooltest.WantLine(t, out, "failed", "public.two_checked.id", "500 is outside CHECK constraint")

	for _, table := range []string{"two_keys", "part_checked", "nested"} {
		tooltest.WantLine(t, out, "failed", "public."+table+".id", "500 is outside the partition bounds")
	}

	tooltest.WantLine(t, out, "failed", "GRANT USAGE ON SEQUENCE public.granted_id_seq TO inserter")
	tooltest.WantLine(t, out, "failed", "GRANT USAGE ON SEQUENCE public.foreign_seq TO inserter")
	tooltest.WantLine(t, out, "note", "public.masks.id")
	tooltest.WantLine(t, out, "note", "public.v.id", "OWNED BY")

	to.Exec("ALTER SEQUENCE viewed OWNED BY base.id; INSERT INTO base VALUES (50)")
	from.Exec("ALTER SEQUENCE viewed OWNED BY base.id")
	out = tooltest.Sync(from, to, 0, "--only", "ok_*,viewed")
	tooltest.WantLine(t, out, "note", "public.ok_placeholder.id contains 999999998")
	tooltest.WantLine(t, out, "note", "public.ok_denied_id_seq TO inserter")
	tooltest.WantLine(t, out, "note", "public.e.id was not checked")
	to.WantNext(map[string]int64{"ok_coalesce": 51, "ok_placeholder_id_seq": 8, "ok_down": -8, "viewed": 51})
}

func TestConstraintsInSeqd(t *testing.T) {
	t.Parallel()
	const schema = "CREATE TABLE a (id serial PRIMARY KEY CHECK (id > 0)); CREATE TABLE b (id serial PRIMARY KEY CHECK (id <= 9))"
	out := tooltest.Sync(tooltest.InPostgres(t, schema+"; ALTER TABLE b DROP CONSTRAINT b_id_check"),
		tooltest.InSeqd(t, schema), 1)
	tooltest.WantLine(t, out, "failed", "public.b.id", "10 is outside CHECK constraint")
	tooltest.WantLine(t, out, "1 up to date, 1 failed")
}
