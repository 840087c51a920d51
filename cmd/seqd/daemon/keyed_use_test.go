package daemon

import "testing"

// TestStatSequencesCountsKeys checks that calls with a key count as use, but do not move the sequence's own position.
func TestStatSequencesCountsKeys(t *testing.T) {
	const rows = `SELECT string_agg(concat_ws('/', sequencename, last_value, values_left, values_given, per_second > 0,
		last_drawn IS NOT NULL), ' ' ORDER BY sequencename) FROM seqd.stat_sequences()`
	answers(t, startSQL(t).connect("postgres"), []answer{
		{`CREATE EXTENSION seqd_keys; CREATE SEQUENCE keyed MAXVALUE 2; CREATE SEQUENCE loaded MAXVALUE 9;
			CREATE SEQUENCE mixed MAXVALUE 9; CREATE SEQUENCE unused; SELECT 1`, "1"},
		{"SELECT nextvals('keyed', '{a,a,b}'), nextval('mixed'), nextval('mixed', 'a', 'r')", "{1,2,1} 1 1"},
		{"SELECT nextval('keyed', 'a')", "2200H"},
		{"INSERT INTO sequence_keys VALUES ('loaded', 'a', 5); SELECT 1", "1"},
		{rows, "keyed/2/3/t/t loaded/9/f mixed/1/8/2/t/t"},
	})
}
