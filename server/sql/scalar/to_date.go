package scalar

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// ReadResult is a date and time that ReadTime has parsed.
type ReadResult struct {
	Days   int64 // Days since 2000-01-01.
	Micros int64 // Microseconds since midnight.
	// East is the offset in seconds east of UTC, if the format includes one.
	East  int64
	Zoned bool
	// Precision is the number of fractional digits that the format specifies with FF1 to FF6, or 0 if it specifies
	// none.
	Precision int32
}

// Timestamp returns the date and time as a timestamp, ignoring the offset.
func (t ReadResult) Timestamp() (Value, error) {
	if max(t.Days, -t.Days) > math.MaxInt64/pgtypes.MicrosPerDay-1 {
		return Value{}, timestampOutOfRange
	}
	return InRange(pgtypes.NewInt(t.Days*pgtypes.MicrosPerDay + t.Micros))
}

// dateConvention identifies the calendar (Gregorian or ISO week) that a field belongs to. A format cannot mix the two.
type dateConvention byte

const (
	anyConvention dateConvention = iota
	gregorian
	weekDate
)

// readFields holds the fields that have been parsed from the input. A field that is 0 was not found.
type readFields struct {
	convention                     dateConvention
	hour, minute, second, sinceDay int64
	milli, micro                   int64
	precision                      int32 // Number of digits, from FF1 to FF6.
	pm, bc                         int64
	twelve                         bool // Whether the hour uses the 12-hour clock.
	year, yearDigits, century      int64
	month, day, yearday, weekday   int64 // weekday 1 is Sunday
	week, weekOfMonth, julian      int64
	ignored                        int64
	sign, zoneHour, zoneMinute     int64
}

// numberField describes a numeric field of a format.
type numberField struct {
	to         func(*readFields) *int64
	width      int
	convention dateConvention
}

var numberFields = map[string]numberField{
	"HH":    {func(f *readFields) *int64 { return &f.hour }, 2, anyConvention},
	"HH12":  {func(f *readFields) *int64 { return &f.hour }, 2, anyConvention},
	"HH24":  {func(f *readFields) *int64 { return &f.hour }, 2, anyConvention},
	"MI":    {func(f *readFields) *int64 { return &f.minute }, 2, anyConvention},
	"SS":    {func(f *readFields) *int64 { return &f.second }, 2, anyConvention},
	"SSSS":  {func(f *readFields) *int64 { return &f.sinceDay }, 4, anyConvention},
	"SSSSS": {func(f *readFields) *int64 { return &f.sinceDay }, 5, anyConvention},
	"MS":    {func(f *readFields) *int64 { return &f.milli }, 3, anyConvention},
	"US":    {func(f *readFields) *int64 { return &f.micro }, 6, anyConvention},
	"FF1":   {func(f *readFields) *int64 { return &f.micro }, 1, anyConvention},
	"FF2":   {func(f *readFields) *int64 { return &f.micro }, 2, anyConvention},
	"FF3":   {func(f *readFields) *int64 { return &f.micro }, 3, anyConvention},
	"FF4":   {func(f *readFields) *int64 { return &f.micro }, 4, anyConvention},
	"FF5":   {func(f *readFields) *int64 { return &f.micro }, 5, anyConvention},
	"FF6":   {func(f *readFields) *int64 { return &f.micro }, 6, anyConvention},
	"CC":    {func(f *readFields) *int64 { return &f.century }, 2, anyConvention},
	"YYYY":  {func(f *readFields) *int64 { return &f.year }, 4, gregorian},
	"YYY":   {func(f *readFields) *int64 { return &f.year }, 3, gregorian},
	"YY":    {func(f *readFields) *int64 { return &f.year }, 2, gregorian},
	"Y":     {func(f *readFields) *int64 { return &f.year }, 1, gregorian},
	"IYYY":  {func(f *readFields) *int64 { return &f.year }, 4, weekDate},
	"IYY":   {func(f *readFields) *int64 { return &f.year }, 3, weekDate},
	"IY":    {func(f *readFields) *int64 { return &f.year }, 2, weekDate},
	"I":     {func(f *readFields) *int64 { return &f.year }, 1, weekDate},
	"MM":    {func(f *readFields) *int64 { return &f.month }, 2, gregorian},
	"DD":    {func(f *readFields) *int64 { return &f.day }, 2, gregorian},
	"DDD":   {func(f *readFields) *int64 { return &f.yearday }, 3, gregorian},
	"IDDD":  {func(f *readFields) *int64 { return &f.yearday }, 3, weekDate},
	"D":     {func(f *readFields) *int64 { return &f.weekday }, 1, gregorian},
	"ID":    {func(f *readFields) *int64 { return &f.weekday }, 1, weekDate},
	"WW":    {func(f *readFields) *int64 { return &f.week }, 2, gregorian},
	"IW":    {func(f *readFields) *int64 { return &f.week }, 2, weekDate},
	"W":     {func(f *readFields) *int64 { return &f.weekOfMonth }, 1, gregorian},
	"J":     {func(f *readFields) *int64 { return &f.julian }, 1, anyConvention},
	// A quarter is ignored, because it does not identify a day.
	"Q": {func(f *readFields) *int64 {
		f.ignored = 0
		return &f.ignored
	}, 1, anyConvention},
}

func invalidTime(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InvalidDatetimeFormat, format, args...)
}

// timeReader parses text according to a format.
type timeReader struct {
	readFields
	m     *meter.Meter
	text  string
	at    int
	exact bool // FX: spaces are significant.
	// extra is the number of skipped spaces and separators that had no counterpart in the format.
	extra int
}

// ReadTime parses text according to format, as to_date and to_timestamp do.
func ReadTime(m *meter.Meter, text, format string) (ReadResult, error) {
	r := timeReader{m: m, text: text}
	nodes := make([]formatNode, 0, min(len(format), 64))
	for n := range parseFormat(m, format, dateKeys, true) {
		nodes = meter.Append(m, nodes, n)
	}

	for i := 0; i < len(nodes) && r.at < len(text); i++ {
		start := r.at
		if err := r.node(nodes, i); err != nil {
			return ReadResult{}, err
		}
		m.Tick(meter.Step + r.at - start)
	}

	r.text = meter.Excerpt(text) // Errors quote the text.
	return r.result()
}

// rest returns the unread text, up to the length that one field can have.
func (r *timeReader) rest() string { return r.text[r.at:min(r.at+meter.MaxUnmetered+1, len(r.text))] }

// skip advances by the given number of characters.
func (r *timeReader) skip(characters int) {
	for ; characters > 0; characters-- {
		_, size := utf8.DecodeRuneInString(r.rest())
		r.at += size
	}
}

// skipSpaces returns the number of spaces that it has skipped.
func (r *timeReader) skipSpaces() (n int) {
	for ; r.at < len(r.text) && isSpace(r.text[r.at]); n++ {
		r.m.Tick(1)
		r.at++
	}
	return n
}

func isSpace(c byte) bool { return c == ' ' || (c >= '\t' && c <= '\r') }

// isSeparator reports whether c can separate fields.
func isSeparator(c byte) bool { return c > ' ' && c < 0x7f && !isAlphanumeric(c) }

func isAlphanumeric(c byte) bool {
	return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
}

// node parses the input for one part of the format.
func (r *timeReader) node(nodes []formatNode, i int) error {
	n := nodes[i]
	upper := strings.ToUpper(n.key)
	if !r.exact && upper != "FX" && (n.key != "" || i == 0) {
		r.extra += r.skipSpaces()
	}
	if n.key == "" {
		r.between(n)
		return nil
	}

	if upper == "FX" {
		r.exact = true
	} else if err := r.field(nodes, i, upper); err != nil {
		return err
	}

	if !r.exact {
		r.extra = r.skipSpaces()
	}

	return nil
}

// between skips the input that corresponds to literal text in the format. The two need not be equal.
func (r *timeReader) between(n formatNode) {
	separates := !n.quoted && (isSpace(n.text[0]) || isSeparator(n.text[0]))
	switch {
	case r.exact:
		r.skip(1)
	case separates:
		if r.at < len(r.text) && (isSpace(r.text[r.at]) || isSeparator(r.text[r.at])) {
			r.at++
		} else {
			r.extra--
		}
	case r.extra > 0:
		r.extra--
	default:
		r.skip(1)
	}
}

func (r *timeReader) field(nodes []formatNode, i int, upper string) error {
	n := nodes[i]
	switch upper {
	case "TZ", "OF":
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			`formatting field "%s" is only supported in to_char`, n.key)
	case "TZH", "TZM":
		return r.zone(nodes, i, upper)
	case "Y,YYY":
		return r.longYear(n)
	}

	if f, ok := numberFields[upper]; ok {
		return r.digits(nodes, i, upper, f)
	}

	return r.word(n, upper)
}

// follow rejects a field that belongs to a different calendar than the earlier fields.
func (r *timeReader) follow(c dateConvention) error {
	if c != anyConvention && r.convention != anyConvention && r.convention != c {
		return invalidTime("invalid combination of date conventions").
			WithHint("Do not mix Gregorian and ISO week date conventions in a formatting template.")
	}
	r.convention = max(r.convention, c)
	return nil
}

func (r *timeReader) set(n formatNode, to *int64, v int64) error {
	if *to != 0 && *to != v {
		return invalidTime(`conflicting values for "%s" field in formatting string`, n.key).
			WithDetail("This value contradicts a previous setting for the same field type.")
	}
	*to = v
	return nil
}

func (r *timeReader) digits(nodes []formatNode, i int, upper string, f numberField) error {
	n := nodes[i]
	if err := r.follow(f.convention); err != nil {
		return err
	}

	to := f.to(&r.readFields)
	length, err := r.integer(nodes, i, f.width, to)
	if err != nil {
		return err
	}

	switch upper {
	case "HH", "HH12":
		r.twelve = true
	case "MS":
		*to *= pow10(3 - length)
	case "US", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		if upper != "US" {
			r.precision = int32(f.width)
		}
		*to *= pow10(6 - length)
	case "ID": // Monday is 1 in the text, and 2 here
		*to++
		if *to > 7 {
			*to = 1
		}
	case "YYYY", "IYYY":
		r.yearDigits = 4
	case "YYY", "IYY", "YY", "IY", "Y", "I":
		r.yearDigits = int64(f.width)
		if length < 4 {
			*to = fullYear(*to)
		}
	}

	r.ordinal(n)
	return nil
}

// pow10 returns 10^n, or 1 if n is negative, which happens when a number has more digits than its field.
func pow10(n int) int64 { return int64(math.Pow10(max(n, 0))) }

// fullYear expands a year of up to three digits to the matching year that is nearest to 2020.
func fullYear(y int64) int64 {
	switch {
	case y < 70:
		return y + 2000
	case y < 100:
		return y + 1900
	case y < 520:
		return y + 2000
	case y < 1000:
		return y + 1000
	}

	return y
}

// ordinal skips the two letters that TH in the format stands for.
func (r *timeReader) ordinal(n formatNode) {
	if n.suffix != "" {
		r.skip(2)
	}
}

// endsNumber reports whether the format part after a numeric field cannot match a digit. In that case, the field
// consumes all available digits.
func endsNumber(nodes []formatNode, i int) bool {
	if nodes[i].fill || nodes[i].suffix != "" || i+1 == len(nodes) {
		return true
	}

	next := nodes[i+1]
	if next.key == "" {
		return next.text[0] < '0' || next.text[0] > '9'
	}

	upper := strings.ToUpper(next.key)
	_, number := numberFields[upper]
	return !number && upper != "Y,YYY" && upper != "TZM"
}

// integer parses a number of width digits, or of all available digits if its end is unambiguous. It returns the number
// of bytes consumed.
func (r *timeReader) integer(nodes []formatNode, i, width int, to *int64) (int, error) {
	n := nodes[i]
	start := r.at
	r.skipSpaces()
	field := r.rest()
	shown := field[:min(width, len(field))]

	free := endsNumber(nodes, i)
	if !free {
		if len(field) < width {
			return 0, invalidTime(`source string too short for "%s" formatting field`, n.key).
				WithDetail("Field requires %d characters, but only %d remain.", width, len(field)).WithHint(useFM)
		}
		field = shown
	}

	used := leadingInteger(field)
	switch {
	case free && used == 0:
		r.at = start
	case !free && used > 0 && used < width:
		return 0, invalidTime(`invalid value "%s" for "%s"`, shown, n.key).
			WithDetail("Field requires %d characters, but only %d could be parsed.", width, used).WithHint(useFM)
	}

	r.at += used
	if r.at == start {
		return 0, invalidTime(`invalid value "%s" for "%s"`, shown, n.key).WithDetail("Value must be an integer.")
	}

	v := int64(0)
	if used > 0 {
		var err error
		if v, err = strconv.ParseInt(meter.Bounded(field[:used]), 10, 32); err != nil {
			return 0, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow,
				`value for "%s" in source string is out of range`, n.key).
				WithDetail("Value must be in the range %d to %d.", math.MinInt32, math.MaxInt32)
		}
	}

	return r.at - start, r.set(n, to, v)
}

const useFM = `If your source string is not fixed-width, try using the "FM" modifier.`

// leadingInteger returns the length in bytes of the integer at the start of s, including its sign.
func leadingInteger(s string) int {
	sign := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		sign = 1
	}

	end := sign
	for end < len(s) && s[end] >= '0' && s[end] <= '9' {
		end++
	}

	if end == sign {
		return 0
	}

	return end
}

// longYear parses a year with a thousands separator (Y,YYY).
func (r *timeReader) longYear(n formatNode) error {
	if err := r.follow(gregorian); err != nil {
		return err
	}

	bad := invalidTime(`invalid input string for "Y,YYY"`)
	r.skipSpaces()

	thousands, rest, ok := strings.Cut(r.rest(), ",")
	if !ok || thousands == "" || leadingInteger(thousands) != len(thousands) {
		return bad
	}

	blanks := len(rest) - len(strings.TrimLeft(rest, " \t\n\v\f\r"))
	rest = rest[blanks:]
	used := leadingInteger(rest[:min(3, len(rest))])
	if used == 0 {
		return bad
	}

	high, err := strconv.ParseInt(thousands, 10, 32)
	low, _ := strconv.ParseInt(rest[:used], 10, 32)
	year := high*1000 + low
	if err != nil || year != int64(int32(year)) {
		return sqlstate.New(sqlstate.DatetimeFieldOverflow, `value for "Y,YYY" in source string is out of range`)
	}
	if err := r.set(n, &r.year, year); err != nil {
		return err
	}

	r.yearDigits = 4
	r.at += len(thousands) + 1 + blanks + used
	r.ordinal(n)
	return nil
}

// zone parses a time zone offset. If a minus sign before it was skipped as a separator, the offset is negative.
func (r *timeReader) zone(nodes []formatNode, i int, upper string) error {
	if upper == "TZM" {
		if r.sign == 0 {
			r.sign = 1
		}
		_, err := r.integer(nodes, i, 2, &r.zoneMinute)
		return err
	}

	r.sign = 1
	switch c := cmp.Or(r.rest(), "\x00")[0]; {
	case c == '+' || c == '-' || c == ' ':
		if c == '-' {
			r.sign = -1
		}
		r.at++
	case r.extra > 0 && r.text[r.at-1] == '-':
		r.sign = -1
	}

	_, err := r.integer(nodes, i, 2, &r.zoneHour)
	return err
}

var (
	romanMonths = strings.Fields("XII XI X IX VIII VII VI V IV III II I")
	monthsShort = strings.Fields("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")
	daysShort   = strings.Fields("Sun Mon Tue Wed Thu Fri Sat")
)

// word parses a field that is a word, such as a month name.
func (r *timeReader) word(n formatNode, upper string) error {
	words := []string(nil)
	to := (*int64)(nil)
	first := int64(1)
	convention := anyConvention
	switch upper {
	case "AM", "PM":
		words = []string{"AM", "PM"}
		to = &r.pm
		first = 0
	case "A.M.", "P.M.":
		words = []string{"A.M.", "P.M."}
		to = &r.pm
		first = 0
	case "AD", "BC":
		words = []string{"AD", "BC"}
		to = &r.bc
		first = 0
	case "A.D.", "B.C.":
		words = []string{"A.D.", "B.C."}
		to = &r.bc
		first = 0
	case "MONTH":
		words = monthsFull
		to = &r.month
		convention = gregorian
	case "MON":
		words = monthsShort
		to = &r.month
		convention = gregorian
	case "RM":
		words = romanMonths
		to = &r.month
		convention = gregorian
	case "DAY":
		words = daysFull
		to = &r.weekday
		first = 0
	case "DY":
		words = daysShort
		to = &r.weekday
		first = 0
	}

	if err := r.follow(convention); err != nil {
		return err
	}

	for i, w := range words {
		if rest := r.rest(); len(rest) < len(w) || !strings.EqualFold(rest[:len(w)], w) {
			continue
		}

		v := first + int64(i)
		switch upper {
		case "RM":
			v = 12 - int64(i)
		case "AM", "PM", "A.M.", "P.M.":
			r.twelve = true
		}

		r.at += len(w)
		err := r.set(n, to, v)
		if to == &r.weekday {
			*to++
		}

		return err
	}

	shown, _, _ := strings.Cut(strings.Map(func(c rune) rune {
		if c < utf8.RuneSelf && isSpace(byte(c)) {
			return ' '
		}
		return c
	}, r.rest()), " ")

	return invalidTime(`invalid value "%s" for "%s"`, shown, n.key).
		WithDetail("The given value did not match any of the allowed values for this field.")
}
