package daemon

import "testing"

// TestStatSequencesAtTheEdges checks that counts do not overflow, that the position follows each setval, and that a
// numeric column counts as a limit.
func TestStatSequencesAtTheEdges(t *testing.T) {
	row := func(columns, sequence string) string {
		return "; SELECT " + columns + " FROM seqd.stat_sequences() WHERE sequencename = '" + sequence + "'"
	}

	const far = "SELECT setval('far', 1), setval('far', 9000000000000000000);"
	answers(t, startSQL(t).connect("postgres"), []answer{
		{"CREATE SEQUENCE far CACHE 5; CREATE SEQUENCE s MAXVALUE 100; CREATE SEQUENCE n; SELECT 1", "1"},
		{"SELECT nextval('far'), nextval('s'), nextval('n')", "1 1 1"},
		{"DISCARD SEQUENCES;" + far + far + row("skipped, skipped_by_setval", "far"),
			"9223372036854775807 9223372036854775807"},
		{"SELECT setval('s', 95, false)" + row("values_left", "s"), "6"},
		{"SELECT setval('s', 5)" + row("values_left", "s"), "95"},
		{"CREATE TABLE wide (a numeric DEFAULT nextval('n'), b numeric(19) DEFAULT nextval('n'))" +
			row("limited_by", "n"), "MAXVALUE"},
		{"CREATE TABLE t (id numeric(5,2) DEFAULT nextval('n'))" + row("limited_by, values_left", "n"),
			"t.id numeric(5,2) 998"},
	})
}

// TestWhoWithOrderPerNode checks that seqd.who mentions the node cache as a possible reason for a missing record.
func TestWhoWithOrderPerNode(t *testing.T) {
	answers(t, startSQL(t).connect("postgres"), []answer{
		{"CREATE SEQUENCE s; SELECT setval('s', 10)", "10"},
		{"SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node audit=blocks'; SELECT 1", "1"},
		{"SELECT outcome LIKE '%taken it ahead%' FROM seqd.who('s', 5)", "t"},
	})
}
