package advance

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/tooltest"
)

var suggestedMaxGap = regexp.MustCompile(`pass --max-gap (\d+)`)

// TestStrays follows the advice of each refusal. The other cases resemble strays, and must pass at once.
func TestStrays(t *testing.T) {
	t.Parallel()

	const (
		integer = "CREATE SEQUENCE s AS integer"
		fifty   = "INSERT INTO t SELECT generate_series(1, 50), 'x'; "
		full    = "INSERT INTO t SELECT generate_series(1, 32767), 'x'"
	)

	for name, c := range map[string]struct {
		seqd, rows, entry string
		refused           bool
	}{
		"placeholder":      {integer, fifty + "INSERT INTO t VALUES (2147483647)", plainEntry, true},
		"only placeholder": {integer, "INSERT INTO t VALUES (2147483647)", plainEntry, true},
		"several strays":   {integer, fifty + "INSERT INTO t VALUES (700000000), (1400000000)", plainEntry, true},
		"narrow column": {"CREATE SEQUENCE s",
			fifty + "INSERT INTO t VALUES (2147483647); ALTER TABLE t ALTER id TYPE int", plainEntry, true},
		"descending": {integer + " INCREMENT -1", "INSERT INTO t VALUES (-1), (-2147483648)", plainEntry, true},
		"time-ordered": {"CREATE SEQUENCE s WITH (values = time)",
			"INSERT INTO t VALUES (9000000000000000000)", plainEntry, true},
		"aggregate": {integer, fifty + "INSERT INTO t VALUES (2000000000)",
			entryIn("none", "SELECT max(id) FROM t"), true},
		"key": {withKeys + integer, fifty + "INSERT INTO t VALUES (2147483647, 'x'), (7, 'y')",
			counterEntry, true},
		"many strays": {integer, fifty + "INSERT INTO t SELECT generate_series(2147483000, 2147483647)",
			plainEntry, true},
		"sequence follows": {integer,
			fifty + "CREATE SEQUENCE t_id_seq; INSERT INTO t VALUES (setval('t_id_seq', 2000000000))",
			plainEntry, true},
		"repeated IDs": {shuffled, "INSERT INTO t SELECT 1000000 + n % 3 FROM generate_series(1, 900) n",
			plainEntry, true},
		"another secret": {shuffled, "INSERT INTO t SELECT generate_series(1000000, 1000200)", plainEntry, true},

		"large jump": {"CREATE SEQUENCE s", fifty + "INSERT INTO t VALUES (1000000000000000000)",
			plainEntry, false},
		"full range":       {"CREATE SEQUENCE s AS smallint", full, plainEntry, false},
		"full, aggregated": {"CREATE SEQUENCE s AS smallint", full, entryIn("none", "SELECT max(id) FROM t"), false},
		"full key":         {withKeys + "CREATE SEQUENCE s AS smallint", full, counterEntry, false},
		"small range":      {"CREATE SEQUENCE s MAXVALUE 60", fifty, plainEntry, false},
		"old rows gone": {integer, fifty + "INSERT INTO t SELECT generate_series(2100000000, 2100000200)",
			plainEntry, false},
		"late start": {integer, "INSERT INTO t VALUES (1500000000), (1500000007)", plainEntry, false},
		"sequence vouches": {integer,
			fifty + "CREATE SEQUENCE t_id_seq; INSERT INTO t VALUES (setval('t_id_seq', 1500000000))",
			plainEntry, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ids := tooltest.InSeqd(t, c.seqd)
			shop := tooltest.InPostgres(t, storeTable+c.rows)
			args := []string{"advance", advanceFile(ids, shop, shop, c.entry)}

			if c.refused {
				tooltest.Seqd(t, 2, append(args, "--dry-run")...)
				out := tooltest.Seqd(t, 2, args...)
				tooltest.WantLine(t, out, "Nothing was changed")
				args = append(args, "--max-gap", suggestedMaxGap.FindStringSubmatch(out)[1])
			}

			tooltest.WantLine(t, tooltest.Seqd(t, 0, args...), "advanced")
			tooltest.Seqd(t, 0, "advance", args[1], "--check")
		})
	}
}

func TestMaxGapIsALimit(t *testing.T) {
	t.Parallel()
	shop := tooltest.InPostgres(t,
		storeTable+"INSERT INTO t SELECT generate_series(1, 50) UNION SELECT generate_series(1050, 3000)")
	file := advanceFile(tooltest.InSeqd(t, "CREATE SEQUENCE s"), shop, shop, plainEntry)

	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--max-gap", "999"),
		"the IDs from 1050 to 3000", "exceeds --max-gap")
	tooltest.Seqd(t, 0, "advance", file, "--max-gap", "1000")
}

func TestKeyMemory(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t,
		storeTable+"INSERT INTO t SELECT n, 'x', md5(n::text) FROM generate_series(1, 25000) n")
	ids := tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--key-memory", "2MiB"}}), "postgres")
	ids.Exec(gapless + "CREATE SEQUENCE first WITH (retain = 'forever')")

	const entry = "  %s: {keys: gapless, queries-without-key: none, queries: {a: 'SELECT k, r, id FROM t'}}\n"
	file := advanceFile(ids, shop, shop, fmt.Sprintf("sequences:\n"+entry+entry, "first", "s"))
	for _, flags := range [][]string{{"--dry-run"}, nil} { // Each load fits, but not both.
		out := tooltest.Seqd(t, 2, append([]string{"advance", file}, flags...)...)
		tooltest.WantLine(t, out, "error: s: the load needs 1.2 MiB", "--gaps keep", "--ignore-key-memory")
	}

	if n := ids.Number("SELECT count(*) FROM sequence_requests"); n != 25000 {
		t.Errorf("%d requests were loaded", n)
	}

	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", file, "--ignore-key-memory", "--dry-run"),
		"warning: s: ", "Raise the limit")
	tooltest.Seqd(t, 0, "advance", file, "--gaps", "keep")
	if n := ids.Number("SELECT nextval('s', 'x', 'new')"); n != 25001 {
		t.Errorf("the series continues at %d", n)
	}
}

// TestRepairAfterARevert follows "Stored IDs are ahead". seqd was started from an old copy, and has given the documents
// n1 and n2 numbers that their table has rejected. The number of the document w was never stored.
func TestRepairAfterARevert(t *testing.T) {
	t.Parallel()

	shop := tableWith(t, "(1, 'x', 'a'), (2, 'x', 'b'), (3, 'x', 'c'), (NULL, 'x', 'w'), (5, 'x', 'd'), (NULL, 'x', 'n1'), (NULL, 'x', 'n2')")
	ids := tooltest.InSeqd(t,
		gapless+"INSERT INTO sequence_requests VALUES ('s', 'x', 'a', 1), ('s', 'x', 'n1', 2), ('s', 'x', 'n2', 3)")
	file := advanceFile(ids, shop, shop, entryIn("gapless", "SELECT k, r, id FROM t"))

	out := tooltest.Seqd(t, 2, "advance", file)
	ids.Exec(suggestedDelete.FindString(out))
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file), "none has the number 4", "--gaps fill")

	if out := tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill"); strings.Contains(out, "warning: s: ") {
		t.Errorf("false alarm:\n%s", out)
	}

	if sum := ids.Number("SELECT sum(n)::int8 FROM unnest(nextvals('s', '{x,x,x}', '{w,n1,n2}')) n"); sum != 4+6+7 {
		t.Errorf("the numbers of the waiting documents add up to %d", sum)
	}
}

// TestAdvanceWithAKeyOffset follows both hints of the refusal to load a gapless key into a sequence with a key offset.
func TestAdvanceWithAKeyOffset(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		rows, hint, remedy string
		next               int64
	}{
		"key began at START": {"(1, 'x', 'p'), (2, 'x', 'q')",
			"call seqd.remove_key_offset", "SELECT seqd.remove_key_offset('s')", 3},
		"key began at the offset": {"(49, 'x', 'p'), (50, 'x', 'q')",
			"sequence_keys with the number 48;", "INSERT INTO sequence_keys VALUES ('s', 'x', 48)", 51},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ids := tooltest.InSeqd(t, gapless+"SELECT seqd.resume_keys('s', skip => 48)")
			file := advanceFile(ids, tableWith(t, c.rows), tableWith(t, ""), gaplessEntry)
			tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--gaps", "fill"), "key offset", c.hint)

			ids.Conn.Exec(c.remedy)
			tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill")

			if got := ids.Number("SELECT nextval('s', 'x', 'q')"); got != c.next-1 {
				t.Errorf("the retry of the last document returned %d, want %d", got, c.next-1)
			}
			if got := ids.Number("SELECT nextval('s', 'x', 'new')"); got != c.next {
				t.Errorf("a new document received %d, want %d", got, c.next)
			}
		})
	}
}
