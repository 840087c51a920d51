package plpgsql

import (
	"cmp"
	"errors"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// ErrRaised is the Cause of an error that RAISE has created. Its SQLSTATE is the user's choice, and says
// nothing about seqd.
var ErrRaised = errors.New("raised by a function")

// defaultCodes lists the SQLSTATE of RAISE without a condition. It is 00000 for the other levels.
var defaultCodes = map[sqlstate.Severity]sqlstate.Code{
	sqlstate.SeverityError:   raiseException,
	sqlstate.SeverityWarning: sqlstate.Warning,
}

func (s *raise) exec(f *frame) (flow, error) {
	if s.again {
		if f.caught == nil {
			return flowNext, sqlstate.New(noActiveHandler,
				"RAISE without parameters cannot be used outside an exception handler")
		}
		f.reported = f.caught // The error keeps the context of its origin.
		return flowNext, f.caught
	}

	values, err := s.values(f)
	if err != nil {
		return flowNext, err
	}

	e := &sqlstate.Error{
		Severity:   s.severity,
		Code:       s.code,
		Detail:     values["detail"],
		Hint:       values["hint"],
		Schema:     values["schema"],
		Table:      values["table"],
		Column:     values["column"],
		DataType:   values["datatype"],
		Constraint: values["constraint"],
	}

	condition, hasCondition := values["errcode"]
	if hasCondition {
		if e.Code, err = codeOf(condition); err != nil {
			return flowNext, err
		}
	}

	if e.Code == "" || e.Code == sqlstate.SuccessfulCompletion {
		e.Code = cmp.Or(defaultCodes[s.severity], sqlstate.SuccessfulCompletion)
	}
	if e.Code != sqlstate.InternalError { // The server logs an internal error that has a cause.
		e.Cause = ErrRaised
	}

	var hasMessage bool
	e.Message, hasMessage = values["message"]
	if !hasMessage {
		e.Message = cmp.Or(condition, string(e.Code))
	}

	return flowNext, f.send(e)
}

// codeOf resolves the option ERRCODE, which is a SQLSTATE or a condition name.
func codeOf(condition string) (sqlstate.Code, error) {
	if isSQLState(condition) {
		return sqlstate.Code(condition), nil
	}

	codes, err := conditionCodes(condition)
	if err != nil {
		return "", err
	}

	return codes[0], nil
}

// values evaluates the options of RAISE. The format counts as the option MESSAGE, and the condition as ERRCODE.
func (s *raise) values(f *frame) (map[string]string, error) {
	values := map[string]string{}
	if s.condition != "" {
		values["errcode"] = s.condition
	}

	if s.format != nil {
		message, err := s.message(f)
		if err != nil {
			return nil, err
		}
		values["message"] = message
	}

	for _, option := range s.options {
		text, isNull, err := f.evalText(option.value)
		if err != nil {
			return nil, err
		}
		if isNull {
			return nil, sqlstate.New(sqlstate.NullValueNotAllowed, "RAISE statement option cannot be null")
		}
		if _, repeated := values[option.name]; repeated {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "RAISE option already specified: %s",
				strings.ToUpper(option.name))
		}

		if len(text) > sqlstate.MaxQuoted {
			return nil, errTooLong()
		}

		values[option.name] = text
	}

	return values, nil
}

// message fills the placeholders of the format.
func (s *raise) message(f *frame) (string, error) {
	var message strings.Builder
	message.WriteString(s.format[0])

	for i, argument := range s.arguments {
		text, isNull, err := f.evalText(argument)
		if err != nil {
			return "", err
		}
		if isNull {
			text = "<NULL>"
		}
		if message.Len()+len(text) > sqlstate.MaxQuoted {
			return "", errTooLong()
		}
		message.WriteString(text + s.format[i+1])
	}

	if message.Len() > sqlstate.MaxQuoted {
		return "", errTooLong()
	}

	return message.String(), nil
}

// errTextLimit is the Cause of errTooLong. No handler can catch it, because the handler would take it for the error
// that the function has raised, or would undo a block that only sends a notice.
var errTextLimit = errors.New("text is too long")

// errTooLong returns the error for a text that does not fit in a field of an error or a notice.
func errTooLong() error {
	e := sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "text of RAISE or ASSERT is longer than %d bytes",
		sqlstate.MaxQuoted).WithHint("Shorten the text, for example with left().")
	e.Cause = errTextLimit
	return e
}

func (s *assert) exec(f *frame) (flow, error) {
	if check, err := f.s.Setting("plpgsql.check_asserts"); check == "off" || err != nil {
		return flowNext, err
	}
	if holds, err := f.test(s.condition); holds || err != nil {
		return flowNext, err
	}

	if s.message != nil {
		if message, isNull, err := f.evalText(s.message); err != nil {
			return flowNext, err
		} else if len(message) > sqlstate.MaxQuoted {
			return flowNext, errTooLong()
		} else if !isNull {
			return flowNext, sqlstate.New(assertFailure, message)
		}
	}

	return flowNext, sqlstate.New(assertFailure, "assertion failed")
}

// stackedItems lists the items of GET STACKED DIAGNOSTICS.
var stackedItems = map[string]func(*sqlstate.Error) string{
	"returned_sqlstate":    func(e *sqlstate.Error) string { return string(e.Code) },
	"message_text":         func(e *sqlstate.Error) string { return e.Message },
	"pg_exception_detail":  func(e *sqlstate.Error) string { return e.Detail },
	"pg_exception_hint":    func(e *sqlstate.Error) string { return e.Hint },
	"pg_exception_context": func(e *sqlstate.Error) string { return e.Where },
	"schema_name":          func(e *sqlstate.Error) string { return e.Schema },
	"table_name":           func(e *sqlstate.Error) string { return e.Table },
	"column_name":          func(e *sqlstate.Error) string { return e.Column },
	"pg_datatype_name":     func(e *sqlstate.Error) string { return e.DataType },
	"constraint_name":      func(e *sqlstate.Error) string { return e.Constraint },
}

func (s *diagnostics) exec(f *frame) (flow, error) {
	var caught *sqlstate.Error
	if s.stacked {
		if f.caught == nil {
			return flowNext, sqlstate.New(noActiveHandler,
				"GET STACKED DIAGNOSTICS cannot be used outside an exception handler")
		}
		caught = spi.WithContext(f.caught, f.s.Stack().Context(1)) // The error has not passed through the callers.
	}

	for _, item := range s.items {
		v := typed{typ: &textType}
		switch item.name {
		case "row_count":
			v = typed{pgtypes.NewInt(int64(f.rowCount)), &bigintType}
		case "pg_context":
			v.value = pgtypes.NewText(f.s.Stack().Context(0))
		default:
			v.value = pgtypes.NewText(stackedItems[item.name](caught))
		}

		if err := f.assign(item.target, v); err != nil {
			return flowNext, err
		}
	}

	return flowNext, nil
}
