package operator

import (
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
)

// situation is what the operator knows when reading the table of the restore procedure. There is always a backup.
type situation struct {
	messages string
	attached bool // The cluster has an archive, and has not been detached.
	rescued  bool // The backup has saved data at risk.
	survivor bool // A node has a data directory.
	mistaken bool // The cluster comes from an outdated archive, and has no hold.
	split    bool // Two clusters have served.
}

// conditions maps the phrases of the table's first column to whether they are true.
func (s situation) conditions() map[string]bool {
	says := func(text string) bool { return strings.Contains(s.messages, text) }

	return map[string]bool{
		"[replicas differ]": says("replicas differ"),
		"[Two clusters]":    s.split,
		"`has data that this detached cluster lacks`": says("has data that this detached cluster lacks"),
		"restored an archive without a hold, but":     s.mistaken,
		"has an archive that still exists":            s.attached && !says("unusable"),
		"saved [data at risk]":                        s.rescued && !says("lost commits"),
		"has [lost commits]":                          says("lost commits"),
		"A node still has its data":                   s.survivor && !says("its data as lost"),
		"You have a backup":                           true,
	}
}

// fromArchive is the command that the table gives for an archive.
const fromArchive = "seqd restore --from-archive ID"

// tableRow matches the rows that create a new cluster from existing data.
var tableRow = regexp.MustCompile(`(?m)^\| (.*) \|.* Steps 1 to 3, with \[` + "`(.*?)`")

// command returns the command in the first row of the manual's table that applies.
func (s situation) command(t *testing.T) string {
	t.Helper()

	section := manual.Section(t, "docs/backup-and-recovery.md", "Restore procedure")
	for _, row := range tableRow.FindAllStringSubmatch(section, -1) {
		var understood bool
		for phrase, applies := range s.conditions() {
			if !strings.Contains(row[1], phrase) {
				continue
			}
			if applies {
				return row[2]
			}
			understood = true
		}

		if !understood {
			t.Fatalf("the operator does not understand the row %q", row[1])
		}
	}

	t.Fatalf("no row applies to %+v", s)
	return ""
}

// followTable takes steps 1 and 2 of the restore procedure. The command that the table chooses must succeed.
func (d *disaster) followTable([]string) {
	remaining := d.remaining()
	s := situation{messages: d.reports, attached: d.archived && !d.detached, survivor: len(remaining) > 0}
	command := s.command(d.t)
	d.actions = append(d.actions, command)

	command, merges := strings.CutSuffix(command, " --merge")

	switch {
	case command == fromArchive:
		d.emptyAll() // The empty nodes then show the whole command.
	case command == "seqd restore FILE":
		d.restoreBesideWaiting()
	default:
		n, words := pick(d.world, remaining), strings.Fields(command)
		for _, other := range remaining {
			words = append(words, flagsIf(merges && other != n, "--merge", other.name)...)
		}
		d.recoverOn(n, append(words, "--yes"))
	}
}

// TestTableOfSources checks the order of the rows, including those that no disaster reaches.
func TestTableOfSources(t *testing.T) {
	for want, situations := range map[string][]situation{
		fromArchive: {
			{attached: true},
			{attached: true, survivor: true},
			{attached: true, survivor: true, rescued: true},
			{attached: true, survivor: true, messages: "lost commits"},
		},
		"seqd cluster recover --merge": {
			{attached: true, survivor: true, messages: "replicas differ"},
			{survivor: true, rescued: true, messages: "lost commits"},
		},
		"seqd cluster recover": {
			{survivor: true},
			{attached: true, survivor: true, messages: "unusable"},
			{attached: true, survivor: true, mistaken: true},
			{attached: true, survivor: true, split: true},
		},
		"seqd restore FILE": {
			{},
			{attached: true, messages: "unusable"},
			{survivor: true, rescued: true},
			{survivor: true, messages: "its data as lost"},
		},
	} {
		for _, s := range situations {
			if got := s.command(t); got != want {
				t.Errorf("%+v: the table chooses %q, want %q", s, got, want)
			}
		}
	}
}
