package scalar

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	addMetered(map[string]MeteredFunc{"to_date": func(m *meter.Meter, a []Value) (Value, error) {
		t, err := ReadTime(m, a[0].Text(), a[1].Text())
		if err != nil {
			return Value{}, err
		}
		if !pgtypes.DateInRange(t.Days) {
			return Value{}, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, `date out of range: "%s"`,
				meter.Excerpt(a[0].Text()))
		}
		return pgtypes.NewInt(t.Days), nil
	}})
}

// calendar holds a date while it is assembled from fields. The default is the first day of 1 BC.
type calendar struct {
	year, month, day          int64
	hasYear, hasMonth, hasDay bool
}

func (c *calendar) set(days int64) {
	c.year, c.month, c.day = pgtypes.CivilFromDays(days)
	c.hasYear = true
	c.hasMonth = true
	c.hasDay = true
}

// valid reports whether the date exists. It checks only the fields that the input contained.
func (c *calendar) valid() bool {
	switch {
	case c.hasMonth && (c.month < 1 || c.month > 12), c.hasDay && (c.day < 1 || c.day > 31):
		return false
	}
	return !c.hasYear || !c.hasMonth || !c.hasDay || c.day <= pgtypes.DaysInMonth(c.year, c.month)
}

// result combines the parsed fields into a date and time (do_to_timestamp).
func (r *timeReader) result() (ReadResult, error) {
	overflow := sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, `date/time field value out of range: "%s"`, r.text)
	clock, err := r.clock()
	if err != nil {
		return ReadResult{}, err
	}

	c := calendar{month: 1, day: 1}
	r.setYear(&c)
	if err := r.setDay(&c); err != nil {
		return ReadResult{}, err
	}

	micros := r.milli*1000 + r.micro
	if !c.valid() || clock.h < 0 || clock.h > 23 || clock.min < 0 || clock.min > 59 || clock.s < 0 || clock.s > 59 ||
		micros < 0 || micros >= pgtypes.MicrosPerSecond {
		return ReadResult{}, overflow
	}
	if r.sign != 0 && (r.zoneHour < 0 || r.zoneHour > 15 || r.zoneMinute < 0 || r.zoneMinute > 59) {
		return ReadResult{}, sqlstate.Errorf(sqlstate.InvalidTimeZoneDisplacement,
			`time zone displacement out of range: "%s"`, r.text)
	}

	return ReadResult{
		Days:      pgtypes.DaysFromCivil(c.year, c.month, c.day),
		Micros:    ((clock.h*60+clock.min)*60+clock.s)*pgtypes.MicrosPerSecond + micros,
		East:      r.sign * (r.zoneHour*3600 + r.zoneMinute*60),
		Zoned:     r.sign != 0,
		Precision: r.precision,
	}, nil
}

// clock assembles the time of day. Hours, minutes and seconds take precedence over the seconds since midnight.
func (r *timeReader) clock() (fields, error) {
	f := fields{h: r.sinceDay / 3600, min: r.sinceDay % 3600 / 60, s: r.sinceDay % 60}
	if r.hour != 0 {
		f.h = r.hour
	}
	if r.minute != 0 {
		f.min = r.minute
	}
	if r.second != 0 {
		f.s = r.second
	}
	if !r.twelve {
		return f, nil
	}

	if f.h < 1 || f.h > 12 {
		return f, invalidTime(`hour "%d" is invalid for the 12-hour clock`, f.h).
			WithHint("Use the 24-hour clock, or give an hour between 1 and 12.")
	}

	f.h = f.h%12 + 12*r.pm
	return f, nil
}

// setYear completes a year of two digits by the century, if there is one. A century alone means
// its first year.
func (r *timeReader) setYear(c *calendar) {
	century := r.century
	if r.bc != 0 {
		century = -century
	}

	switch {
	case r.year == 0 && century == 0:
		return
	case r.year == 0 && century > 0:
		c.year = (century-1)*100 + 1
	case r.year == 0:
		c.year = century*100 + 1
	case century == 0 || r.yearDigits > 2:
		c.year = r.year
		if r.bc != 0 {
			c.year = -c.year
		}
		if c.year < 0 { // 1 BC is year 0
			c.year++
		}
	case r.year%100 == 0 && century > 0:
		c.year = century * 100
	case r.year%100 == 0:
		c.year = century*100 + 1
	case century > 0:
		c.year = (century-1)*100 + r.year%100
	default:
		c.year = (century+1)*100 - r.year%100 + 1
	}

	c.hasYear = true
}

// setDay determines the day from the available field: a Julian day, a week, a month or a day of the year.
func (r *timeReader) setDay(c *calendar) error {
	if r.julian != 0 {
		c.set(r.julian - julianEpoch)
	}

	yearday := r.yearday
	if r.week != 0 && r.convention == weekDate {
		day := int64(0) // Monday, unless the input specifies a weekday.
		if r.weekday != 0 {
			day = floorMod(r.weekday-2, 7)
		}
		c.set(isoYearStart(c.year) + (r.week-1)*7 + day)
	} else if r.week != 0 {
		yearday = (r.week-1)*7 + 1
	}

	if r.weekOfMonth != 0 {
		r.day = (r.weekOfMonth-1)*7 + 1
	}
	if r.day != 0 {
		c.day = r.day
		c.hasDay = true
	}
	if r.month != 0 {
		c.month = r.month
		c.hasMonth = true
	}
	if yearday == 0 || (c.month > 1 && c.day > 1) {
		return nil
	}
	if c.year == 0 && r.bc == 0 {
		return invalidTime("cannot calculate day of year without year information")
	}

	if r.convention == weekDate {
		c.set(isoYearStart(c.year) + yearday - 1)
		return nil
	}

	r.setYearday(c, yearday)
	return nil
}

// setYearday derives the month and the day from a day of the year, unless they are already known.
func (r *timeReader) setYearday(c *calendar, yearday int64) {
	month := int64(1)
	before := int64(0)
	for ; month <= 12 && yearday > before+pgtypes.DaysInMonth(c.year, month); month++ {
		before += pgtypes.DaysInMonth(c.year, month)
	}

	if c.month <= 1 {
		c.month = month
	}
	if c.day <= 1 {
		c.day = yearday - before
	}

	c.hasMonth = true
	c.hasDay = true
}

// julianEpoch is the Julian day of 2000-01-01.
const julianEpoch = 2451545

// isoYearStart returns the Monday of the week that contains January 4.
func isoYearStart(year int64) int64 {
	fourth := pgtypes.DaysFromCivil(year, 1, 4)
	return fourth - floorMod(fourth+5, 7)
}
