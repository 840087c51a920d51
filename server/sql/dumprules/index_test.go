package dumprules_test

import "testing"

// TestIndexWithWrongOperatorClass loads an index as release 0.5.0 dumps it after a change of the column's type.
func TestIndexWithWrongOperatorClass(t *testing.T) {
	runScript(t, `
		CREATE TABLE t (a int)
		CREATE INDEX h ON t (a varchar_pattern_ops) => 42804
		`+pgDump+`
		CREATE UNIQUE INDEX i ON t (a varchar_pattern_ops)
		RESET check_function_bodies
		INSERT INTO t VALUES (1), (1) => 23505
		CREATE INDEX j ON t (a varchar_pattern_ops) => 42804`)
}
