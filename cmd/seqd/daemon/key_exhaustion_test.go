package daemon

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
)

// countedKeys counts how often the keys of a sequence are read.
type countedKeys struct {
	keySource
	reads int
}

func (c *countedKeys) ScanKeys(id engine.SequenceID, position uint64, visit func(int64)) uint64 {
	c.reads++
	return c.keySource.ScanKeys(id, position, visit)
}

func TestKeyMonitor(t *testing.T) {
	srv, _, m := startMember(t)
	c := connect(t, srv)
	source := &countedKeys{keySource: m.node}
	var log bytes.Buffer
	k := &keyMonitor{
		source: source,
		full:   (&exhaustionMonitor{used: 0.8}).reachedUsedThreshold,
		log:    slog.New(slog.NewTextHandler(&log, nil)),
	}
	for _, step := range []struct {
		sql, want string
		warnings  int
	}{
		{`CREATE EXTENSION seqd_keys; CREATE SEQUENCE up MAXVALUE 100; CREATE SEQUENCE down INCREMENT -1 MINVALUE -100;
			CREATE SEQUENCE laps MAXVALUE 5 CYCLE; CREATE SEQUENCE unused;
			INSERT INTO sequence_keys VALUES ('up', 'a', 3), ('up', 'b', 70), ('down', 'a', -60), ('down', 'b', -2), ('laps', 'a', 5)`,
			"up 30 false,down 40 false,0", 0},
		{"INSERT INTO sequence_keys VALUES ('down', 'secret', -90)", "down 10 true,up 30 false,0", 1},
		{"SELECT nextval('down', 'secret')", "down 9 true,up 30 false,0", 1},
		{"INSERT INTO sequence_keys VALUES ('down', 'secret', -100)", "down 0 true,up 30 false,0", 2},
		{"SET check_function_bodies = off", "down 0 true,up 30 false,0", 2},
		{"INSERT INTO sequence_keys VALUES ('up', 'a', 4), ('down', 'new', -1), ('up', 'a', NULL)",
			"down 0 true,up 30 false,3", 2},
		{"DROP SEQUENCE down", "up 30 false,2", 2},
	} {
		c.ask(simple(t, step.sql), 1)
		k.scan(nil)
		reads := source.reads
		got := ""
		furthest, suspended := k.metrics()
		for _, s := range furthest {
			got += fmt.Sprintf("%s %d %t,", s.Name, s.Left, s.Ending)
		}

		got += fmt.Sprint(suspended[0].Count)
		if got != step.want || source.reads != reads {
			t.Errorf("%s: got %q, want %q; the scrape read %d sets", step.sql, got, step.want, source.reads-reads)
		}
		if text := log.String(); strings.Count(text, "\n") != step.warnings || strings.Contains(text, "secret") {
			t.Errorf("%s: want %d warnings:\n%s", step.sql, step.warnings, text)
		}
	}
}

// followerKeys is the keySource of a node that is not the leader.
type followerKeys struct{ keySource }

func (followerKeys) Serving() bool { return false }

// TestConsoleOfFollowerShowsExhaustedKey also disables the warning thresholds, which must not hide an exhausted key.
func TestConsoleOfFollowerShowsExhaustedKey(t *testing.T) {
	srv, _, m := startMember(t)
	connect(t, srv).ask(simple(t, `CREATE EXTENSION seqd_keys; CREATE SEQUENCE seats MAXVALUE 3; CREATE SEQUENCE roomy;
		INSERT INTO sequence_keys VALUES ('seats', 'a', 3), ('roomy', 'a', 3)`), 1)
	f := &exhaustionMonitor{uses: m.usage.List, catalog: m.node.Catalog, replicated: m.node.Replicated}
	f.keys = &keyMonitor{source: followerKeys{m.node}, full: f.reachedUsedThreshold}
	f.keys.scan(nil)

	var d console.Data
	(&runningServer{node: m.node, access: &access{member: m}, exhaustion: f}).addSequences(&d, console.Query{})
	list := d.Sequences
	for _, s := range list {
		if exhausted := s.KeyLow && s.KeyLeft == 0; exhausted != (s.Name == "seats") {
			t.Errorf("%+v", s)
		}
	}

	if furthest, _ := f.keys.metrics(); len(list) != 2 || len(furthest) > 0 {
		t.Errorf("got %d sequences and the metrics %v, want 2 and none", len(list), furthest)
	}
}
