package settings

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
)

// ignored holds the parameters that can change a result in PostgreSQL but have no effect in seqd. Each entry lists
// the values that match seqd's behavior. Any other value causes a warning, or an error if changesAnswers lists the
// parameter. The hint says what seqd does instead. TestEverySettingIsClassified checks that no parameter is overlooked.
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
	"session_preload_libraries": {[]string{"", `""`}, "seqd does not load libraries."},
	"timezone_abbreviations": {[]string{"Default"},
		"seqd always uses the Default set of time zone abbreviations. Use a full time zone name or a UTC offset instead."},
	"track_activities": {[]string{"on"}, "pg_stat_activity always shows the current statement."},
	"xmloption":        {[]string{"content"}, "seqd does not check that an xml value is a document. Use the value content."},
}

// changesAnswers lists the parameters of ignored that would make a query return a wrong answer. Unlike with
// onlySupported, another value remains valid where it is already stored for a role, a database or a function.
var changesAnswers = []string{"timezone_abbreviations", "xmloption"}

// isIgnored reports whether a value is valid, and has an effect only in PostgreSQL. It returns the value as SHOW prints
// it.
func isIgnored(key, value string) (string, bool) {
	x, ok := ignored[key]
	if !ok {
		return "", false
	}

	value, err := Canonical(key, value)
	return value, err == nil && !slices.Contains(x.matching, value)
}

// CheckObeyed returns an error if seqd would ignore a new value of a parameter, and give wrong answers as a result.
func CheckObeyed(name, value string) error {
	key := strings.ToLower(name)
	value, ok := isIgnored(key, value)
	if !ok || !slices.Contains(changesAnswers, key) {
		return nil
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support \"%s\" = %s", key, value).
		WithHint("%s", ignored[key].hint)
}

// Warning returns a warning if a parameter's value would change results in PostgreSQL but has no effect in seqd.
// Otherwise it returns nil.
func Warning(name, value string) *sqlstate.Error {
	key := strings.ToLower(name)
	value, ok := isIgnored(key, value)
	if !ok {
		return nil
	}

	return sqlstate.Warningf(sqlstate.FeatureNotSupported,
		"setting \"%s\" to \"%s\" has no effect in seqd", key, value).
		WithHint("%s", ignored[key].hint)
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
