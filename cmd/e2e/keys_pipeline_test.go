package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestPipelinedKeysEqualSingleCalls sends the same random calls to two servers, in pipelines and one at a time. Each
// call must have the same result on both, and a call after an error must allocate nothing.
func TestPipelinedKeysEqualSingleCalls(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	pipelined := newKeyCaller(t)
	single := newKeyCaller(t)
	seen := map[string]bool{}

	for seed := range testskip.Seeds(t, 100) {
		calls := randomKeyedCalls(rand.New(rand.NewPCG(seed, 1)))
		got, gotCode := sendKeyedCalls(t, pipelined, calls, len(calls))
		want, wantCode := sendKeyedCalls(t, single, calls, 1)
		if !slices.Equal(got, want) || gotCode != wantCode {
			t.Fatalf("seed %d: the pipeline returned %v and %q, want %v and %q", seed, got, gotCode, want, wantCode)
		}
		seen[wantCode] = true
	}

	for _, code := range []string{"", "2200H", "42501"} {
		if !seen[code] {
			t.Errorf("no pipeline ended with SQLSTATE %q", code)
		}
	}
}

// newKeyCaller starts a server, and returns a session that has no privileges on one of three sequences.
func newKeyCaller(t *testing.T) *sqltest.Conn {
	conn := sqltest.Connect(t, seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: 1}).DSN(0))
	conn.Exec(`CREATE EXTENSION seqd_keys;
		CREATE SEQUENCE large; CREATE SEQUENCE small MAXVALUE 2; CREATE SEQUENCE forbidden;
		CREATE ROLE app; GRANT USAGE ON large, small TO app; SET ROLE app`)

	return conn
}

func randomKeyedCalls(rng *rand.Rand) []*pgx.QueuedQuery {
	sequences := append(slices.Repeat([]string{"large"}, 40), "small", "forbidden")

	var batch pgx.Batch
	for range 1 + rng.IntN(60) {
		sequence := sequences[rng.IntN(len(sequences))]
		key := fmt.Sprint(rng.IntN(4))
		if rng.IntN(2) == 0 {
			batch.Queue("SELECT nextval($1, $2)", sequence, key)
		} else {
			batch.Queue("SELECT nextval($1, $2, $3)", sequence, key, fmt.Sprint(rng.IntN(100)))
		}
	}

	return batch.QueuedQueries
}

// sendKeyedCalls sends pipelines of the given depth. It returns the values before the first error, and its SQLSTATE.
func sendKeyedCalls(
	t *testing.T, conn *sqltest.Conn, calls []*pgx.QueuedQuery, depth int,
) (values []int64, code string) {
	collect := func(row pgx.Row) error {
		var value int64
		if err := row.Scan(&value); err != nil {
			return err
		}

		values = append(values, value)
		return nil
	}

	for pipeline := range slices.Chunk(calls, depth) {
		var batch pgx.Batch
		for _, call := range pipeline {
			batch.Queue(call.SQL, call.Arguments...).QueryRow(collect)
		}

		err := conn.SendBatch(t.Context(), &batch).Close()
		if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
			return values, failure.Code
		}
		must.OK(t, err)
	}

	return values, ""
}
