package timezone

import (
	_ "embed"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Offset returns the offset of a zone at a time, in seconds east of UTC. It also returns the
// abbreviation that the zone uses then, and whether it has summer time. unix counts seconds since
// 1970.
func Offset(z *time.Location, unix int64) (east int64, abbreviation string, dst bool) {
	if z == time.UTC {
		return 0, "UTC", false
	}
	t := time.Unix(unix, 0).In(z)
	_, e := t.Zone()
	return int64(e), Abbreviation(t), t.IsDST()
}

const day = 86400

// LocalOffset returns the offset of a zone at a local time, which is given as if it were UTC. As in
// PostgreSQL (DetermineTimeZoneOffset), a time that a change of the clocks skips has the offset
// before the change, and a time that comes twice has the one after it.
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
	after, change := int64(e), end.Unix()
	asBefore, asAfter := local-before, local-after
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

// Fixed tells whether a zone has the same offset at all times, and returns that.
func Fixed(z *time.Location) (east int64, ok bool) {
	t := time.Unix(0, 0).In(z)
	start, end := t.ZoneBounds()
	_, e := t.Zone()
	return int64(e), start.IsZero() && end.IsZero()
}

// abbreviationsText has the abbreviations that a timestamp may have instead of a zone: PostgreSQL's
// set Default. Each comes with an offset, and a D if it is summer time. If its meaning has changed
// over time, it comes with a zone instead.
//
//go:embed abbreviations.txt
var abbreviationsText string

// Abbreviated is the meaning of an abbreviation.
type Abbreviated struct {
	Name string         // in upper case
	East int64          // seconds east of UTC, if Zone is nil
	DST  bool           // summer time, if Zone is nil
	Zone *time.Location // the zone that decides about the meaning at a time
}

// Abbreviations returns all known abbreviations, sorted by name.
var Abbreviations = sync.OnceValue(func() []Abbreviated {
	var list []Abbreviated
	for line := range strings.Lines(abbreviationsText) {
		f := strings.Fields(line)
		a := Abbreviated{Name: f[0], DST: len(f) > 2}
		if east, err := strconv.ParseInt(f[1], 10, 64); err == nil {
			a.East = east
		} else if a.Zone, _ = Find(f[1]); a.Zone == nil {
			continue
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

// FindAbbreviation returns the meaning of an abbreviation, in upper or lower case.
func FindAbbreviation(name string) (Abbreviated, bool) {
	a, ok := abbreviationsByName()[strings.ToUpper(name)]
	return a, ok
}

// At returns the abbreviation's offset at a time. If it has a zone, the zone's latest use of the
// abbreviation until then counts, or else the first one afterwards (pg_interpret_timezone_abbrev).
// If the zone never uses the abbreviation, At returns the zone's offset at that time.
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
		if !end.After(at) { // package time does so at the end of some years
			end = at.AddDate(0, 0, 1)
		}
		at = end
	}
	_, e := t.Zone()
	return int64(e), t.IsDST()
}

// LocalAt does what At does for a local time, which is given as if it were UTC.
func (a Abbreviated) LocalAt(local int64) int64 {
	if a.Zone == nil {
		return a.East
	}
	east, _ := a.At(local - LocalOffset(a.Zone, local))
	return east
}
