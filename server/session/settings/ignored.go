package settings

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
)

// ignored holds the parameters that can change a result in PostgreSQL but have no effect in seqd. Each entry lists
// the values that match seqd's behavior. Any other value is accepted with a warning, and the hint says what seqd does
// instead. TestEverySettingIsClassified checks that no parameter is overlooked.
var ignored = map[string]struct {
	matching []string
	hint     string
}{
	"allow_system_table_mods":           {[]string{"off"}, "The structure of the system catalogs cannot be changed."},
	"compute_query_id":                  {[]string{"auto", "off"}, "seqd does not compute query identifiers."},
	"local_preload_libraries":           {[]string{"", `""`}, "seqd does not load libraries."},
	"log_parameter_max_length_on_error": {[]string{"0"}, "Error messages do not list the values of bind parameters."},
	"password_encryption": {[]string{"scram-sha-256"},
		"Passwords are always stored as SCRAM-SHA-256 verifiers."},
	"quote_all_identifiers":     {[]string{"off"}, "Identifiers are quoted only where necessary."},
	"session_preload_libraries": {[]string{"", `""`}, "seqd does not load libraries."},
	"timezone_abbreviations": {[]string{"Default"},
		"seqd always uses the Default set of time zone abbreviations. Use a full time zone name or a UTC offset instead."},
	"track_activities": {[]string{"on"}, "pg_stat_activity always shows the current statement."},
	"xmloption":        {[]string{"content"}, "seqd does not check that an xml value is a document."},
}

// Warning returns a warning if a parameter's value would change results in PostgreSQL but has no effect in seqd.
// Otherwise it returns nil.
func Warning(name, value string) *sqlstate.Error {
	key := strings.ToLower(name)
	x, ok := ignored[key]
	if !ok {
		return nil
	}

	value, err := Canonical(key, value)
	if err != nil || slices.Contains(x.matching, value) {
		return nil
	}

	return sqlstate.Warningf(sqlstate.FeatureNotSupported,
		"setting \"%s\" to \"%s\" has no effect in seqd", key, value).
		WithHint("%s", x.hint)
}

// StartupWarnings returns the result of Warning for each of the session's defaults that needs a warning.
func (s *Set) StartupWarnings() (warnings []*sqlstate.Error) {
	for _, e := range s.base {
		if w := Warning(e.key, e.value); w != nil {
			warnings = append(warnings, w)
		}
	}
	return warnings
}
