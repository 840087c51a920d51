package daemon

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
)

// TestConsoleCountsEveryWarning checks that the first page after a change agrees with the rows, although the sequences
// have no statistics, and that it describes only a few of them.
func TestConsoleCountsEveryWarning(t *testing.T) {
	const low, keyed = 2500, 30
	s := startSQL(t)
	conn := s.connect("postgres")
	each := func(from, to int, sql string) {
		conn.Exec(fmt.Sprintf("DO $$ BEGIN FOR i IN %d..%d LOOP EXECUTE format($f$%s$f$, i); END LOOP; END $$",
			from, to, sql))
	}

	conn.Exec("CREATE EXTENSION seqd_keys")
	each(1, low+100, "CREATE SEQUENCE s%s AS int")
	each(1, low, "ALTER SEQUENCE s%s RESTART 2000000000")
	each(low+1, low+keyed, "INSERT INTO sequence_keys VALUES ('s%s', 'key', 2147483000)")
	conn.Exec(fmt.Sprintf("SELECT setval('s%d', 2147483647)", low+99))

	x := consoleOf(s.member)
	d := x.sequencesNow(console.Query{List: true, Warnings: true})
	counted := d.Omitted.Low
	for _, s := range d.Sequences {
		if s.HasWarning() {
			counted++
		}
	}

	if want := low + keyed + 1; counted != want || d.Listing.Matches != want {
		t.Errorf("the summary has %d warnings and the list %d, want %d", counted, d.Listing.Matches, want)
	}
	if len(d.Sequences) > 6*console.SequencesMax ||
		!slices.ContainsFunc(d.Sequences, func(s *console.Sequence) bool { return s.Left == 0 }) {
		t.Errorf("%d sequences are described, want a few that include the exhausted one", len(d.Sequences))
	}
	if list, ending := x.exhaustion.metrics(); ending != low+1 || !list[0].Ended {
		t.Errorf("the metrics count %d and start with %+v", ending, list[0])
	}
}

// TestFirstReservationIsNoWarning covers the second before a node has the statistics of a small sequence.
func TestFirstReservationIsNoWarning(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec("CREATE SEQUENCE small MAXVALUE 20")
	conn.Exec("SELECT nextval('small')")

	f, _ := manualMonitor(s.member)
	f.uses = func(engine.OID) []engine.SequenceUse { return nil }
	if n := f.survey().ending; n != 0 {
		t.Errorf("a recent reservation causes %d warnings", n)
	}

	conn.Exec("CREATE SEQUENCE low MAXVALUE 1000; CREATE SEQUENCE down INCREMENT -1 MINVALUE -20; CREATE SEQUENCE used MAXVALUE 20")
	conn.Exec("SELECT nextval('down'), seqd.nextval_range('low', 900), seqd.nextval_range('used', 20)")
	f.settled.Store(math.MaxUint64) // The statistics have been evicted.
	for _, want := range []string{"used low ", "low "} {
		f.expires = time.Time{}
		got := ""
		for _, l := range f.survey().levels {
			got += l.seq.Name + " "
		}
		if got != want {
			t.Errorf("old reservations cause warnings for %q, want %q", got, want)
		}
		f.exact = func(engine.SequenceID) (at engine.Position, ok bool) { return at, false } // as on a follower
	}
}

func TestConsoleRowsOfKeysAndCaches(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec(`CREATE EXTENSION seqd_keys; CREATE SEQUENCE a MAXVALUE 9 WITH (keys = gapless);
		CREATE SEQUENCE b WITH (keys = counters); CREATE SEQUENCE c CACHE 1000; CREATE SEQUENCE d WITH ("order" = node);
		CREATE SEQUENCE e`)
	conn.Exec("SELECT setval('a', 9), nextval('b', 'key'), nextval('c'), nextval('d'), nextval('e')")

	x := consoleOf(s.member)
	rows := x.sequencesNow(console.Query{List: true}).Listing.Rows
	for i, kind := range []console.Kind{console.Gapless, console.PerKey} {
		if r := rows[i]; r.Kind != kind || r.Last != "" || r.HasWarning() {
			t.Errorf("%+v", r)
		}
	}

	if !rows[2].Reserved || rows[2].PerSecond != 0 || !rows[3].Reserved || rows[4].Reserved {
		t.Errorf("%+v\n%+v\n%+v", rows[2], rows[3], rows[4])
	}

	list, ending := x.exhaustion.metrics()
	for _, m := range list {
		if ending != 0 || m.KeysOnly != (m.Name <= "b") {
			t.Errorf("%d warnings, and the metrics %+v", ending, m)
		}
	}
}
