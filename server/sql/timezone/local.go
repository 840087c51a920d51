package timezone

import (
	_ "embed"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Offset returns a zone's offset in seconds east of UTC at the given Unix time. It also returns the zone's
// abbreviation at that time, and whether daylight saving time is in effect.
func Offset(z *time.Location, unix int64) (east int64, abbreviation string, dst bool) {
	if z == time.UTC {
		return 0, "UTC", false
	}
	t := time.Unix(unix, 0).In(z)
	_, e := t.Zone()
	return int64(e), Abbreviation(t), t.IsDST()
}

const day = 86400

// LocalOffset returns a zone's offset at a local time, which is given as if it were UTC. As in PostgreSQL
// (DetermineTimeZoneOffset), a time that is skipped by a clock change gets the offset before the change, and an
// ambiguous time gets the offset after it.
func LocalOffset(z *time.Location, local int64) int64 {
	if z == time.UTC {
		return 0
	}

	t := time.Unix(local-day, 0).In(z)
	_, e := t.Zone()
	_, end := t.ZoneBounds()
	before := int64(e)
	if end.IsZero() {
		return before
	}

	_, e = end.Zone()
	after := int64(e)
	change := end.Unix()
	asBefore := local - before
	asAfter := local - after
	switch {
	case asBefore < change && asAfter < change:
		return before
	case asBefore > change && asAfter >= change:
		return after
	case asBefore > asAfter:
		return before
	}

	return after
}

// Fixed returns a zone's offset, and reports whether the zone has that offset at all times.
func Fixed(z *time.Location) (east int64, ok bool) {
	t := time.Unix(0, 0).In(z)
	start, end := t.ZoneBounds()
	_, e := t.Zone()
	return int64(e), start.IsZero() && end.IsZero()
}

// abbreviationsText lists the abbreviations that a timestamp can use in place of a zone name (PostgreSQL's Default
// set). Each has an offset, and a D if it denotes daylight saving time. An abbreviation whose meaning has changed over
// time has a zone instead.
//
//go:embed abbreviations.txt
var abbreviationsText string

// Abbreviated is the definition of a time zone abbreviation.
type Abbreviated struct {
	Name string         // The abbreviation, in upper case.
	East int64          // Offset in seconds east of UTC, if Zone is nil.
	DST  bool           // Whether it denotes daylight saving time, if Zone is nil.
	Zone *time.Location // Zone that determines the offset, if the offset has varied over time.
}

// Abbreviations returns all known abbreviations, sorted by name.
var Abbreviations = sync.OnceValue(func() []Abbreviated {
	var list []Abbreviated
	for line := range strings.Lines(abbreviationsText) {
		f := strings.Fields(line)
		a := Abbreviated{Name: f[0], DST: len(f) > 2}
		if east, err := strconv.ParseInt(f[1], 10, 64); err == nil {
			a.East = east
		} else {
			a.Zone, _ = Find(f[1])
			if a.Zone == nil {
				continue
			}
		}

		list = append(list, a)
	}

	return list
})

var abbreviationsByName = sync.OnceValue(func() map[string]Abbreviated {
	m := map[string]Abbreviated{}
	for _, a := range Abbreviations() {
		m[a.Name] = a
	}
	return m
})

// FindAbbreviation looks up an abbreviation, ignoring case.
func FindAbbreviation(name string) (Abbreviated, bool) {
	a, ok := abbreviationsByName()[strings.ToUpper(name)]
	return a, ok
}

// At returns the abbreviation's offset at the given Unix time. If a has a Zone, At uses the zone's latest use of
// the abbreviation up to that time, or else its first use afterward (pg_interpret_timezone_abbrev). If the zone
// never uses the abbreviation, At returns the zone's offset at that time.
func (a Abbreviated) At(unix int64) (east int64, dst bool) {
	if a.Zone == nil {
		return a.East, a.DST
	}

	t := time.Unix(unix, 0).In(a.Zone)
	for at := t; ; {
		name, e := at.Zone()
		if name == a.Name {
			return int64(e), at.IsDST()
		}

		start, _ := at.ZoneBounds()
		if start.IsZero() {
			break
		}

		at = start.Add(-time.Second)
	}

	for at := t; at.Year() < 2100; {
		name, e := at.Zone()
		if name == a.Name {
			return int64(e), at.IsDST()
		}

		_, end := at.ZoneBounds()
		if end.IsZero() {
			break
		}
		if !end.After(at) { // ZoneBounds returns such an end at the end of some years.
			end = at.AddDate(0, 0, 1)
		}

		at = end
	}

	_, e := t.Zone()
	return int64(e), t.IsDST()
}

// LocalAt is like At, for a local time that is given as if it were UTC.
func (a Abbreviated) LocalAt(local int64) int64 {
	if a.Zone == nil {
		return a.East
	}
	east, _ := a.At(local - LocalOffset(a.Zone, local))
	return east
}
