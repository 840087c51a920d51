package copyio

import (
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
	"seqd/server/session/datarow"
	"seqd/server/sql/budget"
	"seqd/server/sql/copyformat"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// SendRows sends the data of COPY TO and returns the number of rows.
func (c Client) SendRows(o *copyformat.Options, columns []query.Column, rows query.Rows) (n uint64, err error) {
	format, codes := formatCodes(len(columns), o.Binary)
	c.Conn.Send(&pgproto3.CopyOutResponse{OverallFormat: format, ColumnFormatCodes: codes})
	w := copyformat.NewWriter(o, func(data []byte) { c.Conn.Send(&pgproto3.CopyData{Data: data}) })
	w.Meter = c.Statement.TimeSlice().Meter()
	out := sender{s: c.Statement, binary: o.Binary, columns: columns, w: w}

	if err := w.Start(); err != nil {
		return 0, err
	}

	for ; ; n++ {
		if err := c.Statement.OwnSignal(); err != nil {
			return n, err
		}

		row, err := rows.Next()
		if err != nil {
			return n, err
		}
		if row == nil {
			break
		}
		if err := out.send(row); err != nil {
			return n, err
		}
		if c.Conn.Err() != nil {
			return n, sqlstate.Fatalf(sqlstate.ConnectionFailure, "connection to client lost")
		}
	}

	w.Finish()
	c.Conn.Send(&pgproto3.CopyDone{})
	return n, nil
}

// sender converts the values of COPY TO to fields.
type sender struct {
	s       Statement
	binary  bool
	columns []query.Column
	w       *copyformat.Writer
	field   []byte
}

func (c *sender) send(row []pgtypes.Value) (err error) {
	style := c.s.Style()
	encoding := c.s.Encoding()
	if size := budget.EncodedSize(row); size >= budget.Long {
		c.s.TimeSlice().BeforeCopy(size)
		copies := datarow.CopiesSent * size
		for i, v := range row {
			copies -= len(datarow.Verbatim(c.columns[i].Type, v, c.binary, encoding))
		}

		memory := c.s.Budget().Open()
		defer memory.Close()

		if err := memory.Take(copies); err != nil {
			return err
		}
	}

	for i, v := range row {
		typ := c.columns[i].Type
		data := datarow.Verbatim(typ, v, c.binary, encoding)
		switch {
		case v.IsNull():
			c.w.Null()
			continue
		case data != nil:
			if err := c.w.Field(data); err != nil {
				return err
			}
			continue
		case c.binary: // As in PostgreSQL, the binary format uses the client encoding, whatever ENCODING says.
			c.field, err = style.AppendBinary(encoding, c.field[:0], typ, v)
		default:
			c.field = style.AppendText(c.field[:0], typ, v)
		}

		if err == nil {
			err = c.w.Field(c.field)
		}
		if err != nil {
			return err
		}
	}

	c.w.EndRow()
	if cap(c.field) > datarow.MaxScratch {
		c.field = nil
	}

	return nil
}
