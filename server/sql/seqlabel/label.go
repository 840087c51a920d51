package seqlabel

import (
	"regexp"
	"strings"

	"seqd/engine"
)

// Label holds the values of all options. The zero Label has every option at its default.
type Label struct {
	Order   engine.Order
	Audited bool
	engine.LabelOptions
}

// Of returns the options of a sequence. The option "audit" is stored outside the sequence, so the caller passes it.
func Of(seq *engine.Sequence, audited bool) Label {
	l := Label{Order: seq.Order, Audited: audited}
	if seq.Options != nil {
		l.LabelOptions = *seq.Options
	}
	return l
}

// Text returns the text of the security label, or "" if all options have their defaults. Unless showSecret is set, a
// placeholder replaces the secret.
func (l Label) Text(showSecret bool) string {
	var words []string
	for _, o := range Options {
		switch {
		case !o.presentIn(&l):
		case o.Secret && !showSecret:
			words = append(words, o.Name+"="+engine.HiddenSecret)
		default:
			words = append(words, o.Name+"="+o.field.format(&l))
		}
	}

	return strings.Join(words, " ")
}

// Logged yields the name and the value of each option that the audit log shows. It never yields a secret.
func (l Label) Logged(yield func(name, value string) bool) {
	for _, o := range Options {
		shown := o.logsDefault || o.presentIn(&l)
		if !shown || o.Secret {
			continue
		}

		format := o.field.format
		if o.logFormat != nil {
			format = o.logFormat
		}
		if !yield(o.Name, format(&l)) {
			return
		}
	}
}

// possibleSecret matches the value of a secret option. It also matches long hexadecimal numbers anywhere, in case the
// name of the option is misspelled. The first alternative matches the value of a numeric option that is too short to
// be a secret, and keeps it visible.
var possibleSecret = regexp.MustCompile(`(?i)` +
	`(` + anyName(func(o *Option) bool { return o.numeric }) + `\s*=\s*[-+]?[0-9]{1,30}(?:min|[smhd])?\b)|` +
	`(` + anyName(func(o *Option) bool { return o.Secret }) + `\s*=\s*)\S+|` +
	`[0-9a-f]{16,}`)

// anyName returns a regular expression that matches the name of each selected option.
func anyName(selected func(*Option) bool) string {
	var names []string
	for _, o := range Options {
		if selected(o) {
			names = append(names, o.Name)
		}
	}

	return "(?:" + strings.Join(names, "|") + ")"
}

// MaskSecrets hides the secrets in part of a label. Error messages use it because they also go to the server log.
func MaskSecrets(text string) string {
	return possibleSecret.ReplaceAllStringFunc(text, func(match string) string {
		parts := possibleSecret.FindStringSubmatch(match)
		if parts[1] != "" {
			return match
		}
		return parts[2] + engine.HiddenSecret
	})
}
