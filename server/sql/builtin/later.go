package builtin

import (
	"slices"
	"strings"

	"seqd/server/sql/pgtypes"
)

// laterFunctions declares the supported functions of PostgreSQL 16 to 18. They can be called, but pg_proc does not
// list them. Each line has the OID in PostgreSQL 18, the name, the volatility, the result type and the key of the
// implementation. The parameters follow the colon. Each is a type, a name and a type, or "out", a name and a type.
const laterFunctions = `6291 any_value i anyelement aggregate_dummy: anyelement
6395 max i bytea aggregate_dummy: bytea
6396 min i bytea aggregate_dummy: bytea
6381 array_reverse i anyarray array_reverse: anyarray
6216 array_sample v anyarray array_sample: anyarray, int4
6215 array_shuffle v anyarray array_shuffle: anyarray
6388 array_sort i anyarray array_sort: anyarray
6389 array_sort i anyarray array_sort: array anyarray, descending bool
6390 array_sort i anyarray array_sort: array anyarray, descending bool, nulls_first bool
6367 bytea i bytea int2_bytea: int2
6368 bytea i bytea int4_bytea: int4
6369 bytea i bytea int8_bytea: int8
6370 int2 i int2 bytea_int2: bytea
6371 int4 i int4 bytea_int4: bytea
6372 int8 i int8 bytea_int8: bytea
6382 reverse i bytea bytea_reverse: bytea
6412 casefold i text lower: text
6364 crc32 i int8 crc32_bytea: bytea
6365 crc32c i int8 crc32c_bytea: bytea
6221 date_add s timestamptz timestamptz_pl_interval: timestamptz, interval
6222 date_add i timestamptz timestamptz_pl_interval_at_zone: timestamptz, interval, text
6223 date_subtract s timestamptz timestamptz_mi_interval: timestamptz, interval
6273 date_subtract i timestamptz timestamptz_mi_interval_at_zone: timestamptz, interval, text
6427 pg_get_sequence_data v record pg_get_sequence_data: sequence_oid regclass, out last_value int8, out is_called bool
6210 pg_input_is_valid s bool pg_input_is_valid: text, text
6211 pg_input_error_info s record pg_input_error_info: value text, type_name text, out message text, out detail text, out hint text, out sql_error_code text
6339 random v int4 int8random: min int4, max int4
6340 random v int8 int8random: min int8, max int8
6341 random v numeric numeric_random: min numeric, max numeric
6311 system_user s text system_user:
6334 timezone s timestamp timestamptz_timestamp: timestamptz
6335 timezone s timestamptz timestamp_timestamptz: timestamp
6336 timezone s timetz timetz_at_local: timetz
6330 to_bin i text to_bin32: int4
6331 to_bin i text to_bin64: int8
6332 to_oct i text to_oct32: int4
6333 to_oct i text to_oct64: int8
6342 uuid_extract_timestamp i timestamptz uuid_extract_timestamp: uuid
6343 uuid_extract_version i int2 uuid_extract_version: uuid
6428 uuidv4 v uuid gen_random_uuid:
6429 uuidv7 v uuid uuidv7:
6430 uuidv7 v uuid uuidv7: shift interval`

// laterFunction parses a line of laterFunctions.
func laterFunction(line string) *Function {
	typeOID := func(name string) pgtypes.OID {
		t, _ := pgtypes.TypeByName(name)
		return t.OID
	}

	head, params, _ := strings.Cut(line, ":")
	f := strings.Fields(head)
	fn := &Function{
		OID:        num(f[0]),
		Schema:     "pg_catalog",
		Name:       f[1],
		Kind:       'f',
		Volatility: f[2][0],
		Strict:     true,
		Result:     typeOID(f[3]),
		Source:     f[4],
		Origin:     LaterPostgres,
	}
	if fn.Source == "aggregate_dummy" {
		fn.Kind = 'a'
		fn.Strict = false
	}

	var types []pgtypes.OID
	var names []string
	modes := ""
	for p := range strings.SplitSeq(params, ",") {
		words := strings.Fields(p)
		if len(words) == 0 {
			continue
		}

		typ := typeOID(words[len(words)-1])
		types = append(types, typ)
		if len(words) > 1 {
			names = append(names, words[len(words)-2])
		}

		if words[0] == "out" {
			modes += "o"
		} else {
			modes += "i"
			fn.Args = append(fn.Args, typ)
		}
	}

	if names == nil {
		modes = ""
	}

	fn.names(types, modes, names)
	return fn
}

// addLater adds the functions and casts of PostgreSQL 16 to 18. A function that has the name of its result type
// implements an explicit cast.
func (t *tables) addLater(add func(*Function)) {
	for line := range strings.Lines(laterFunctions) {
		fn := laterFunction(line)
		add(fn)
		if typ, ok := pgtypes.TypeByName(fn.Name); ok && typ.OID == fn.Result {
			t.casts[castKey{fn.Args[0], fn.Result}] = &Cast{
				Source:  fn.Args[0],
				Target:  fn.Result,
				Func:    fn,
				Context: 'e',
				Method:  'f',
			}
		}
	}
}

// WithoutLaterOverloads removes the functions of PostgreSQL 16 to 18 from a list of functions with the same name,
// unless no others would remain. A name that is a valid regproc in PostgreSQL 15 therefore stays unambiguous.
func WithoutLaterOverloads(named []*Function) []*Function {
	if i := slices.IndexFunc(named, func(fn *Function) bool { return fn.Origin == LaterPostgres }); i > 0 {
		return named[:i] // The later functions were added last.
	}
	return named
}
