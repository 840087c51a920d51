package e2e

import (
	"testing"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestPositionsThroughFollower checks that pg_sequences shows exact positions, although the follower fetches them in
// bulk, and the leader has reserved values beyond them.
func TestPositionsThroughFollower(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	dsn := freshFollower(t).DSN()
	sqltest.Run(t, dsn, `DO $$BEGIN FOR i IN 1..300 LOOP
		EXECUTE format('CREATE SEQUENCE s%s START %s', i, i); END LOOP; END$$`)

	c := sqltest.Connect(t, dsn)
	for round := range 2 {
		sqltest.Run(t, dsn, "SELECT nextval(seqrelid) FROM pg_sequence WHERE seqstart % 3 = 0")
		exact := sqltest.Value[int](c, `SELECT count(*) FROM pg_sequences
			WHERE last_value IS NOT DISTINCT FROM CASE start_value % 3 WHEN 0 THEN start_value + $1 END`, round)
		if exact != 300 {
			t.Errorf("round %d: %d of 300 positions are exact", round, exact)
		}
	}
}
