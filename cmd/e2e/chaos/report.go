package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// maxSavedRounds limits the disk space that a run with many findings uses.
	maxSavedRounds = 30
	// maxLogSize is the size in bytes above which a server log is emptied between rounds.
	maxLogSize = 4 << 20
)

// report prints the results of the rounds and keeps the totals.
type report struct {
	out      io.Writer
	began    time.Time
	dir      string // Directory for the rounds with findings; created on first use.
	saved    int
	outcomes [3]int
	offline  offlineCoverage
	tallies  map[string]*tally // By checker and kind of finding.
}

type tally struct {
	count int
	first string // Round and time of the first finding.
}

// add reports a round. It prints only the first finding of each kind in the run, and saves all of them.
func (p *report) add(r *round) error {
	var outcomes [3]int
	for _, o := range r.history.ops {
		outcomes[o.outcome]++
		p.outcomes[o.outcome]++
	}

	elapsed := time.Since(p.began).Round(time.Second)
	fmt.Fprintf(p.out, "%6v  round %d, %s: %d committed, %d failed, %d unknown; %d findings\n",
		elapsed, r.number, r.fault.name, outcomes[committed], outcomes[failed], outcomes[unknown], len(r.findings))

	if r.hasOffline() && r.fault.isolates != nil {
		var offline offlineCoverage
		offline.add(r.history)
		p.offline.add(r.history)
		fmt.Fprintf(p.out, "        offline sequences: %v\n", offline)
	}

	header := fmt.Sprintf("seed %d, round %d, %s (times in seconds):\n%s\n",
		r.seed, r.number, r.fault.name, strings.Join(r.timeline, "\n"))
	var all, fresh strings.Builder
	for _, f := range r.findings {
		all.WriteString(f.String())
		key := f.checker + ": " + f.kind
		if p.tallies[key] == nil {
			p.tallies[key] = &tally{first: fmt.Sprintf("round %d, %s, after %v", r.number, r.fault.name, elapsed)}
			fresh.WriteString(f.String())
		}
		p.tallies[key].count++
	}

	if fresh.Len() > 0 {
		fmt.Fprint(p.out, "\n", header, fresh.String(), "\n")
	}

	var err error
	if fresh.Len() > 0 || (all.Len() > 0 && p.saved < maxSavedRounds) {
		err = p.save(r, header+all.String())
	}

	for node := range r.bed.Nodes {
		if s, statErr := os.Stat(r.bed.logFile(node)); statErr == nil && s.Size() > maxLogSize {
			err = errors.Join(err, os.Truncate(r.bed.logFile(node), 0))
		}
	}

	return err
}

// String formats the finding with the operations that show it.
func (f finding) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "\nFINDING %s: %s\n%s\n", f.checker, f.kind, f.detail)
	for _, o := range f.ops {
		text.WriteString(o.String())
	}
	return text.String()
}

// save writes the findings, the whole history and the server logs of a round.
func (p *report) save(r *round, findings string) (err error) {
	if p.dir == "" {
		if p.dir, err = os.MkdirTemp("", fmt.Sprintf("seqd-chaos-seed%d-", r.seed)); err != nil {
			return err
		}
	}

	p.saved++
	var history strings.Builder
	for _, o := range slices.SortedFunc(slices.Values(r.history.ops), func(a, b *op) int {
		return cmp.Compare(a.start, b.start)
	}) {
		history.WriteString(o.String())
	}

	files := map[string][]byte{"findings.txt": []byte(findings), "history.txt": []byte(history.String())}
	for node := range r.bed.Nodes {
		path := r.bed.logFile(node)
		if files[filepath.Base(path)], err = os.ReadFile(path); err != nil {
			return err
		}
	}

	dir := filepath.Join(p.dir, fmt.Sprintf("round%d", r.number))
	err = os.Mkdir(dir, 0o755)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}

	fmt.Fprintf(p.out, "        history and server logs: %s\n", dir)
	return err
}

// summary returns the number of findings of each kind, sorted by checker.
func (p *report) summary() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(p.tallies)) {
		fmt.Fprintf(&b, "%6d  %s (first in %s)\n", p.tallies[key].count, key, p.tallies[key].first)
	}
	return b.String()
}
