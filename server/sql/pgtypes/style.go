package pgtypes

import (
	"strings"
	"time"

	"seqd/server/sql/meter"
)

// DateOrder is the order of day, month and year in a date.
type DateOrder byte

// The field orders that the DateStyle setting accepts.
const (
	MDY DateOrder = iota
	DMY
	YMD
)

// Style holds the session settings that control how values are parsed and formatted. Functions of this package that
// take no Style use Default.
type Style struct {
	Dates string // ISO, Postgres, SQL or German
	Order DateOrder
	// Escape selects the legacy escape format for bytea output.
	Escape    bool
	Intervals string // postgres, postgres_verbose, sql_standard or iso_8601
	// FloatDigits is extra_float_digits. A value above 0 selects the shortest exact representation.
	FloatDigits int
	Zone        *time.Location
	// QuoteAll quotes every identifier in the name of an object. It is nil unless quote_all_identifiers is on.
	QuoteAll func(name string) string
	// Now returns the transaction's start time in microseconds since 2000-01-01, for special inputs such as "now"
	// and "today". If Now is nil, those inputs are not accepted.
	Now func() int64
	// Verbatim makes ParseText accept any text for an opaque type other than a range or hstore, and keep it unchanged.
	// Stored rows and expressions can contain such text, and a dump must be able to restore it.
	Verbatim bool
	// Limits provides the Meter for the input and output of large values. If it is nil, there are no limits. The
	// methods that return no error panic when the Meter ends the statement (see meter.Catch). Every method releases
	// its memory when it returns, so the caller must account for a result that it keeps.
	Limits meter.Source
}

func (s *Style) meter() *meter.Meter {
	if s.Limits == nil {
		return nil
	}
	return s.Limits.Meter()
}

// Name returns the name of an object, which has quotes where it needs them, as quote_all_identifiers shows it.
func (s *Style) Name(name string) string {
	if s.QuoteAll == nil {
		return name
	}
	return s.QuoteAll(name)
}

// Default is the Style of PostgreSQL's default settings, with UTC as the time zone.
var Default = &Style{Dates: "ISO", Intervals: "postgres", FloatDigits: 1, Zone: time.UTC}

// ParseDateStyle splits a value of the DateStyle setting into the output format and the field order.
func ParseDateStyle(s string) (dates string, order DateOrder) {
	dates, word, _ := strings.Cut(s, ", ")
	switch word {
	case "DMY":
		order = DMY
	case "YMD":
		order = YMD
	}

	return dates, order
}

// AppendText is Style.AppendText in the default style.
func AppendText(dst []byte, typ OID, v Value) []byte { return Default.AppendText(dst, typ, v) }

// TextOf is Style.TextOf in the default style.
func TextOf(typ OID, v Value) string { return Default.TextOf(typ, v) }

// ParseText is Style.ParseText in the default style.
func ParseText(typ OID, s string) (Value, error) { return Default.ParseText(typ, s) }

// XMLSchema formats a date or timestamp in the XML Schema format that JSON output uses: 2020-07-01T12:00:00+02:00.
func (s *Style) XMLSchema(typ OID, v Value) string {
	iso := *s
	iso.Dates = "ISO"

	text := iso.TextOf(typ, v)
	if typ == Date || len(text) < 11 || text[len(text)-1] == 'y' { // infinity
		return text
	}

	text = strings.Replace(text, " ", "T", 1)
	if typ != Timestamptz {
		return text
	}

	body, era, bc := strings.Cut(text, " ")
	if body[len(body)-3] == '+' || body[len(body)-3] == '-' {
		body += ":00"
	}
	if bc {
		body += " " + era
	}

	return body
}
