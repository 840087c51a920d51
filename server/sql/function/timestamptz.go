package function

import (
	"fmt"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
	"seqd/server/sql/timezone"
)

// These are the functions of timestamptz. They compute days and hours in the session's time zone.
func init() {
	register(map[string]Func{
		"timestamptz_pl_interval": func(s Session, _ *Call, a []Value) (Value, error) {
			return shiftZoned(s, a[0], a[1], 1)
		},
		"timestamptz_mi_interval": func(s Session, _ *Call, a []Value) (Value, error) {
			return shiftZoned(s, a[0], a[1], -1)
		},
		"sql:interval_pl_timestamptz/2": func(s Session, _ *Call, a []Value) (Value, error) {
			return shiftZoned(s, a[1], a[0], 1)
		},
		"date_timestamptz": func(s Session, _ *Call, a []Value) (Value, error) {
			return fromLocal(s, scalar.Midnight(a[0]))
		},
		"timestamp_timestamptz": func(s Session, _ *Call, a []Value) (Value, error) { return fromLocal(s, a[0]) },
		"timestamptz_timestamp": func(s Session, _ *Call, a []Value) (Value, error) { return toLocal(s, a[0]), nil },
		"timestamptz_date":      onLocal("timestamp_date", 0),
		"timestamptz_time":      onLocal("timestamp_time", 0),
		"timestamptz_timetz":    zonedTime,
		"timestamptz_age":       onLocal("timestamp_age", 0, 1),
		"timestamptz_part":      zonedPart("timestamp_part"),
		"extract_timestamptz":   zonedPart("extract_timestamp"),
		"timestamptz_trunc": func(s Session, _ *Call, a []Value) (Value, error) {
			return truncateZoned(s.Style(), a[0], a[1])
		},
		"timestamptz_trunc_zone": func(s Session, _ *Call, a []Value) (Value, error) {
			st := *s.Style()
			z, err := findZone(a[2].Text())
			if err != nil {
				return Value{}, err
			}
			st.Zone = z
			return truncateZoned(&st, a[0], a[1])
		},
		"timestamptz_pl_interval_at_zone": shiftInZone(1), "timestamptz_mi_interval_at_zone": shiftInZone(-1),
		"timetz_at_local": func(s Session, _ *Call, a []Value) (Value, error) {
			now := pgtypes.FromUnixMicros(s.TransactionTime()).Int()
			return shiftTimetz(a[0], (s.Style().ToLocal(now)-now)/pgtypes.MicrosPerSecond), nil
		},
		"timestamptz_zone": atTimeZone, "timestamp_zone": atTimeZone, "timetz_zone": atTimeZone,
		"timestamptz_izone": atOffset, "timestamp_izone": atOffset, "timetz_izone": atOffset,
		"time_timetz": func(s Session, _ *Call, a []Value) (Value, error) {
			now := pgtypes.FromUnixMicros(s.TransactionTime()).Int()
			days, _ := pgtypes.SplitTimestamp(s.Style().ToLocal(now))
			local := days*pgtypes.MicrosPerDay + a[0].Int()
			return timetz(a[0].Int(), local-s.Style().FromLocal(local)), nil
		},
		"timeofday": func(s Session, _ *Call, _ []Value) (Value, error) { return timeOfDay(s) },
	})

	registerAnySize(map[string]Func{
		"timestamptz_to_char": func(s Session, _ *Call, a []Value) (Value, error) {
			if scalar.Infinite(a[0]) {
				return Value{}, nil
			}
			local := s.Style().ToLocal(a[0].Int())
			_, name, _ := timezone.Offset(s.Style().Zone, scalar.UnixSeconds(a[0]))
			return scalar.FormatTime(s.Meter(), pgtypes.NewInt(local), a[1].Text(),
				(local-a[0].Int())/pgtypes.MicrosPerSecond, name, true)
		},
		"to_timestamp": readZoned,
	})

	for name, holds := range scalar.Tests {
		mixed := func(left, right pgtypes.OID) Func {
			return func(s Session, _ *Call, a []Value) (Value, error) {
				return boolValue(holds(compareMixed(s, left, right, a)))
			}
		}

		register(map[string]Func{
			"date_" + name + "_timestamptz":      mixed(pgtypes.Date, pgtypes.Timestamptz),
			"timestamptz_" + name + "_date":      mixed(pgtypes.Timestamptz, pgtypes.Date),
			"timestamp_" + name + "_timestamptz": mixed(pgtypes.Timestamp, pgtypes.Timestamptz),
			"timestamptz_" + name + "_timestamp": mixed(pgtypes.Timestamptz, pgtypes.Timestamp),
		})
	}
}

func boolValue(b bool) (Value, error) { return pgtypes.NewBool(b), nil }

// compareMixed compares a timestamptz with a date or a timestamp, whose time is the session's
// local time.
func compareMixed(s Session, left, right pgtypes.OID, a []Value) int {
	zoned := func(t pgtypes.OID, v Value) Value {
		if t == pgtypes.Date {
			v = scalar.Midnight(v)
		}
		if t == pgtypes.Timestamptz || scalar.Infinite(v) {
			return v
		}
		return pgtypes.NewInt(s.Style().FromLocal(v.Int()))
	}

	return pgtypes.Compare(pgtypes.Timestamptz, zoned(left, a[0]), zoned(right, a[1]))
}

func toLocal(s Session, v Value) Value {
	if scalar.Infinite(v) {
		return v
	}
	return pgtypes.NewInt(s.Style().ToLocal(v.Int()))
}

func fromLocal(s Session, v Value) (Value, error) { return scalar.Zoned(s.Style(), v) }

// onLocal adapts a function of timestamps to timestamptz. It converts the arguments at the indexes in zoned to the
// session's local time.
func onLocal(name string, zoned ...int) Func {
	fn := scalar.Functions[name]
	return func(s Session, _ *Call, a []Value) (Value, error) {
		local := append([]Value(nil), a...)
		for _, i := range zoned {
			local[i] = toLocal(s, a[i])
		}
		return fn(local)
	}
}

// shiftZoned adds an interval to a timestamptz. It adds the months and days to the local date, and the time part to the
// resulting instant.
func shiftZoned(s Session, t, by Value, sign int64) (Value, error) {
	return scalar.ShiftZoned(s.Style(), t, by.Interval(), sign)
}

// shiftInZone returns a function like shiftZoned that takes the name of a time zone as its third argument.
func shiftInZone(sign int64) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		st := *s.Style()
		var err error
		if st.Zone, err = findZone(a[2].Text()); err != nil {
			return Value{}, err
		}
		return scalar.ShiftZoned(&st, a[0], a[1].Interval(), sign)
	}
}

func timetz(us, east int64) Value {
	return pgtypes.NewTimetz(pgtypes.TimetzValue{Micros: us, Zone: int32(-east / pgtypes.MicrosPerSecond)})
}

func zonedTime(s Session, _ *Call, a []Value) (Value, error) {
	if scalar.Infinite(a[0]) {
		return Value{}, nil
	}
	local := s.Style().ToLocal(a[0].Int())
	_, us := pgtypes.SplitTimestamp(local)
	return timetz(us, local-a[0].Int()), nil
}

// zonedPart implements extract for timestamptz. The fields come from the local time and its UTC offset.
func zonedPart(name string) Func {
	fn := scalar.Functions[name]
	exact := strings.HasPrefix(name, "extract")
	return func(s Session, _ *Call, a []Value) (Value, error) {
		if scalar.Infinite(a[1]) || strings.EqualFold(a[0].Text(), "epoch") {
			v, err := fn(a)
			return v, scalar.NamesType(err, pgtypes.Timestamp, pgtypes.Timestamptz)
		}

		local := s.Style().ToLocal(a[1].Int())
		if v, ok := scalar.OffsetPart(a[0].Text(), (local-a[1].Int())/pgtypes.MicrosPerSecond, exact); ok {
			return v, nil
		}

		v, err := fn([]Value{a[0], pgtypes.NewInt(local)})
		return v, scalar.NamesType(err, pgtypes.Timestamp, pgtypes.Timestamptz)
	}
}

// truncateZoned implements date_trunc for timestamptz. For units below a day the offset stays as it was.
func truncateZoned(st *pgtypes.Style, unit, t Value) (Value, error) {
	if scalar.Infinite(t) {
		return t, nil
	}

	local := st.ToLocal(t.Int())
	v, err := scalar.Functions["timestamp_trunc"]([]Value{unit, pgtypes.NewInt(local)})
	if err != nil {
		return v, scalar.NamesType(err, pgtypes.Timestamp, pgtypes.Timestamptz)
	}

	switch strings.TrimSuffix(strings.ToLower(unit.Text()), "s") {
	case "microsecond", "usec", "millisecond", "msec", "second", "minute", "hour":
		return pgtypes.NewInt(v.Int() - (local - t.Int())), nil
	}

	return scalar.Zoned(st, v)
}

// readZoned implements to_timestamp with a format. A text without a UTC offset is interpreted as local time.
func readZoned(s Session, _ *Call, a []Value) (Value, error) {
	t, err := scalar.ReadTime(s.Meter(), a[0].Text(), a[1].Text())
	if err != nil {
		return Value{}, err
	}

	v, err := t.Timestamp()
	if err == nil && t.Zoned {
		v, err = scalar.InRange(pgtypes.NewInt(v.Int() - t.East*pgtypes.MicrosPerSecond))
	} else if err == nil {
		v, err = fromLocal(s, v)
	}

	if err != nil || t.Precision == 0 {
		return v, err
	}

	return pgtypes.NewInt(roundMicros(v.Int(), t.Precision)), nil
}

// findZone returns a zone by its name.
func findZone(name string) (*time.Location, error) {
	if z, ok := timezone.Lookup(name); ok {
		return z, nil
	}
	return nil, noZone(name)
}

func noZone(name string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, `time zone "%s" not recognized`, name)
}

// atTimeZone is AT TIME ZONE with a zone's name or abbreviation.
func atTimeZone(s Session, c *Call, a []Value) (Value, error) {
	name := a[0].Text()
	abbreviation, short := timezone.FindAbbreviation(name)

	zone, ok := timezone.Lookup(name)
	if !ok && !short {
		return Value{}, noZone(name)
	}

	east := func(unix int64) int64 {
		if short {
			e, _ := abbreviation.At(unix)
			return e
		}
		e, _, _ := timezone.Offset(zone, unix)
		return e
	}

	switch c.Fn.Source {
	case "timetz_zone":
		now := s.TransactionTime() / pgtypes.MicrosPerSecond
		return shiftTimetz(a[1], east(now)), nil
	case "timestamptz_zone":
		if scalar.Infinite(a[1]) {
			return a[1], nil
		}
		return scalar.InRange(pgtypes.NewInt(a[1].Int() + east(scalar.UnixSeconds(a[1]))*pgtypes.MicrosPerSecond))
	}

	if scalar.Infinite(a[1]) {
		return a[1], nil
	}

	local := scalar.UnixSeconds(a[1])
	e := int64(0)
	if short {
		e = abbreviation.LocalAt(local)
	} else {
		e = timezone.LocalOffset(zone, local)
	}

	return scalar.InRange(pgtypes.NewInt(a[1].Int() - e*pgtypes.MicrosPerSecond))
}

// atOffset is AT TIME ZONE with an interval.
func atOffset(s Session, c *Call, a []Value) (Value, error) {
	i := a[0].Interval()
	if i.Months != 0 || i.Days != 0 {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			`interval time zone "%s" must not include months or days`,
			s.Style().TextOf(pgtypes.Interval, a[0]))
	}

	east := i.Micros / pgtypes.MicrosPerSecond
	switch {
	case c.Fn.Source == "timetz_izone":
		return shiftTimetz(a[1], east), nil
	case scalar.Infinite(a[1]):
		return a[1], nil
	case c.Fn.Source == "timestamp_izone":
		east = -east
	}

	return scalar.InRange(pgtypes.NewInt(a[1].Int() + east*pgtypes.MicrosPerSecond))
}

// shiftTimetz converts a timetz value to the same instant at a different UTC offset.
func shiftTimetz(v Value, east int64) Value {
	t := v.Timetz()
	_, us := pgtypes.SplitTimestamp(t.Micros + (int64(t.Zone)+east)*pgtypes.MicrosPerSecond)
	return pgtypes.NewTimetz(pgtypes.TimetzValue{Micros: us, Zone: int32(-east)})
}

// timeOfDay implements timeofday(), whose result looks like "Wed Feb 26 15:00:04.365417 2020 UTC".
func timeOfDay(s Session) (Value, error) {
	st := *s.Style()
	st.Dates = "Postgres"
	st.Order = pgtypes.MDY
	now := pgtypes.FromUnixMicros(s.ClockTime())

	// The fraction must have all six digits, including trailing zeros. So format the time with the fraction 999999, and
	// then replace those digits.
	whole := pgtypes.NewInt(now.Int()/pgtypes.MicrosPerSecond*pgtypes.MicrosPerSecond + 999_999)
	text := strings.Replace(st.TextOf(pgtypes.Timestamptz, whole), "999999",
		fmt.Sprintf("%06d", now.Int()%pgtypes.MicrosPerSecond), 1)
	return pgtypes.NewText(text), nil
}
