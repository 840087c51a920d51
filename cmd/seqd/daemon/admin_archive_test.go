package daemon

import (
	"math"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// fixedArchive gives every sequence the same margin.
type fixedArchive struct {
	archiveSource
	status peer.ArchiveStatus
	left   uint64
}

func (f fixedArchive) ArchiveStatus() *peer.ArchiveStatus { return &f.status }

func (f fixedArchive) ArchiveMargin(engine.SequenceID) (left, margin uint64) { return f.left, 1000 }

func TestArchiveMarginLasts(t *testing.T) {
	s := startSQL(t)
	s.connect("postgres").Exec(`CREATE SEQUENCE a; CREATE SEQUENCE b; CREATE SEQUENCE timed;
		SECURITY LABEL FOR seqd ON SEQUENCE timed IS 'values=time'`)

	db, _ := s.member.node.Catalog().Database("postgres")
	oids := map[string]engine.OID{}
	for seq := range db.Sequences {
		oids[seq.Name] = seq.OID
	}

	type rates map[string]float64

	for name, c := range map[string]struct {
		outage time.Duration
		left   uint64
		rates  rates
		first  string
		lasts  float64
	}{
		"dropped":             {0, 0, rates{"dropped": 5}, "", math.Inf(1)},
		"a change in flight":  {0, 0, rates{"a": 10, "b": 20}, "b", 50},
		"outage":              {time.Minute, 400, rates{"a": 20, "b": 10, "timed": 100}, "a", 20},
		"stopped long ago":    {24 * time.Hour, 0, rates{"a": 0}, "a", 0},
		"following the clock": {time.Minute, 1000, rates{"timed": 100}, "timed", 250},
		"counting on":         {time.Hour, 500, rates{"timed": 100}, "timed", 5},
	} {
		status := peer.ArchiveStatus{State: peer.ArchiveAttached, Age: c.outage, Unavailable: c.outage > 0}
		a := describeArchive(fixedArchive{s.member.node, status, c.left}, func(within time.Duration) (list []usage.Recent) {
			if within <= c.outage {
				t.Errorf("%s: a sequence that stopped when the outage began is not in use", name)
			}
			for name, rate := range c.rates {
				list = append(list, usage.Recent{
					ID:        engine.SequenceID{Database: db.OID, Sequence: oids[name]},
					PerSecond: rate,
				})
			}
			return list
		})
		if a.Sequence != c.first || a.Lasts != c.lasts {
			t.Errorf("%s: %q lasts %v s, want %q and %v s", name, a.Sequence, a.Lasts, c.first, c.lasts)
		}
	}

	if a := describeArchive(s.member.node, nil); a != nil {
		t.Errorf("without an archive: %+v", a)
	}
}
