package hold

import (
	"strings"
	"testing"

	"seqd/raftfsm/archive/attachment"
)

var primary = attachment.Origin{System: 7, Timeline: 1, Database: 16385, Table: 16386}

// archive returns the facts of an archive whose server has been running ever since, after the given change.
func archive(change func(*Record)) Facts {
	r := Record{Server: "pg1", Stamped: true, WrittenTo: primary, FoundIn: primary}
	change(&r)
	return Facts{Record: r}
}

func TestEveryArchive(t *testing.T) {
	const (
		always = iota // No statement prevents the hold.
		unlessStated
		proven
	)

	for _, way := range []struct {
		name   string
		facts  Facts
		want   int
		reason string
	}{
		{"a cluster on hold", Facts{Unfinished: true}, always, "still on hold"},
		{"an archive whose server kept running", archive(func(*Record) {}), proven, "running ever since"},
		{"an archive that was just created", archive(func(r *Record) { r.WrittenTo.Table = 0 }),
			proven, "running ever since"},
		{"a restart or a snapshot", archive(func(r *Record) { r.Restarted = true }), unlessStated, "has restarted"},
		{"a failover", archive(func(r *Record) { r.FoundIn.Timeline = 2 }), unlessStated, "from timeline 1 to 2"},
		{"pg_upgrade", archive(func(r *Record) { r.FoundIn.System = 8 }), unlessStated,
			"another PostgreSQL installation"},
		{"a copied database", archive(func(r *Record) { r.FoundIn.Database++ }), unlessStated, "copied or loaded"},
		{"a reloaded table", archive(func(r *Record) { r.FoundIn.Table++ }), unlessStated, "copied or loaded"},
		{"records that are still owed", archive(func(r *Record) { r.Owed = true }), always, "writing them again"},
		{"a silent server", archive(func(r *Record) { r.Silent = "pg2" }), unlessStated, "pg2 cannot be read"},
		{"a read-only server with more", archive(func(r *Record) { r.Newer = "pg2" }),
			always, "pg2 has newer records than pg1"},

		{"a hidden timeline", archive(func(r *Record) { r.WrittenTo.Timeline, r.FoundIn.Timeline = 0, 0 }),
			unlessStated, "timeline"},
		{"a timeline that was hidden", archive(func(r *Record) { r.WrittenTo.Timeline = 0 }),
			unlessStated, "could not read"},
		{"a timeline that is now hidden", archive(func(r *Record) { r.FoundIn.Timeline = 0 }),
			unlessStated, "could not read"},
		{"a hidden system", archive(func(r *Record) { r.WrittenTo.System, r.FoundIn.System = 0, 0 }),
			unlessStated, "system identifier"},
		{"a system that was hidden", archive(func(r *Record) { r.WrittenTo.System = 0 }),
			unlessStated, "could not read"},
		{"a system that is now hidden", archive(func(r *Record) { r.FoundIn.System = 0 }),
			unlessStated, "could not read"},

		{"records of 0.6.0", archive(func(r *Record) { *r = Record{Restarted: true} }), unlessStated, "0.6.0"},
		{"records of 0.6.0, and a server with more", archive(func(r *Record) { *r = Record{Newer: "pg2"} }),
			always, "newer records"},
	} {
		for _, stated := range []bool{false, true} {
			way.facts.Stated = stated
			got := Decide(way.facts)

			wantHold := way.want == always || (way.want == unlessStated && !stated)
			if got.Hold != wantHold || got.Proven != (way.want == proven) || got.Overruled != (wantHold && stated) ||
				!strings.Contains(got.Reason, way.reason) {
				t.Errorf("%s, stated %v: got %+v; want the hold %v, because %q",
					way.name, stated, got, wantHold, way.reason)
			}
		}
	}
}
