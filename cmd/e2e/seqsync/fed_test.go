package seqsync

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/tooltest"
)

// block limits the sequence of the table t as seqd feed did.
const block = alter + `MAXVALUE 20000;
COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: {"first":1,"last":20000,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"x"}';`

func TestFedSequence(t *testing.T) {
	t.Parallel()

	const other = "CREATE SEQUENCE other;"
	for name, c := range map[string]struct {
		source, target, sides string
		inSeqd                bool
	}{
		"source":         {source: block, sides: "the source"},
		"source of seqd": {source: block, sides: "the source", inSeqd: true},
		"target":         {target: block, sides: "the target"},
		"copied schema":  {source: block, target: block, sides: "the source and the target"},
		"copied to seqd": {source: block, target: block, sides: "the source and the target", inSeqd: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			create := tooltest.InPostgres
			if c.inSeqd {
				create = tooltest.InSeqd
			}

			from := tooltest.InPostgres(t, used+other+c.source+"SELECT nextval('other')")
			to := create(t, serial+other+c.target)
			for _, flags := range [][]string{{"--dry-run"}, {"--check"}, nil} {
				tooltest.WantLine(t, tooltest.Sync(from, to, 1, flags...),
					"failed    public.t_id_seq", "on "+c.sides+";", "seqd return --shard", "every other database")
			}

			to.WantNext(map[string]int64{"other": 2})
			if to.Number("SELECT last_value FROM t_id_seq") != 1 {
				t.Error("the target's sequence was moved")
			}
			if out := tooltest.Sync(from, to, 0, "--except", "t_id_seq"); strings.Contains(out, "t_id_seq") {
				t.Errorf("the omitted sequence was compared:\n%s", out)
			}

			for db, setup := range map[*tooltest.Database]string{from: c.source, to: c.target} {
				if setup != "" {
					tooltest.Seqd(t, 0, "return", "--shard", "1/1", "--to", db.DSN())
				}
			}

			tooltest.Sync(from, to, 0)
			wantNewIDs(from, to, "t", 1000)
		})
	}
}

func TestFedSequenceOnlyOnTarget(t *testing.T) {
	t.Parallel()

	from := tooltest.InPostgres(t, "CREATE SEQUENCE other")
	to := tooltest.InPostgres(t, "CREATE SEQUENCE other;"+serial+block)
	tooltest.WantLine(t, tooltest.Sync(from, to, 1), "failed    public.t_id_seq", "on the target;", "seqd return")
	tooltest.Seqd(t, 0, "return", "--shard", "1/1", "--to", to.DSN())
	tooltest.Sync(from, to, 0)
}

func TestBoundsAndCommentAreNoBlock(t *testing.T) {
	t.Parallel()

	const similar = alter + "MAXVALUE 20000; COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: not used for this table'"
	from := tooltest.InPostgres(t, used+similar)
	to := tooltest.InPostgres(t, serial+similar)
	tooltest.Sync(from, to, 0)
	wantNewIDs(from, to, "t", 1000)
}
