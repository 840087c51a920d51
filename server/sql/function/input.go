package function

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() {
	registerAnySize(map[string]Func{
		"pg_input_is_valid": func(s Session, _ *Call, a []Value) (Value, error) {
			invalid, err := inputError(s, a[0].Text(), a[1].Text())
			return pgtypes.NewBool(invalid == nil), err
		},
		"pg_input_error_info": inputErrorInfo,
		"texttoxml": func(s Session, _ *Call, a []Value) (Value, error) {
			return s.Style().ParseText(pgtypes.XML, a[0].Text())
		},
	})
}

// inputError returns the reason why text is not valid input for the named type, or nil if the text is valid. err is
// set if the text could not be checked.
func inputError(s Session, text, typeName string) (invalid *sqlstate.Error, err error) {
	name, err := parser.ParseTypeName(meter.Bounded(typeName))
	if err != nil {
		return nil, err
	}

	typ, err := namespace.Resolve(s, &name)
	if err != nil {
		return nil, sqlstate.CopyAt(err, 0)
	}
	if err = s.CheckInput(text, typ); err == nil {
		return nil, nil
	}
	if namespace.IsInputError(err) {
		return sqlstate.From(err), nil
	}

	return nil, sqlstate.CopyAt(err, 0)
}

func inputErrorInfo(s Session, c *Call, a []Value) (Value, error) {
	invalid, err := inputError(s, a[0].Text(), a[1].Text())
	row := make([]Value, len(c.Fn.Out))
	if invalid != nil {
		for i, field := range []string{invalid.Message, invalid.Detail, invalid.Hint, string(invalid.Code)} {
			if field != "" {
				row[i] = pgtypes.NewText(namespace.NameTypes(s, field))
			}
		}
	}

	return RecordOf(c.Fn.Out, row), err
}
