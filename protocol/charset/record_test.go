package charset

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

var rewrite = flag.Bool("rewrite", false,
	"record differences.txt and the checksums from the PostgreSQL 15 at SEQD_PG_DSN, a server of encoding UTF8")

func TestMain(m *testing.M) {
	flag.Parse()
	if *rewrite {
		if err := record(context.Background()); err != nil {
			println(err.Error())
			os.Exit(1)
		}
		return
	}

	os.Exit(m.Run())
}

// setUp creates SQL functions that convert one character, and return NULL instead of raising an error.
const setUp = `
CREATE FUNCTION pg_temp.decoded(b bytea, e text) RETURNS text LANGUAGE plpgsql AS
 $$ BEGIN RETURN convert_from(b, e); EXCEPTION WHEN OTHERS THEN RETURN NULL; END $$;
CREATE FUNCTION pg_temp.encoded(c int, e text) RETURNS bytea LANGUAGE plpgsql AS
 $$ BEGIN RETURN convert_to(chr(c), e); EXCEPTION WHEN OTHERS THEN RETURN NULL; END $$`

// record writes the differences between PostgreSQL and x/text, and a checksum of each of PostgreSQL's tables.
func record(ctx context.Context) error {
	c, err := pgconn.Connect(ctx, os.Getenv("SEQD_PG_DSN"))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }()

	if _, err := c.Exec(ctx, setUp).ReadAll(); err != nil {
		return err
	}

	var differences, sums bytes.Buffer
	for i := range encodings {
		e := &encodings[i]
		if e.text == nil {
			continue
		}

		asked, err := ask(ctx, c, e)
		if err != nil {
			return err
		}

		writeDifferences(&differences, e, asked)
		fmt.Fprintf(&sums, "%s %s\n", e.Name, checksum(e, asked))
	}

	if err := os.WriteFile("differences.txt", differences.Bytes(), 0o644); err != nil {
		return err
	}

	return os.WriteFile("testdata/checksums.txt", sums.Bytes(), 0o644)
}

// ask queries PostgreSQL for the mapping tables of an encoding.
func ask(ctx context.Context, c *pgconn.PgConn, e *Encoding) (*tables, error) {
	t := &tables{toRune: map[uint32]rune{}, fromRune: map[rune]uint32{}}
	var codes bytes.Buffer
	codes.WriteString("{")

	for i, code := range e.candidates() {
		if i > 0 {
			codes.WriteString(",")
		}
		fmt.Fprintf(&codes, `"\\x%x"`, bytesOf(code))
	}

	codes.WriteString("}")
	r := c.ExecParams(ctx,
		`SELECT encode(b, 'hex'), ascii(t) FROM unnest($1::bytea[]) b, LATERAL (SELECT pg_temp.decoded(b, $2) t OFFSET 0) d
 WHERE char_length(t) = 1`, [][]byte{codes.Bytes(), []byte(e.Name)}, nil, nil, nil).Read()
	if r.Err != nil {
		return nil, r.Err
	}

	for _, row := range r.Rows {
		code, _ := strconv.ParseUint(string(row[0]), 16, 32)
		char, _ := strconv.Atoi(string(row[1]))
		t.toRune[uint32(code)] = rune(char)
	}

	r = c.ExecParams(ctx,
		`SELECT c, encode(b, 'hex') FROM generate_series(128, 65535) c, LATERAL (SELECT pg_temp.encoded(c, $1) b OFFSET 0) d
 WHERE c NOT BETWEEN 55296 AND 57343 AND b IS NOT NULL`, [][]byte{[]byte(e.Name)}, nil, nil, nil).Read()
	for _, row := range r.Rows {
		char, _ := strconv.Atoi(string(row[0]))
		code, _ := strconv.ParseUint(string(row[1]), 16, 32)
		t.fromRune[rune(char)] = uint32(code)
	}

	return t, r.Err
}

func writeDifferences(b *bytes.Buffer, e *Encoding, asked *tables) {
	plain := makeTables(e, nil)
	candidates := e.candidates()
	for i := 0; i < len(candidates); {
		want, ok := asked.toRune[candidates[i]]
		if have, has := plain.toRune[candidates[i]]; ok == has && want == have {
			i++
			continue
		}

		end := i + 1
		for ; end < len(candidates); end++ {
			next, nextOK := asked.toRune[candidates[end]]
			if nextOK != ok || (ok && next != want+rune(end-i)) {
				break
			}
		}

		char := "-"
		if ok {
			char = fmt.Sprintf("%x", want)
		}

		fmt.Fprintf(b, "%s %x-%x %s\n", e.Name, candidates[i], candidates[end-1], char)
		i = end
	}

	// Omit mappings that are implied by the table for the opposite direction.
	follows := map[rune]uint32{}
	for _, code := range candidates {
		if r, ok := asked.toRune[code]; ok {
			follows[r] = code
		}
	}

	for _, r := range slices.Sorted(maps.Keys(asked.fromRune)) {
		if code := asked.fromRune[r]; code != follows[r] && code < 1<<24 {
			fmt.Fprintf(b, "%s %x < %x\n", e.Name, r, code)
		}
	}
}
