package dumprules

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// A default that seqd cannot evaluate is not simply dropped, because later INSERT statements would then store NULL
// without any error. It is replaced by a call of current_setting with the name of a setting that does not exist.
// This call fails in PostgreSQL and in older seqd releases too, so it remains safe if the table is dumped again.

// skippedDefault is the prefix of the setting's name. The original expression follows it.
const skippedDefault = "seqd skipped this default: "

// FailingDefault returns the expression that replaces a default that seqd cannot evaluate. typ is the name of the
// column's type.
func FailingDefault(original, typ string) string {
	return "pg_catalog.current_setting('" + skippedDefault +
		strings.ReplaceAll(strings.TrimSpace(original), "'", "''") + "')::" + typ
}

// CheckSetting returns an error if name is the setting that a FailingDefault reads.
func CheckSetting(name string) error {
	original, ok := strings.CutPrefix(name, skippedDefault)
	if !ok {
		return nil
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd cannot evaluate the column default %s", original).
		WithDetail("The default came from a dump, and needs a function, type or other object that seqd does not have.").
		WithHint("Give the column a value, or replace the default with ALTER TABLE ... ALTER COLUMN ... SET DEFAULT.")
}
