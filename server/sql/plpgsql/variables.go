package plpgsql

import (
	"slices"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// This file reads and assigns variables. Values are immutable, so assigning a field creates a new row.

// shapeOf returns the type of a value. For a row whose fields typ does not list, it takes them from the value.
func shapeOf(v pgtypes.Value, typ *spi.Type) *spi.Type {
	row := v.Record()
	if row == nil || typ.Fields != nil {
		return typ
	}

	fields := make([]spi.Field, len(row.Fields))
	for i := range fields {
		fields[i] = spi.Field{Name: "f" + strconv.Itoa(i+1), Type: scalar(row.Types[i])}
		fields[i].Type.Domain = row.Domain(i)
		if row.Names != nil {
			fields[i].Name = row.Names[i]
		}
	}

	return rowOf(fields)
}

// elementShape is shapeOf for an element of an array. declared describes the array's element type. A row of a table
// gets the table's row type, and so the domains of its columns, unless the columns have changed since the row was made.
func elementShape(v pgtypes.Value, typ, declared *spi.Type) *spi.Type {
	sameType := func(typ pgtypes.OID, field spi.Field) bool { return typ == field.Type.OID }
	row := v.Record()
	if row != nil && declared.Fields != nil && slices.EqualFunc(row.Types, declared.Fields, sameType) {
		return declared
	}
	return shapeOf(v, typ)
}

// rowOf returns the type of a row with the given fields.
func rowOf(fields []spi.Field) *spi.Type {
	return &spi.Type{OID: pgtypes.Record, Typmod: -1, Fields: fields}
}

// newRow returns a row value. It keeps the slice of values.
func newRow(typ *spi.Type, values []pgtypes.Value) pgtypes.Value {
	row := &pgtypes.RecordValue{
		Types:  make([]pgtypes.OID, len(values)),
		Names:  make([]string, len(values)),
		Fields: values,
	}
	for i, field := range typ.Fields {
		row.Types[i] = field.Type.OID
		row.Names[i] = field.Name
		row.SetDomain(i, field.Type.Domain)
	}
	return pgtypes.NewRecord(row)
}

// fieldsOf returns the values of a row. All fields of a NULL row are NULL.
func fieldsOf(row typed) []pgtypes.Value {
	if row.value.IsNull() {
		return make([]pgtypes.Value, len(row.typ.Fields))
	}
	return row.value.Record().Fields
}

// fieldIndex finds a field in the current row of a variable.
func (f *frame) fieldIndex(r reference) (int, error) {
	fields := f.cells[r.variable.index].typ.Fields
	if fields == nil {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, `record "%s" is not assigned yet`,
			r.variable.name).
			WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
	}

	for i := range fields {
		if fields[i].Name == r.field {
			return i, nil
		}
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedColumn, `record "%s" has no field "%s"`, r.variable.name, r.field)
}

// read returns the value of a variable or field.
func (f *frame) read(r reference) (typed, error) {
	whole := f.cells[r.variable.index].typed
	if r.field == "" {
		return whole, nil
	}

	i, err := f.fieldIndex(r)
	if err != nil {
		return typed{}, err
	}

	field := typed{typ: &whole.typ.Fields[i].Type}
	if !whole.value.IsNull() {
		field.value = whole.value.Record().Fields[i]
	}

	return field, nil
}

// store sets a variable without any conversion, and charges the memory of the value.
func (f *frame) store(v *variable, to typed) error {
	if v.notNull && to.value.IsNull() {
		return sqlstate.Errorf(sqlstate.NullValueNotAllowed,
			`null value cannot be assigned to variable "%s" declared NOT NULL`, v.name)
	}
	if to.value.Depth() > parser.MaxDepth { // A loop can select a record into itself.
		return sqlstate.New(sqlstate.StatementTooComplex, "stack depth limit exceeded").
			WithHint("Rows and arrays can be nested at most %d levels deep.", parser.MaxDepth)
	}

	c := &f.cells[v.index]
	bytes := budget.Bytes([]pgtypes.Value{to.value})
	if bytes <= c.bytes {
		f.memory.Release(c.bytes - bytes)
	} else if err := f.memory.Take(bytes - c.bytes); err != nil {
		f.memory.Release(bytes - c.bytes) // A handler can catch the error, and the variable keeps its value.
		return err
	}

	*c = cell{to, bytes}
	return nil
}

// cast converts a value for an assignment.
func (f *frame) cast(v typed, to *spi.Type) (pgtypes.Value, error) {
	if v.typ.OID == to.OID && !isRow(to) && to.Domain == 0 && (to.Typmod < 0 || to.Typmod == v.typ.Typmod) {
		return v.value, nil
	}
	return f.s.Cast(v.value, *v.typ, *to)
}

// assign converts a value to the type of a variable or field, and stores it there.
func (f *frame) assign(r reference, v typed) error {
	switch target := r.variable; {
	case r.field != "":
		return f.assignField(r, v)
	case target.isRow() && v.value.IsNull():
		return f.store(target, typed{typ: &target.typ})
	case target.isRow() && isRow(v.typ):
		return f.assignRow(&into{row: target}, shapeOf(v.value, v.typ), v.value.Record().Fields)
	case target.isRecord():
		return sqlstate.New(sqlstate.DatatypeMismatch, "cannot assign non-composite value to a record variable")
	}

	value, err := f.cast(v, &r.variable.typ)
	if err != nil {
		return err
	}

	return f.store(r.variable, typed{value, &r.variable.typ})
}

func (f *frame) assignField(r reference, v typed) error {
	i, err := f.fieldIndex(r)
	if err != nil {
		return err
	}

	whole := f.cells[r.variable.index].typed
	values := slices.Clone(fieldsOf(whole))
	if values[i], err = f.cast(v, &whole.typ.Fields[i].Type); err != nil {
		return err
	}

	return f.store(r.variable, typed{newRow(whole.typ, values), whole.typ})
}

// assignRow assigns the values of a row by position. Missing values are NULL, and surplus values are ignored. If
// values is nil, there is no row and all targets become NULL.
func (f *frame) assignRow(target *into, typ *spi.Type, values []pgtypes.Value) (err error) {
	if target.row != nil && target.row.isRecord() {
		copied := make([]pgtypes.Value, len(typ.Fields))
		copy(copied, values)
		return f.store(target.row, typed{newRow(typ, copied), typ})
	}

	count := len(target.list)
	if target.row != nil {
		count = len(target.row.typ.Fields)
	}

	if values != nil && count != len(values) {
		err := sqlstate.New(sqlstate.DatatypeMismatch,
			"number of source and target fields in assignment does not match").
			WithHint("Make sure the query returns the exact list of columns.")
		if err := f.checkExtra("strict_multi_assignment", err, true); err != nil {
			return err
		}
	}

	converted := make([]pgtypes.Value, count)
	if values == nil && target.row != nil { // As in PostgreSQL, the domains of the fields do not check these NULLs.
		return f.store(target.row, typed{newRow(&target.row.typ, converted), &target.row.typ})
	}

	for i := 0; i < count && err == nil; i++ {
		v := typed{typ: &textType}
		if i < len(values) {
			v = typed{values[i], &typ.Fields[i].Type}
		}

		if target.row == nil {
			err = f.assign(target.list[i], v)
		} else {
			converted[i], err = f.cast(v, &target.row.typ.Fields[i].Type)
		}
	}

	if target.row == nil || err != nil {
		return err
	}

	return f.store(target.row, typed{newRow(&target.row.typ, converted), &target.row.typ})
}

// extraCheck returns the severity of one of the optional checks, and the setting that enables it. The severity is ""
// if the check is off.
func extraCheck(s spi.Session, check string) (severity sqlstate.Severity, setting string) {
	for _, level := range [...]struct {
		severity sqlstate.Severity
		setting  string
	}{{sqlstate.SeverityError, "extra_errors"}, {sqlstate.SeverityWarning, "extra_warnings"}} {
		list, _ := s.Setting("plpgsql." + level.setting) // The setting always exists.
		for item := range strings.SplitSeq(strings.ToLower(list), ",") {
			item = strings.TrimSpace(item)
			if item == check || item == "all" {
				return level.severity, level.setting
			}
		}
	}

	return "", ""
}

// checkExtra returns e as an error or sends it as a warning, if an optional check is on. If explain is set, the
// DETAIL names the check.
func (f *frame) checkExtra(check string, e *sqlstate.Error, explain bool) error {
	severity, setting := extraCheck(f.s, check)
	if severity == "" {
		return nil
	}

	e.Severity = severity
	if explain {
		e.Detail = check + " check of " + setting + " is active."
	}

	return f.send(e)
}

// send returns e if it is an error, and otherwise sends it to the client.
func (f *frame) send(e *sqlstate.Error) error {
	if e.Severity == sqlstate.SeverityError {
		return e
	}
	f.s.Notice(e)
	return nil
}
