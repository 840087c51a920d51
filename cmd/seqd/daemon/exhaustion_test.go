package daemon

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestExhaustionWarnings checks that a warning is logged at the threshold, again when half of the remaining values
// are used, and at exhaustion. It also checks that the metrics include the sequence.
func TestExhaustionWarnings(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec(`CREATE TABLE orders (id serial); ALTER SEQUENCE orders_id_seq AS bigint; CREATE SEQUENCE "Odd ""one""" MAXVALUE 100`)

	catalog := s.member.node.Catalog()
	db, _ := catalog.Database("postgres")
	var uses []engine.SequenceUse
	for seq := range db.Sequences {
		uses = append(uses, engine.SequenceUse{
			ID:       engine.SequenceID{Database: db.OID, Sequence: seq.OID},
			Since:    1,
			Position: engine.Position{Epoch: math.MaxInt64},
			Day:      1,
		})
	}

	var log bytes.Buffer
	f := &exhaustionMonitor{
		uses:       func(engine.OID) []engine.SequenceUse { return uses },
		catalog:    func() *engine.Catalog { return catalog },
		replicated: s.member.node.Replicated,
		leads:      func() bool { return true },
		warned: func(id engine.SequenceID, left uint64) {
			for i := range uses {
				if uses[i].ID == id {
					uses[i].Warned = left
				}
			}
		},
		used:   0.8,
		within: 30 * 24 * time.Hour,
		log:    slog.New(slog.NewTextHandler(&log, nil)),
	}

	look := func(first, second int64) int {
		log.Reset()
		for i, v := range []int64{first, second} {
			uses[i].Position.State = sequence.State{LastValue: v, IsCalled: true}
		}
		f.expires = time.Time{}
		f.warn()
		return strings.Count(log.String(), `msg="sequence is `)
	}

	const most = 1<<31 - 1
	uses[1].Day = 1e-9

	for _, c := range []struct {
		first, second int64
		lines         int
	}{
		{1, 79, 0}, {1, 80, 1}, {1, 81, 0}, {1, 91, 1}, {1, 20, 0}, {1, 85, 1},
		{1, 99, 1}, {1, 100, 1}, {1, 100, 0}, {1, 85, 0},
		{most - 40*24*3600, 85, 1}, // Almost all values are used, and the rest last for 40 days.
		{most - 29*24*3600, 85, 0}, {most - 19*24*3600, 85, 1},
	} {
		if n := look(c.first, c.second); n != c.lines {
			t.Errorf("%d, %d: %d lines, want %d: %s", c.first, c.second, n, c.lines, log.String())
		}
	}

	for _, want := range []string{"orders.id integer", "values_left=1641600", "exhausted_at=20", "bigint"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %q in %s", want, log.String())
		}
	}

	list, ending := f.metrics()
	if len(list) != 2 || ending != 2 || list[0].Name != "orders_id_seq" ||
		list[1].Name != `Odd "one"` || !list[1].Ending {
		t.Errorf("%d: %+v", ending, list)
	}
}

// TestManyNearlyExhausted checks that the metrics include every nearly exhausted sequence, even if there are many
// and they are idle. Exhausted sequences come first.
func TestManyNearlyExhausted(t *testing.T) {
	f := &exhaustionMonitor{leads: func() bool { return true }, expires: time.Now().Add(time.Hour)}
	f.last.ending = 40
	for i := range 40 {
		l := fillLevel{
			Ends: true, Left: uint64(i), Used: 1 - float64(i)/100,
			nearlyExhausted: true,
			exhausted:       i == 0,
		}
		l.id.Sequence = engine.OID(i)
		l.seq = &engine.Sequence{}
		l.schemaName = &schemaName{}
		f.last.levels = append(f.last.levels, l)
	}

	list, ending := f.metrics()
	if len(list) != 40 || ending != 40 || !list[0].Ended || !list[39].Ending {
		t.Errorf("%d: %+v", ending, list)
	}
}

func TestScrapeDoesNotCopyTheList(t *testing.T) {
	const count = 10_000
	f := &exhaustionMonitor{
		leads:   func() bool { return true },
		expires: time.Now().Add(time.Hour),
		last:    survey{levels: slices.Repeat([]fillLevel{{seq: &engine.Sequence{}, schemaName: &schemaName{}}}, count)},
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f.metrics()
	runtime.ReadMemStats(&after)

	if each := (after.TotalAlloc - before.TotalAlloc) / count; each >= uint64(reflect.TypeFor[fillLevel]().Size()) {
		t.Errorf("a scrape allocates %d bytes for each sequence", each)
	}
}

// manualMonitor returns an exhaustionMonitor that has no background goroutine, and the buffer that it logs to.
func manualMonitor(m *member) (*exhaustionMonitor, *bytes.Buffer) {
	log := &bytes.Buffer{}
	return &exhaustionMonitor{
		uses:       m.usage.List,
		catalog:    m.node.Catalog,
		leads:      m.node.Serving,
		exact:      m.exactPosition,
		warned:     m.recordWarning,
		replicated: m.node.Replicated,
		restored:   m.node.RestoredFromArchive,
		used:       0.8,
		log:        slog.New(slog.NewTextHandler(log, nil)),
	}, log
}

// TestUnusedSequencesNearExhaustion checks that a survey finds sequences on which nextval was never called,
// and that many of them do not flood the log.
func TestUnusedSequencesNearExhaustion(t *testing.T) {
	s := startSQL(t)
	sql := "CREATE SEQUENCE well;"
	for i := range 50 {
		sql += fmt.Sprintf("CREATE SEQUENCE s%d MAXVALUE 100; SELECT setval('s%[1]d', 90);", i)
	}

	answers(t, s.connect("postgres"), []answer{{sql, "90"}})
	f, log := manualMonitor(s.member)
	if list, ending := f.metrics(); ending != 50 || len(list) != 50 {
		t.Errorf("%d of %d are nearly exhausted, want 50", ending, len(list))
	}

	for range 2 {
		f.expires = time.Time{}
		f.warn()
	}

	if strings.Count(log.String(), "\n") != maxWarnings+1 || !strings.Contains(log.String(), "count=30") {
		t.Errorf("the log has:\n%s", log)
	}
}

func TestCycleSortsLast(t *testing.T) {
	s := startSQL(t)
	answers(t, s.connect("postgres"), []answer{
		{"CREATE SEQUENCE laps MAXVALUE 2 START 2 CYCLE; CREATE SEQUENCE half MAXVALUE 2; SELECT 1", "1"},
		{"SELECT nextval('laps'), nextval('half'); SELECT count(*) FROM seqd.stat_sequences()", "2"},
	})

	f, _ := manualMonitor(s.member)
	if last := f.survey().levels[1].seq.Name; last != "laps" {
		t.Errorf("the least exhausted sequence is %s, want laps", last)
	}
}
