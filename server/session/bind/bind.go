// Package bind decodes the values that a client sends: the parameters of a Bind message, and the fields of COPY FROM.
// It reports PostgreSQL's errors for them, and charges the statement for values that are larger than their input.
package bind

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/session/datarow"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// CheckCounts returns an error unless a Bind message supplies the given number of parameters, and a format for each.
func CheckCounts(m *pgproto3.Bind, params int) error {
	if len(m.ParameterFormatCodes) > 1 && len(m.ParameterFormatCodes) != len(m.Parameters) {
		return sqlstate.Errorf(sqlstate.ProtocolViolation, "bind message has %d parameter formats but %d parameters",
			len(m.ParameterFormatCodes), len(m.Parameters))
	}

	if len(m.Parameters) != params {
		return sqlstate.Errorf(sqlstate.ProtocolViolation,
			"bind message supplies %d parameters, but prepared statement \"%s\" requires %d",
			len(m.Parameters), m.PreparedStatement, params)
	}

	return nil
}

// ResultFormats checks the number of result format codes in a Bind message and returns a copy of them. As in
// PostgreSQL, an unknown code is not an error until rows are sent, and the codes are ignored if the statement
// returns no rows.
func ResultFormats(codes []int16, columns []query.Column) (datarow.Formats, error) {
	if len(codes) == 0 || columns == nil {
		return nil, nil
	}
	if len(codes) > 1 && len(codes) != len(columns) {
		return nil, sqlstate.Errorf(sqlstate.ProtocolViolation,
			"bind message has %d result formats but query has %d columns", len(codes), len(columns))
	}

	return slices.Clone(codes), nil
}

// Decoder converts the input of one session to values. The values never point into the input, because its buffer is
// reused for the next message.
type Decoder struct {
	// Names resolves the input of types such as regclass and enums, and supplies the formats of dates.
	Names namespace.Session
	// Catalogs lets a parameter in text format be decoded again with a newer catalog.
	Catalogs namespace.CatalogSource
	// Work is charged for the memory of the values.
	Work meter.Source
	// Encoding is the client encoding, or nil if no conversion is needed.
	Encoding *charset.Encoding
}

// Arguments decodes the parameters of a Bind message that CheckCounts has accepted.
func (d Decoder) Arguments(m *pgproto3.Bind, types []pgtypes.OID) ([]pgtypes.Value, error) {
	if len(types) == 0 {
		return nil, nil
	}

	args := make([]pgtypes.Value, len(types))
	for i, raw := range m.Parameters {
		var err error
		var text []byte
		switch format := datarow.Formats(m.ParameterFormatCodes).Of(i); {
		case raw == nil:
			args[i] = pgtypes.Null()
		case format == pgproto3.TextFormat:
			text = raw
			args[i], err = d.textArgument(types[i], raw)
		case format == pgproto3.BinaryFormat:
			args[i], err = d.Field(types[i], raw, true)
			if errors.Is(err, pgtypes.ErrBinaryLength) {
				err = sqlstate.Errorf(sqlstate.InvalidBinaryRepresentation,
					"incorrect binary data format in bind parameter %d", i+1)
			}
		default:
			err = datarow.Formats{format}.Check()
		}

		if err != nil {
			return nil, withParameterContext(err, m.DestinationPortal, i, text)
		}
	}

	return args, nil
}

// textArgument decodes a parameter in text format.
func (d Decoder) textArgument(typ pgtypes.OID, raw []byte) (v pgtypes.Value, err error) {
	if d.Encoding != nil {
		raw, err = d.Encoding.Decode(nil, raw)
	} else {
		err = charset.InvalidUTF8(raw)
	}

	if err != nil {
		return pgtypes.Null(), err
	}

	text := string(raw)
	v, err = namespace.WithRetry(d.Catalogs, func() (pgtypes.Value, error) {
		return namespace.InputText(d.Names, typ, text)
	})
	return v, cmp.Or(err, d.hold(v, len(raw)))
}

// Field decodes a value that is not NULL. In text format, the data must already be valid UTF-8.
func (d Decoder) Field(typ pgtypes.OID, data []byte, binary bool) (v pgtypes.Value, err error) {
	if binary {
		style := d.Names.Style()
		v, err = style.ParseBinary(d.Encoding, typ, data)
		if err == nil && (pgtypes.IsEnum(typ) || pgtypes.IsEnum(pgtypes.ElemOf(typ))) {
			return namespace.InputText(d.Names, typ, style.TextOf(typ, v))
		}
	} else {
		v, err = namespace.InputText(d.Names, typ, string(data))
	}

	return v, cmp.Or(err, d.hold(v, len(data)))
}

// hold charges the bytes by which a value exceeds the input from which it was parsed. An array can be 24 times
// as large as its text. The charge ends with the message, or with the row of a COPY.
func (d Decoder) hold(v pgtypes.Value, input int) (err error) {
	if growth := v.Size() - input; growth > 0 {
		defer meter.Catch(&err)
		d.Work.Meter().Tick(growth)
		d.Work.Meter().Grow(growth)
	}
	return nil
}

// withParameterContext returns err with a CONTEXT field that names the portal and the parameter. As in PostgreSQL
// with log_parameter_max_length_on_error=0, the value is hidden: a text value appears as '...' unless it is empty.
// The argument "raw" is nil for a binary parameter.
func withParameterContext(err error, portal string, i int, raw []byte) error {
	e := *sqlstate.From(err)
	name := "unnamed portal"
	if portal != "" {
		name = fmt.Sprintf("portal \"%s\"", portal)
	}

	e.Where = fmt.Sprintf("%s parameter $%d", name, i+1)
	switch {
	case raw == nil || e.Code == sqlstate.CharacterNotInRepertoire || e.Code == sqlstate.UntranslatableCharacter:
	case len(raw) == 0:
		e.Where += " = ''"
	default:
		e.Where += " = '...'"
	}

	return &e
}
