package dumprules

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
)

// newerSettings lists the parameters that PostgreSQL 16, 17 and 18 added, that a session can set, and that seqd
// does not have.
var newerSettings = []string{
	"createrole_self_grant", "debug_logical_replication_streaming", "debug_parallel_query",
	"enable_distinct_reordering",
	"enable_group_by_reordering", "enable_presorted_aggregate", "enable_self_join_elimination", "event_triggers",
	"extension_control_path", "file_copy_method", "icu_validation_level", "io_combine_limit", "log_lock_failures",
	"md5_password_warnings", "output_plugin_libraries", "scram_iterations", "track_cost_delay_timing",
	"vacuum_buffer_usage_limit", "vacuum_max_eager_freeze_failure_rate", "vacuum_truncate",
}

// IgnoredSetting returns a warning if name is a parameter of a newer PostgreSQL that seqd ignores. Otherwise it
// returns nil. Scripts and dumps that set such a parameter must not fail.
func IgnoredSetting(name string) *sqlstate.Error {
	if !slices.ContainsFunc(newerSettings, func(s string) bool { return strings.EqualFold(s, name) }) {
		return nil
	}
	return sqlstate.Warningf(sqlstate.FeatureNotSupported, "seqd ignores parameter \"%s\"", name).
		WithHint("The parameter was added after PostgreSQL 15. Setting it has no effect, and its value is not stored.")
}
