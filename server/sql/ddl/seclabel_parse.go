package ddl

import (
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
	"time"

	"seqd/engine"
	"seqd/engine/sequence/timeorder"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// sequenceLabel is the set of options that a statement requests. Method resolve completes it.
type sequenceLabel struct {
	order     engine.Order
	audited   bool
	options   engine.LabelOptions
	specified map[string]bool // the names of the options to which the statement gives a value
	reset     map[string]bool // the names of the options in RESET (…)
	// hiddenSecret is set if the statement has a placeholder for the secret.
	hiddenSecret bool
}

// names reports whether the statement mentions an option.
func (l sequenceLabel) names(option string) bool { return l.specified[option] || l.reset[option] }

// labelOptions maps the name of each label option to the function that parses its value. Such a function returns
// false if the value is invalid. The hint describes the valid values. RESET passes the empty value, for which the
// function must store zero.
var labelOptions = map[string]struct {
	parse func(l *sequenceLabel, value string) bool
	hint  string
}{
	"order":   {parseOrder, "Use order=strict (the default) or order=node."},
	"audit":   {parseAudit, "Use audit=none (the default), or audit=blocks to record which session receives each range of values."},
	"values":  {parseValues, "Use values=plain (the default), values=time or values=shuffled."},
	"epoch":   {parseEpoch, "Specify a date with hyphens, as in epoch=2025-01-01, or the number of milliseconds (not seconds) since 1970, as in epoch=1735689600000."},
	"shift":   {parseShift, "Specify a number of bits from 8 to 32."},
	"secret":  {parseSecret, "Specify 32 hexadecimal digits, or omit the option to let seqd generate a secret."},
	"retain":  {parseRetain, "Specify a whole number of minutes, hours or days, as in retain=90min, retain=12h or retain=30d, or use retain=forever."},
	"offline": {parseOffline, "Specify a whole number of seconds, minutes or hours from 2s to 1h, as in offline=30s or offline=5min. To disable the option, use ALTER SEQUENCE ... RESET (offline)."},
}

const optionsHint = "The options are order, offline, audit, values, epoch, shift, secret and retain."

// parseParameters applies the list of WITH, SET or RESET to l.
func (l *sequenceLabel) parseParameters(list []parser.SeqParameter) error {
	l.specified, l.reset = map[string]bool{}, map[string]bool{}
	for _, p := range list {
		option, known := labelOptions[p.Name]
		switch {
		case !known:
			return sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized parameter \"%s\"", maskSecrets(p.Name)).WithHint(optionsHint)
		case l.names(p.Name):
			return sqlstate.Errorf(sqlstate.InvalidParameterValue, "parameter \"%s\" specified more than once", p.Name)
		case p.Reset:
			option.parse(l, "")
			l.reset[p.Name] = true
		default:
			if err := l.set(p.Name, p.Value); err != nil {
				return err
			}
		}
	}

	return nil
}

// set gives a value to a known option.
func (l *sequenceLabel) set(name, value string) *sqlstate.Error {
	l.specified[name] = true
	switch option := labelOptions[name]; {
	case name == "secret" && value == engine.HiddenSecret:
		l.hiddenSecret = true
	case !option.parse(l, value):
		return errOptionValue(name, value).WithHint("%s", option.hint)
	}

	return nil
}

// spacedEquals matches an equals sign together with the white space around it.
var spacedEquals = regexp.MustCompile(`\s*=\s*`)

// parseLabel parses the text of a label. A nil text (IS NULL) specifies no options.
func parseLabel(text *string) (sequenceLabel, error) {
	l := sequenceLabel{specified: map[string]bool{}}
	if text == nil {
		return l, nil
	}

	for word := range strings.FieldsSeq(spacedEquals.ReplaceAllString(*text, "=")) {
		name, value, _ := strings.Cut(word, "=")
		option, known := labelOptions[name]
		switch {
		case !known:
			return l, errInvalidLabel(*text).WithDetail("Option \"%s\" does not exist.", maskSecrets(name))
		case l.specified[name]:
			return l, errInvalidLabel(*text).WithDetail("Option \"%s\" is specified more than once.", name)
		}

		if err := l.set(name, value); err != nil {
			if name == "order" || name == "audit" { // Earlier releases report these options with 42602 (invalid_name).
				err = errInvalidLabel(*text).WithDetail("Option \"%s\" has an invalid value.", name).WithHint("%s", option.hint)
			}
			return l, err
		}
	}

	if len(l.specified) == 0 {
		return l, errInvalidLabel(*text).WithDetail("The label is empty. To remove a label, use IS NULL.")
	}

	return l, nil
}

func parseOrder(l *sequenceLabel, value string) (ok bool) {
	l.order, ok = engine.ParseOrder(value)
	return ok
}

func parseAudit(l *sequenceLabel, value string) bool {
	l.audited = value == "blocks"
	return l.audited || value == "none"
}

func parseValues(l *sequenceLabel, value string) (ok bool) {
	l.options.Values, ok = engine.ParseValueKind(value)
	return ok
}

// minNumericEpoch is the smallest epoch other than 0 that can be written as a number. A smaller number would be a time
// in early 1970, and is almost certainly meant as a year, a date such as 20250101, or a number of seconds.
const minNumericEpoch = 10_000_000_000

func parseEpoch(l *sequenceLabel, value string) bool {
	if date, err := time.Parse(time.DateOnly, value); err == nil {
		l.options.TimeEpoch = date.UnixMilli()
		return l.options.TimeEpoch >= 0
	}

	millis, err := strconv.ParseUint(value, 10, 63)
	l.options.TimeEpoch = int64(millis)
	return err == nil && (millis == 0 || millis >= minNumericEpoch)
}

func parseShift(l *sequenceLabel, value string) bool {
	shift, err := strconv.ParseUint(value, 10, 8)
	l.options.Shift = uint8(shift)
	return err == nil && shift >= timeorder.MinShift && shift <= timeorder.MaxShift
}

func parseSecret(l *sequenceLabel, value string) bool {
	secret, err := hex.DecodeString(value)
	copy(l.options.Secret[:], secret)
	return err == nil && len(secret) == len(l.options.Secret)
}

// durationUnits maps the units of the options "retain" and "offline" to seconds.
var durationUnits = map[string]uint64{"s": 1, "min": 60, "m": 60, "h": 60 * 60, "d": 24 * 60 * 60}

// parseDuration parses a whole number that is followed by a unit. It returns the number and the length of the unit in
// seconds. At least one of them is 0 if the text is invalid.
func parseDuration(value string) (n, unitSeconds uint64) {
	unit := strings.TrimLeft(value, "0123456789")
	n, err := strconv.ParseUint(strings.TrimSuffix(value, unit), 10, 32)
	if err != nil {
		return 0, 0
	}
	return n, durationUnits[unit]
}

func parseOffline(l *sequenceLabel, value string) bool {
	n, unit := parseDuration(value)
	seconds := n * unit
	l.options.Offline = uint32(seconds)
	return seconds >= engine.MinOffline && seconds <= engine.MaxOffline
}

func parseRetain(l *sequenceLabel, value string) bool {
	if value == "forever" {
		l.options.Retain = engine.RetainForever
		return true
	}

	n, unit := parseDuration(value)
	minutes := n * (unit / 60) // The unit "s" is invalid here.
	l.options.Retain = uint32(minutes)

	if l.options.Retain == engine.DefaultRetain {
		l.options.Retain = 0
	}

	return minutes > 0 && minutes < uint64(engine.RetainForever)
}

// possibleSecret matches the value of the option "secret". It also matches long hexadecimal numbers anywhere, in
// case the name of the option is misspelled. The first alternative matches the value of a numeric option that is too
// short to be a secret, and keeps it visible.
var possibleSecret = regexp.MustCompile(`(?i)((?:epoch|shift|retain|offline)\s*=\s*[-+]?[0-9]{1,30}(?:min|[smhd])?\b)|(secret\s*=\s*)\S+|[0-9a-f]{16,}`)

// maskSecrets hides the secrets in part of a label. Error messages use it because they also go to the server log.
func maskSecrets(text string) string {
	return possibleSecret.ReplaceAllStringFunc(text, func(match string) string {
		parts := possibleSecret.FindStringSubmatch(match)
		if parts[1] != "" {
			return match
		}
		return parts[2] + engine.HiddenSecret
	})
}

func errInvalidLabel(text string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InvalidName, "\"%s\" is not a valid security label", maskSecrets(text)).
		WithHint("A label is a list of name=value pairs, separated by spaces. " + optionsHint)
}

// errOptionValue reports that an option has an invalid value.
func errOptionValue(name, value string) *sqlstate.Error {
	if name == "secret" {
		return sqlstate.New(sqlstate.InvalidParameterValue, "invalid value for label option \"secret\"")
	}
	value = strings.TrimPrefix(maskSecrets(name+"="+value), name+"=")
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid value for label option \"%s\": \"%s\"", name, value)
}
