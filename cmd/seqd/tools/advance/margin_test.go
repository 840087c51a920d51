package advance

import "testing"

func TestMargin(t *testing.T) {
	for name, c := range map[string]struct {
		options, column string
		margin          *uint64
		want            string
	}{
		"default":           {"", "5::int8", nil, "1000006"},
		"integer column":    {"", "5::int4", nil, "1000006"},
		"smallint column":   {"", "67::int2", nil, "395"},
		"narrow sequence":   {"MAXVALUE 10005", "5::int8", nil, "106"},
		"counts increments": {"INCREMENT 1000", "1::int8", nil, "1000001001"},
		"blocks in integer": {"INCREMENT 1000", "1::int4", nil, "21475001"},
		"descending":        {"INCREMENT -1", "(-68)::int2", nil, "-396"},
		"beyond the column": {"; SELECT setval('s', 40000)", "5::int2", nil, "40001"},
		"none":              {"", "5::int8", new(uint64(0)), "6"},
		"explicit":          {"", "5::int2", new(uint64(5000)), "5006"},
		"explicit, narrow":  {"MAXVALUE 10005", "5::int8", new(uint64(5000)), "106"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s "+c.options)
			l.sql(l.shop, "CREATE TABLE t AS SELECT "+c.column+" AS id")
			l.seqd.Hold()

			l.run(Options{Resume: true, Margin: c.margin}, plain("s", "SELECT id FROM t"), "The hold has ended")
			l.want("SELECT nextval('s'), nextval('s', 'k') = seqstart FROM pg_sequence", "[["+c.want+" t]]")
		})
	}
}

// An archive's column limits nothing once the IDs have outgrown it.
func TestMarginIgnoresAnOutgrownColumn(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s")
	l.sql(l.shop, "CREATE TABLE old AS SELECT 5::int2 AS id; CREATE TABLE t AS SELECT 40000::int8 AS id")
	l.seqd.Hold()

	l.wantEnd(plain("s", "SELECT id FROM old", "SELECT id FROM t"))
	l.want("SELECT nextval('s')", "[[1040001]]")
}
