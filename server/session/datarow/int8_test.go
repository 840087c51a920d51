package datarow

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/seeded"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence"
)

// TestRowsFromTemplate checks that rows copied from a template are identical to rows encoded individually.
func TestRowsFromTemplate(t *testing.T) {
	var pattern Int8
	check := func(first, increment int64, n int) {
		t.Helper()

		values := sequence.Block{First: first, Last: first + int64(n-1)*increment, Increment: increment}
		for _, formats := range []Formats{{pgproto3.TextFormat}, {pgproto3.BinaryFormat}} {
			var rows [][]byte
			for i := range int64(n) {
				rows = append(rows, AppendInt8Row(nil, []int64{first + i*increment}, formats))
			}

			separator := []byte("joint")
			got := pattern.AppendJoined([]byte{0}, values, separator, formats.Binary(0))[1:]
			want := bytes.Join(rows, separator)
			if !bytes.Equal(got, want) {
				t.Fatalf("%+v, format %d, joined:\n%q, one by one\n%q", values, formats, got, want)
			}

			const before = "what is there already"
			if got, want := AppendInt8Rows([]byte(before), values, formats.Binary(0)),
				before+string(bytes.Join(rows, nil)); string(got) != want {
				t.Fatalf("%+v, format %d:\n%q, one by one\n%q", values, formats, got, want)
			}
		}
	}

	rows := testskip.Size(t, 250, 2500)
	for _, increment := range []int64{1, -1, 7, -7, 999, 1000, -1000, 1001, 123456789} {
		for _, first := range []int64{-2100, -1000, -999, -1, 0, 1, 9, 998, 999999990, -10000000005, 7654321} {
			check(first, increment, rows)
		}
		end := int64(math.MaxInt64)
		if increment < 0 {
			end = math.MinInt64
		}
		check(end-increment*1200, increment, 1201)
	}

	check(math.MinInt64, math.MaxInt64, 3)
	r := seeded.New(t)
	for range testskip.Count(t, 200, 2000) {
		increment := 1 + r.Int64N(1<<r.IntN(40))
		if r.IntN(2) == 0 {
			increment = -increment
		}
		check(r.Int64N(1<<(1+r.IntN(60)))-r.Int64N(1<<(1+r.IntN(60))), increment, 1+r.IntN(50))
	}
}

func BenchmarkRowsFromTemplate(b *testing.B) {
	const rows = 512
	values := sequence.Block{First: 123456, Last: 123456 + rows - 1, Increment: 1}
	for _, format := range []int16{pgproto3.TextFormat, pgproto3.BinaryFormat} {
		b.Run(fmt.Sprint("format ", format), func(b *testing.B) {
			b.ReportAllocs()
			var out []byte
			for b.Loop() {
				out = AppendInt8Rows(out[:0], values, format == pgproto3.BinaryFormat)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
		})
	}
}
