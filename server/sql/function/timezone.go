package function

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
	"seqd/server/sql/timezone"
)

func init() {
	registerSets(map[string]SetFunc{
		"generate_series_timestamp": func(_ Session, _ *Call, a []Value) (Set, error) { return timeSeries(nil, a) },
		"generate_series_timestamptz": func(s Session, _ *Call, a []Value) (Set, error) {
			return timeSeries(s.Style(), a)
		},
		"pg_timezone_names":   zoneNames,
		"pg_timezone_abbrevs": zoneAbbreviations,
	})

	register(map[string]Func{
		"make_timestamptz": func(s Session, _ *Call, a []Value) (Value, error) {
			v, err := scalar.MakeTimestamp(a)
			if err != nil {
				return v, err
			}
			return fromLocal(s, v)
		},
		"make_timestamptz_at_timezone": makeZoned,
	})
}

// timeSeries implements generate_series for timestamps. st is nil for timestamps without a time zone.
func timeSeries(st *pgtypes.Style, a []Value) (Set, error) {
	step := a[2].Interval()
	at := a[0]
	end := a[1]

	sign := pgtypes.Compare(pgtypes.Interval, a[2], pgtypes.NewInterval(pgtypes.IntervalValue{}))
	if sign == 0 {
		return nil, sqlstate.New(sqlstate.InvalidParameterValue, "step size cannot equal zero")
	}

	zoneless := st == nil
	if zoneless {
		st = pgtypes.Default
	}

	return func() (Value, bool, error) {
		if (at.Int() > end.Int()) == (sign > 0) && at.Int() != end.Int() {
			return Value{}, false, nil
		}
		v := at
		var err error
		at, err = scalar.ShiftZoned(st, at, step, 1)
		return v, err == nil, err
	}, nil
}

// makeZoned implements make_timestamptz with a zone: a name, an abbreviation or an offset.
func makeZoned(s Session, _ *Call, a []Value) (Value, error) {
	v, err := scalar.MakeTimestamp(a)
	if err != nil || scalar.Infinite(v) {
		return v, err
	}

	name := a[6].Text()
	local := scalar.UnixSeconds(v)
	var east int64
	if z, ok := timezone.Lookup(name); ok && !isOffset(name) {
		east = timezone.LocalOffset(z, local)
	} else if abbreviation, ok := timezone.FindAbbreviation(name); ok {
		east = abbreviation.LocalAt(local)
	} else if t, err := pgtypes.ParseText(pgtypes.Timetz, "00:00"+name); isOffset(name) && err == nil {
		east = -int64(t.Timetz().Zone)
	} else if isOffset(name) {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			`invalid input syntax for type numeric time zone: "%s"`, name).
			WithHint(`Numeric time zones must have "-" or "+" as first character.`)
	} else {
		return Value{}, noZone(name)
	}

	return scalar.InRange(pgtypes.NewInt(v.Int() - east*pgtypes.MicrosPerSecond))
}

func isOffset(name string) bool {
	return name != "" && (name[0] == '+' || name[0] == '-' || (name[0] >= '0' && name[0] <= '9'))
}

func secondsInterval(n int64) Value {
	return pgtypes.NewInterval(pgtypes.IntervalValue{Micros: n * pgtypes.MicrosPerSecond})
}

// zoneNames implements pg_timezone_names(). It describes each zone as of the transaction's time.
func zoneNames(s Session, c *Call, _ []Value) (Set, error) {
	now := s.TransactionTime() / pgtypes.MicrosPerSecond
	var rows [][]Value
	for _, name := range timezone.Names() {
		z, ok := timezone.Find(name)
		if !ok {
			continue
		}
		east, abbreviation, dst := timezone.Offset(z, now)
		rows = append(rows, []Value{
			pgtypes.NewText(name), pgtypes.NewText(abbreviation), secondsInterval(east), pgtypes.NewBool(dst),
		})
	}

	return table(c, rows)
}

func zoneAbbreviations(s Session, c *Call, _ []Value) (Set, error) {
	now := s.TransactionTime() / pgtypes.MicrosPerSecond
	var rows [][]Value
	for _, a := range timezone.Abbreviations() {
		east, dst := a.At(now)
		rows = append(rows, []Value{pgtypes.NewText(a.Name), secondsInterval(east), pgtypes.NewBool(dst)})
	}

	return table(c, rows)
}
