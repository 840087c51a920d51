package copyformat

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// Field is one field of a row.
type Field struct {
	// Data is UTF-8 text without quotes and escape sequences, or a value in binary format. It is valid until the
	// next call of Reader.Next or Reader.Field.
	Data []byte
	// Null is true if the field is NULL, and Default is true if it is the marker of the DEFAULT option.
	Null, Default bool
}

// Reader splits the data of COPY FROM into rows and fields. Call Start once. Then, for each row, call Next, call
// Field for the columns in order, and call EndRow.
type Reader struct {
	// HasDefault reports for each column whether it has a default value. It is required for the DEFAULT option.
	HasDefault []bool
	// Meter counts the work for long lines. It may be nil.
	Meter *meter.Meter

	options *Options
	in      input
	ending  string // Line ending of the first line; empty until that line has been read.

	number    int64  // Number of the current line, or of the row in binary format. The first is 1.
	line      []byte // The current line, without its line ending.
	lineValid bool   // False while a line is being read.
	offset    int    // Number of bytes of the current binary row that have been read.

	fields   []Field // The fields of the current line, except those after the last column.
	count    int     // Number of fields in the current line.
	unquoted []byte  // Storage for the fields' data.
	column   int     // Index of the column that is being converted, or -1.
}

// NewReader returns a Reader for the data of source.
func NewReader(o *Options, source Source) *Reader {
	r := &Reader{options: o, in: input{source: source}, column: -1}
	if !o.Binary {
		r.in.encoding = o.Encoding
	}
	return r
}

// Start reads the file header of the binary format. It does nothing for the other formats.
func (r *Reader) Start() error {
	if r.options.Binary {
		return r.binaryHeader()
	}
	return nil
}

// Next advances to the next row. It returns false after the last row, when all data of the Source has been read.
func (r *Reader) Next() (more bool, err error) {
	defer meter.Catch(&err)

	r.column = -1
	if r.options.Binary {
		return r.binaryRow()
	}

	if r.number == 0 && r.options.header {
		last, err := r.readLine()
		if err == nil && r.options.matchHeader {
			err = r.checkHeader()
		}
		if last || err != nil {
			return false, err
		}
	}

	if last, err := r.readLine(); err != nil || (last && len(r.line) == 0) {
		return false, err
	}
	if err := r.split(); err != nil {
		return false, err
	}
	if r.count > len(r.options.columns) {
		return false, errExtraData()
	}

	return true, nil
}

// Field returns the current row's field for column i.
func (r *Reader) Field(i int) (Field, error) {
	o := r.options
	if o.Binary {
		r.column = i
		return r.binaryField()
	}
	if i >= r.count {
		r.column = -1
		return Field{}, badFormat("missing data for column \"%s\"", o.columns[i])
	}

	r.column = i
	f := &r.fields[i]
	switch {
	case f.Null && o.forceNotNull.applies[i]:
		*f = Field{Data: []byte(o.null)}
	case o.forceNull.applies[i] && string(f.Data) == o.null:
		f.Null = true
	}

	return *f, nil
}

// EndRow notes that all fields have been converted. Context then describes the whole row.
func (r *Reader) EndRow() { r.column = -1 }

// ForgetLine makes Context omit the text of the current line.
func (r *Reader) ForgetLine() { r.lineValid = false }

// checkHeader compares the current line with the column names, for HEADER MATCH.
func (r *Reader) checkHeader() error {
	if err := r.split(); err != nil {
		return err
	}

	names := r.options.columns
	if r.count != len(names) {
		return badFormat("wrong number of fields in header line: got %d, expected %d", r.count, len(names))
	}

	for i, f := range r.fields {
		switch {
		case f.Null:
			return badFormat("column name mismatch in header line field %d: got null value (\"%s\"), expected \"%s\"",
				i+1, r.options.null, names[i])
		case string(f.Data) != names[i]:
			return badFormat("column name mismatch in header line field %d: got \"%s\", expected \"%s\"",
				i+1, f.Data, names[i])
		}
	}

	return nil
}

// Unread returns the data that the Reader has received but not yet returned as rows. The result may be only partly
// converted to UTF-8.
func (r *Reader) Unread() []byte { return slices.Concat(r.in.buf[r.in.start:], r.in.raw, r.in.part) }

// Line returns the number of the current line, or of the current row in binary format.
func (r *Reader) Line() int64 { return r.number }

// Context describes the current position in the data, for the CONTEXT field of an error.
func (r *Reader) Context(table string) string {
	where := fmt.Sprintf("COPY %s, line %d", table, r.number)
	switch {
	case r.column >= 0 && r.options.Binary:
		return where + ", column " + r.options.columns[r.column]
	case r.column >= 0:
		return where + ", column " + r.options.columns[r.column] + ": " + r.fields[r.column].String()
	case r.lineValid:
		return where + ": " + Field{Data: r.line}.String()
	}

	return where
}

// maxShown is the maximum number of bytes of a line or field that a message quotes.
const maxShown = 100

// String describes a field in text or CSV format for a message. It shortens long text at a character boundary.
func (f Field) String() string {
	if f.Null {
		return "null input"
	}
	if len(f.Data) <= maxShown {
		return `"` + string(f.Data) + `"`
	}

	n := maxShown
	for !utf8.RuneStart(f.Data[n]) {
		n--
	}

	return `"` + string(f.Data[:n]) + `..."`
}

func badFormat(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.BadCopyFileFormat, format, args...)
}

func errExtraData() error { return badFormat("extra data after last expected column") }
