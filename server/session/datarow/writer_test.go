package datarow

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// client passes each message to a function. It is also a statement without a CPU limit.
type client func(pgproto3.BackendMessage)

func (c client) Send(m pgproto3.BackendMessage) { c(m) }
func (client) TimeSlice() *budget.TimeSlice     { return nil }

func layoutOf(formats Formats, encoding string, types ...pgtypes.OID) *Layout {
	l := &Layout{Formats: formats, Style: pgtypes.Default, Encoding: charset.Find(encoding)}
	for _, typ := range types {
		l.Columns = append(l.Columns, query.Column{Name: "é", Type: typ})
	}
	return l
}

func TestSend(t *testing.T) {
	var got string
	c := client(func(m pgproto3.BackendMessage) {
		for _, v := range m.(*pgproto3.DataRow).Values {
			if v == nil {
				v = []byte("NULL")
			}
			got += string(v) + "|"
		}
	})

	long := strings.Repeat("x", 100) // Longer than the first buffer.
	for _, x := range []struct {
		formats        Formats
		encoding, text string
		want           string
	}{
		{nil, "", "é", "|7|NULL|é|"},
		{nil, "", long, "|7|NULL|" + long + "|"},
		{nil, "LATIN1", "é", "|7|NULL|\xe9|"},
		{Formats{1}, "LATIN1", "é", "|\x00\x07|NULL|\xe9|"},
		{Formats{1, 0, 1, 1}, "", "é", "|7|NULL|é|"},
		{nil, "LATIN1", "€", "22P05"},
	} {
		got = ""
		l := layoutOf(x.formats, x.encoding, pgtypes.Text, pgtypes.Int2, pgtypes.Text, pgtypes.Text)
		row := []pgtypes.Value{pgtypes.NewText(""), pgtypes.NewInt(7), pgtypes.Null(), pgtypes.NewText(x.text)}
		if err := NewWriter(c, nil).Send(c, l, row); err != nil {
			got += string(sqlstate.CodeOf(err))
		}
		if got != x.want {
			t.Errorf("formats %v, encoding %q: got %q, want %q", x.formats, x.encoding, got, x.want)
		}
	}
}

func TestLargeRowIsChargedWhileItIsSent(t *testing.T) {
	const size = 1 << 20
	memory := budget.NewNode(4*size, 1<<30, 2).OpenSession(nil, 0)
	defer memory.Close()

	w := NewWriter(client(nil), memory)
	for _, x := range []struct {
		name     string
		layout   *Layout
		size     int
		copies   int64 // Number of copies that are charged.
		rejected bool
	}{
		{"verbatim", layoutOf(nil, "", pgtypes.Text), size, 0, false},
		{"metered", layoutOf(nil, "", pgtypes.Bytea), size, 2, false},
		{"converted", layoutOf(nil, "LATIN1", pgtypes.Text), size, CopiesSent, false},
		{"over the limit", layoutOf(nil, "LATIN1", pgtypes.Text), 2 * size, 0, true},
	} {
		var held int64
		c := client(func(pgproto3.BackendMessage) { held = w.Charged() })
		err := w.Send(c, x.layout, []pgtypes.Value{pgtypes.NewText(strings.Repeat("x", x.size))})
		if (err != nil) != x.rejected || held/size != x.copies {
			t.Errorf("%s: %d bytes are charged, want %d copies; error %v", x.name, held, x.copies, err)
		}
		if w.Charged() != 0 || cap(w.buf) > MaxScratch {
			t.Errorf("%s: afterward %d bytes are charged, and the buffer has %d", x.name, w.Charged(), cap(w.buf))
		}
	}
}

func TestInt8RowIsAnOrdinaryRow(t *testing.T) {
	for _, formats := range []Formats{nil, {1}, {0, 1}} {
		var want []byte
		c := client(func(m pgproto3.BackendMessage) { want, _ = m.Encode(nil) })
		err := NewWriter(c, nil).Send(c, layoutOf(formats, "", pgtypes.Int8, pgtypes.Int8),
			[]pgtypes.Value{pgtypes.NewInt(-5), pgtypes.NewInt(1 << 40)})
		if got := AppendInt8Row(nil, []int64{-5, 1 << 40}, formats); err != nil || !bytes.Equal(got, want) {
			t.Errorf("formats %v: got %q, want %q; error %v", formats, got, want, err)
		}
	}
}

func TestDescription(t *testing.T) {
	d, err := layoutOf(Formats{0, 1}, "LATIN1", pgtypes.Text, pgtypes.Int8).Description()
	if err != nil {
		t.Fatal(err)
	}

	f := d.Fields[1]
	got := fmt.Sprintf("%x %d %d %d", f.Name, f.DataTypeOID, f.DataTypeSize, f.Format)
	want := "e9 20 8 1"
	if got != want {
		t.Errorf("got name, type, size and format %s, want %s", got, want)
	}

	_, err = layoutOf(nil, "KOI8R", pgtypes.Text).Description()
	if sqlstate.CodeOf(err) != sqlstate.UntranslatableCharacter {
		t.Errorf("a name that the encoding lacks: got %v", err)
	}
}
