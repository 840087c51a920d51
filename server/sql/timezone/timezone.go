// Package timezone resolves the values that PostgreSQL's TimeZone setting accepts: a case-insensitive name from the
// IANA time zone database, an offset in hours, or a POSIX time zone specification.
package timezone

import (
	_ "embed"
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // Embeds the zone database for machines that lack one.
)

// namesText lists the zones of PostgreSQL 15 (pg_timezone_names), one per line. The list is recorded by record_test.go
// in server/session/settings.
//
//go:embed names.txt
var namesText string

// Names returns the names in the IANA time zone database.
var Names = sync.OnceValue(func() []string { return strings.Fields(namesText) })

var byLower = sync.OnceValue(func() map[string]string {
	m := make(map[string]string, len(Names()))
	for _, name := range Names() {
		m[strings.ToLower(name)] = name
	}
	return m
})

// loaded caches the zones that Lookup has returned, by name. It holds only zones from the zone database, because
// clients could otherwise exhaust memory with arbitrary specifications.
var loaded sync.Map

// Find returns the zone for a value of the TimeZone setting. The zone's String method returns the text that SHOW
// displays.
func Find(spec string) (*time.Location, bool) {
	if hours, err := strconv.ParseFloat(strings.TrimSpace(spec), 64); err == nil {
		if math.IsNaN(hours) || math.Abs(hours) >= 168 {
			return nil, false
		}
		seconds := int(hours * 3600)
		return time.FixedZone(offsetName(seconds), seconds), true
	}

	return Lookup(spec)
}

// Lookup is like Find, but treats a number as a POSIX specification (pg_tzset). This is why AT TIME ZONE '+3' means
// three hours west of Greenwich, while SET TimeZone = 3 means three hours east.
func Lookup(spec string) (*time.Location, bool) {
	if name, ok := byLower()[strings.ToLower(spec)]; ok {
		if z, ok := loaded.Load(name); ok {
			return z.(*time.Location), true
		}
		if z, err := time.LoadLocation(name); err == nil {
			loaded.Store(name, z)
			return z, true
		}
		return nil, false
	}

	return posix(strings.ToUpper(spec))
}

// offsetName returns PostgreSQL's name for a zone with a fixed offset, for example <+03>-03. The
// second number follows POSIX, where offsets west of Greenwich are positive.
func offsetName(seconds int) string {
	sign := '+'
	opposite := '-'
	if seconds < 0 {
		sign = '-'
		opposite = '+'
		seconds = -seconds
	}

	digits := fmt.Sprintf("%02d", seconds/3600)
	if rest := seconds % 3600; rest != 0 {
		digits += fmt.Sprintf(":%02d", rest/60)
		if rest%60 != 0 {
			digits += fmt.Sprintf(":%02d", rest%60)
		}
	}

	return fmt.Sprintf("<%c%s>%c%s", sign, digits, opposite, digits)
}

// Abbreviation returns the abbreviation that the zone of t uses at that time. For a fixed offset it
// is the offset itself.
func Abbreviation(t time.Time) string {
	name, _ := t.Zone()
	// Not an abbreviation such as -03.
	if m := posixSpec().FindStringSubmatch(name); m != nil && name == t.Location().String() {
		name = strings.Trim(m[1], "<>")
	}
	return name
}

// maxSpec is the maximum length of a POSIX specification (TZ_STRLEN_MAX in PostgreSQL).
const maxSpec = 255

// posixSpec matches a POSIX specification: a name and an offset. For daylight saving time, a second name follows,
// optionally with an offset and the transition dates.
var posixSpec = sync.OnceValue(func() *regexp.Regexp {
	const first, name, offset = `(<[^>]*>|[^<0-9,+-]*)`, `(<[^>]+>|[^<0-9,+-]+)`,
		`([+-]?[0-9]{1,3}(?::[0-9]{1,2}){0,2})`
	const day = `,(?:J?[0-9]{1,3}|M[0-9]{1,2}\.[0-9]\.[0-9])(?:/[+-]?[0-9]{1,3}(?::[0-9]{1,2}){0,2})?`
	return regexp.MustCompile(`^` + first + offset + `(?:` + name + offset + `?(?:` + day + day + `)?)?$`)
})

// posix returns the zone for a POSIX specification, for example EST5EDT,M3.2.0,M11.1.0.
func posix(spec string) (*time.Location, bool) {
	m := posixSpec().FindStringSubmatch(spec)
	if m == nil || len(spec) > maxSpec {
		return nil, false
	}

	west, ok := seconds(m[2])
	switch {
	case !ok:
		return nil, false
	case m[3] == "":
		return time.FixedZone(spec, -west), true
	}

	return rules(spec)
}

// seconds converts an offset hh:mm:ss to seconds. It rejects an offset that is not a whole number of minutes, which
// PostgreSQL takes as a sign that the zone uses leap seconds.
func seconds(offset string) (int, bool) {
	sign := 1
	if strings.HasPrefix(offset, "-") {
		sign = -1
	}

	total := 0
	unit := 3600
	for part := range strings.SplitSeq(strings.TrimLeft(offset, "+-"), ":") {
		n, _ := strconv.Atoi(part)
		total += n * unit
		unit /= 60
	}

	return sign * total, total < 168*3600 && total%60 == 0
}

// rules returns the zone for a specification with daylight saving time. Package time cannot parse a specification
// directly, but it can read a zone file that contains one in place of a list of transitions.
func rules(spec string) (*time.Location, bool) {
	header := func(types, chars uint32) []byte {
		b := append([]byte("TZif2"), make([]byte, 15)...)
		for _, n := range []uint32{0, 0, 0, 0, types, chars} {
			b = binary.BigEndian.AppendUint32(b, n)
		}
		return b
	}

	const never = "?" // Name of the file's only local time type, which the rules override.
	file := append(header(0, 0), header(1, uint32(len(never)+1))...)
	file = append(append(file, make([]byte, 6)...), never+"\x00\n"+spec+"\n"...)

	z, err := time.LoadLocationFromTZData(spec, file)
	if err != nil {
		return nil, false
	}

	name, _ := time.Date(2020, time.January, 1, 0, 0, 0, 0, z).Zone()
	return z, name != never
}
