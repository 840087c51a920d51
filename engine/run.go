package engine

import (
	"encoding/json"
	"fmt"
	"strings"

	"seqd/engine/sequence"
)

// Run is a run of values of a sequence that one session took, or that nobody will get. Those of sequences
// with the label audit=blocks are kept, in pages that are security labels of the sequence: so every node
// has them, they outlive everything, and they go with the sequence. Only the leader writes them
// (raftfsm/forward/audit.go).
type Run struct {
	Block       sequence.Block
	Fate        Fate
	From, Until int64 // when the first and the last were taken, in milliseconds since 1970
	// Taker is who took them. It names only the node for values from a node cache that were discarded,
	// and is zero for values that the leader skipped.
	Taker Taker
}

// Taker is a session that took values.
type Taker struct {
	Holder
	Node string
	PID  uint32 `json:",omitempty"` // 0: several sessions that have the rest in common
}

// Fate says what became of the values of a Run: 0 if they were given, or 1 + the SkipReason.
type Fate byte

// Fates that are no SkipReason.
const (
	Given  Fate = 0
	Unkept Fate = 100 // there were too many runs to keep them
)

// Skipped returns the Fate of values that were skipped for a reason.
func Skipped(why SkipReason) Fate { return Fate(why) + 1 }

// Labels with this provider, or one that continues it, are seqd's own: the first says that the runs of the
// sequence are kept, and the others are the pages.
const (
	runsProvider = "seqd blocks"
	pageProvider = runsProvider + " %08d"
)

// pageSize is how many bytes a page has, at which the next one begins.
const pageSize = 16 << 10

// AuditLabel returns the object which says that the runs of a sequence are kept.
func AuditLabel(seq OID) *SecurityLabel {
	return &SecurityLabel{Class: ClassRelation, OID: seq, Provider: runsProvider, Label: "audit=blocks"}
}

// Audits tells whether the label is an AuditLabel.
func (l *SecurityLabel) Audits() bool { return l.Class == ClassRelation && l.Provider == runsProvider }

// Audited tells whether the runs of a sequence are kept.
func (d *Database) Audited(seq OID) bool { return d.notes.find(AuditLabel(seq).Key()) != nil }

// RunPages returns the pages with the runs of a sequence, the oldest first.
func (d *Database) RunPages(seq OID) (pages []*SecurityLabel) {
	list, _ := d.notes.get(seq)
	for _, o := range list {
		if l, ok := o.(*SecurityLabel); ok && strings.HasPrefix(l.Provider, runsProvider+" ") {
			pages = append(pages, l)
		}
	}
	return pages
}

// runPage is the content of a page, behind a line with what its runs are about. Each run is taker, fate, first,
// last, increment, from, and how long it took.
type runPage struct {
	Takers []Taker
	Runs   [][7]int64
}

// PageHead is the first line of a page.
type PageHead struct{ Least, Most, From, Until int64 }

const headFormat = "%d %d %d %d\n"

// RunPageHead returns what the runs of a page are about.
func RunPageHead(l *SecurityLabel) (h PageHead) {
	_, _ = fmt.Sscanf(l.Label, headFormat, &h.Least, &h.Most, &h.From, &h.Until) // what can't be read is old
	return h
}

// Runs returns the runs of a page.
func Runs(l *SecurityLabel) (runs []Run) {
	_, body, _ := strings.Cut(l.Label, "\n")
	var p runPage
	if json.Unmarshal([]byte(body), &p) != nil {
		return nil
	}
	for _, r := range p.Runs {
		if r[0] < 0 || r[0] >= int64(len(p.Takers)) {
			continue
		}
		runs = append(runs, Run{Taker: p.Takers[r[0]], Fate: Fate(r[1]), Block: sequence.Block{First: r[2], Last: r[3], Increment: r[4]},
			From: r[5], Until: r[5] + r[6]})
	}
	return runs
}

// AddRuns returns the last page of a sequence with more runs, and new pages behind it. last is nil if there
// is none.
func AddRuns(seq OID, last *SecurityLabel, runs []Run) (pages []*SecurityLabel) {
	number := 1
	if last != nil {
		_, _ = fmt.Sscanf(last.Provider, pageProvider, &number) // AddRuns has written it
		if len(last.Label) < pageSize {
			runs = JoinRuns(append(Runs(last), runs...))
		} else {
			number++
		}
	}
	for len(runs) > 0 {
		l := &SecurityLabel{Class: ClassRelation, OID: seq, Provider: fmt.Sprintf(pageProvider, number)}
		var n int
		l.Label, n = writePage(runs)
		pages, runs = append(pages, l), runs[n:]
		number++
	}
	return pages
}

// writePage writes as many runs as a page has room for.
func writePage(runs []Run) (text string, n int) {
	var p runPage
	known, size := map[Taker]int64{}, 0
	h := PageHead{Least: runs[0].Block.First, Most: runs[0].Block.First, From: runs[0].From, Until: runs[0].Until}
	for _, r := range runs {
		if size > pageSize {
			break
		}
		taker, ok := known[r.Taker]
		if !ok {
			taker = int64(len(p.Takers))
			known[r.Taker] = taker
			p.Takers = append(p.Takers, r.Taker)
			size += 80 + len(r.Taker.Role) + len(r.Taker.Application) + len(r.Taker.Address) + len(r.Taker.Node)
		}
		p.Runs = append(p.Runs, [7]int64{taker, int64(r.Fate), r.Block.First, r.Block.Last, r.Block.Increment, r.From, r.Until - r.From})
		h.Least, h.Most = min(h.Least, r.Block.First, r.Block.Last), max(h.Most, r.Block.First, r.Block.Last)
		h.From, h.Until = min(h.From, r.From), max(h.Until, r.Until)
		size += 50
	}
	body, _ := json.Marshal(&p) // it has nothing that could fail
	return fmt.Sprintf(headFormat, h.Least, h.Most, h.From, h.Until) + string(body), len(p.Runs)
}

// JoinRuns makes one of neighbouring runs that differ only in their values and times.
func JoinRuns(runs []Run) []Run {
	joined := runs[:0]
	for _, r := range runs {
		if n := len(joined); n > 0 {
			if last := &joined[n-1]; last.Taker == r.Taker && last.Fate == r.Fate && sequence.Follows(last.Block, r.Block) {
				last.Block.Last, last.Until = r.Block.Last, max(last.Until, r.Until)
				continue
			}
		}
		joined = append(joined, r)
	}
	return joined
}

// Contains tells whether a value is one of the run.
func (r *Run) Contains(v int64) bool {
	b := r.Block
	if b.Increment == 0 || v < min(b.First, b.Last) || v > max(b.First, b.Last) {
		return false
	}
	return sequence.Apart(b.First, v, b.Increment)
}
