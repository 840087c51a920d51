package bind

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// session has no objects and no free memory.
type session struct {
	namespace.Session
	meter   meter.Meter
	retries int
}

var errNoMemory = errors.New("out of memory")

func (s *session) Style() *pgtypes.Style    { return pgtypes.Default }
func (s *session) Catalog() *engine.Catalog { return nil }
func (s *session) Meter() *meter.Meter      { return &s.meter }
func (s *session) BeforeAllocation(int)     {}
func (s *session) Pause() error             { return nil }
func (s *session) Account() meter.Account   { return s }
func (s *session) Take(int) error           { return errNoMemory }
func (s *session) Release(int)              {}
func (s *session) Close()                   {}

func (s *session) LookAgain(_ *engine.Catalog, missing error) (bool, error) {
	s.retries++
	return false, missing
}

func newDecoder(encoding string) (Decoder, *session) {
	s := new(session)
	s.meter.Reset(s)
	return Decoder{Names: s, Catalogs: s, Work: s, Encoding: charset.Find(encoding)}, s
}

func TestArguments(t *testing.T) {
	const where = " unnamed portal parameter $1"
	for _, x := range []struct {
		typ      pgtypes.OID
		format   int16
		encoding string
		raw      []byte
		want     string // The value, or the SQLSTATE and the context of the error.
		retries  int
	}{
		{pgtypes.Int2, 0, "", []byte("7"), "7", 0},
		{pgtypes.Int2, 1, "", []byte{0, 7}, "7", 0},
		{pgtypes.Int2, 2, "", nil, "NULL", 0},
		{pgtypes.Text, 0, "LATIN1", []byte("\xe9"), "é", 0},
		{pgtypes.Text, 1, "LATIN1", []byte("\xe9"), "é", 0},
		{pgtypes.Text, 0, "", []byte("\xe9"), "22021" + where, 0},
		{pgtypes.Int2, 0, "", []byte("secret"), "22P02" + where + " = '...'", 1},
		{pgtypes.Int2, 0, "", []byte{}, "22P02" + where + " = ''", 1},
		{pgtypes.Int2, 1, "", []byte{0, 0, 7}, "22P03" + where, 0},
		{pgtypes.Int2, 2, "", []byte("7"), "22023" + where, 0},
	} {
		d, s := newDecoder(x.encoding)
		args, err := d.Arguments(&pgproto3.Bind{ParameterFormatCodes: []int16{x.format}, Parameters: [][]byte{x.raw}},
			[]pgtypes.OID{x.typ})
		input := string(x.raw)
		got := "NULL"
		clear(x.raw) // The next message overwrites the buffer.

		if err != nil {
			got = fmt.Sprint(sqlstate.CodeOf(err), " ", sqlstate.From(err).Where)
		} else if !args[0].IsNull() {
			got = pgtypes.Default.TextOf(x.typ, args[0])
		}

		if got != x.want || s.retries != x.retries {
			t.Errorf("%q in format %d: got %s after %d retries, want %s after %d",
				input, x.format, got, s.retries, x.want, x.retries)
		}
	}
}

func TestOnlyGrowthIsCharged(t *testing.T) {
	const int4Array = 1007
	data := []byte("{1" + strings.Repeat(",1", 10_000) + "}")
	for typ, want := range map[pgtypes.OID]error{pgtypes.Text: nil, int4Array: errNoMemory} {
		d, _ := newDecoder("")
		if _, err := d.Field(typ, data, false); err != want {
			t.Errorf("type %d: got %v, want %v", typ, err, want)
		}
	}
}

func TestCounts(t *testing.T) {
	for _, x := range []struct {
		formats, values int
		ok              bool
	}{{0, 3, true}, {1, 3, true}, {3, 3, true}, {2, 3, false}} {
		codes := make([]int16, x.formats)
		m := &pgproto3.Bind{ParameterFormatCodes: codes, Parameters: make([][]byte, x.values)}
		if err := CheckCounts(m, x.values); (err == nil) != x.ok {
			t.Errorf("%d formats for %d parameters: got %v", x.formats, x.values, err)
		}
		if CheckCounts(m, x.values+1) == nil {
			t.Errorf("%d formats: a missing parameter is accepted", x.formats)
		}
		if _, err := ResultFormats(codes, make([]query.Column, x.values)); (err == nil) != x.ok {
			t.Errorf("%d formats for %d columns: got %v", x.formats, x.values, err)
		}
		if formats, err := ResultFormats(codes, nil); formats != nil || err != nil {
			t.Errorf("%d formats for a statement without rows: got %v, %v", x.formats, formats, err)
		}
	}
}
