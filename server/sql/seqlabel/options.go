// Package seqlabel describes the sequence options that PostgreSQL does not have. They appear as a security label,
// because pg_dump writes labels by default.
//
// Each option has one row in the table Options. WITH, SET, RESET, SECURITY LABEL, the hints, the dumped label and the
// audit log all derive from that table. The rules for combining options are in package ddl.
package seqlabel

import (
	"slices"
	"strings"

	"seqd/engine"
)

// Option describes one option.
type Option struct {
	Name string
	Hint string // Describes the valid values.

	// Requires is the kind of values that the option configures. It is PlainValues if the option needs no such kind.
	Requires engine.ValueKind
	// Secret is set if the value must never appear in an error or a log.
	Secret bool

	numeric     bool // A long number in an error is this option's value, and not a secret.
	logsDefault bool // The audit log shows the option even if it has its default.

	field     field
	logFormat func(*Label) string // Formats the value for the audit log, if that differs from the label.
}

// Options lists all options, in the order in which a label shows them.
var Options = []*Option{
	{
		Name:        "order",
		Hint:        "Use order=strict (the default) or order=node.",
		logsDefault: true,
		field:       fieldOf(func(l *Label) *engine.Order { return &l.Order }, engine.ParseOrder, engine.Order.String),
	},
	{
		Name: "offline",
		Hint: "Specify a whole number of seconds, minutes or hours from 2s to 1h, as in offline=30s or offline=5min. " +
			"To disable the option, use ALTER SEQUENCE ... RESET (offline).",
		numeric: true,
		field:   fieldOf(func(l *Label) *uint32 { return &l.Offline }, parseOffline, engine.FormatOffline),
	},
	{
		Name:  "audit",
		Hint:  "Use audit=none (the default), or audit=blocks to record which session receives each range of values.",
		field: fieldOf(func(l *Label) *bool { return &l.Audited }, parseAudit, formatAudit),
	},
	{
		Name: "values",
		Hint: "Use values=plain (the default), values=time or values=shuffled.",
		field: fieldOf(func(l *Label) *engine.ValueKind { return &l.Values },
			engine.ParseValueKind, engine.ValueKind.String),
	},
	{
		Name: "epoch",
		Hint: "Specify a date with hyphens, as in epoch=2025-01-01, " +
			"or the number of milliseconds (not seconds) since 1970, as in epoch=1735689600000.",
		Requires:  engine.TimeValues,
		numeric:   true,
		field:     fieldOf(func(l *Label) *int64 { return &l.TimeEpoch }, parseEpoch, formatEpoch),
		logFormat: func(l *Label) string { return formatMillis(l.TimeEpoch) },
	},
	{
		Name:     "shift",
		Hint:     "Specify a number of bits from 8 to 32.",
		Requires: engine.TimeValues,
		numeric:  true,
		field:    fieldOf(func(l *Label) *uint8 { return &l.Shift }, parseShift, formatShift),
	},
	{
		Name:     "secret",
		Hint:     "Specify 32 hexadecimal digits, or omit the option to let seqd generate a secret.",
		Requires: engine.ShuffledValues,
		Secret:   true,
		field:    fieldOf(func(l *Label) *[16]byte { return &l.Secret }, parseSecret, formatSecret),
	},
	{
		Name: "keys",
		Hint: "Use keys=counters to require a key in every call, or keys=gapless to require a key and a request ID. " +
			"To remove the option, use ALTER SEQUENCE ... RESET (keys).",
		field: fieldOf(func(l *Label) *engine.KeyUse { return &l.Keys }, engine.ParseKeyUse, engine.KeyUse.String),
	},
	{
		Name: "retain",
		Hint: "Specify a whole number of minutes, hours or days, as in retain=90min, retain=12h or retain=30d, " +
			"or use retain=forever.",
		numeric: true,
		field:   fieldOf(func(l *Label) *uint32 { return &l.Retain }, parseRetain, engine.FormatRetain),
	},
}

// Lookup returns the option with the given name.
func Lookup(name string) (*Option, bool) {
	i := slices.IndexFunc(Options, func(o *Option) bool { return o.Name == name })
	if i < 0 {
		return nil, false
	}
	return Options[i], true
}

// Hint returns a sentence that names all options.
func Hint() string {
	var names []string
	for _, o := range Options {
		names = append(names, o.Name)
	}

	last := len(names) - 1
	return "The options are " + strings.Join(names[:last], ", ") + " and " + names[last] + "."
}

// Set gives the option a value in l, and reports whether the value is valid.
func (o *Option) Set(l *Label, value string) bool { return o.field.parse(l, value) }

// Reset clears the option in l.
func (o *Option) Reset(l *Label) { o.Copy(l, &Label{}) }

// Copy gives the option in to the value that it has in from.
func (o *Option) Copy(to, from *Label) { o.field.copy(to, from) }

// presentIn reports whether a label shows the option. An option of a kind of values has no fixed default, so it is
// shown whenever the sequence has that kind.
func (o *Option) presentIn(l *Label) bool {
	if o.Requires != engine.PlainValues {
		return l.Values == o.Requires
	}
	return !o.field.isZero(l)
}

// field accesses the one field of a Label that stores an option.
type field struct {
	parse  func(l *Label, value string) bool
	format func(l *Label) string
	copy   func(to, from *Label)
	isZero func(l *Label) bool
}

// fieldOf combines the address of a field with the parser and the printer of its values.
func fieldOf[T comparable](in func(*Label) *T, parse func(string) (T, bool), format func(T) string) field {
	var zero T
	return field{
		parse: func(l *Label, value string) (ok bool) {
			*in(l), ok = parse(value)
			return ok
		},
		format: func(l *Label) string { return format(*in(l)) },
		copy:   func(to, from *Label) { *in(to) = *in(from) },
		isZero: func(l *Label) bool { return *in(l) == zero },
	}
}
