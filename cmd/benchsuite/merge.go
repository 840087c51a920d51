package main

import (
	"fmt"
	"slices"
	"strings"
)

// parseTable splits the output of withSummary into the conditions, the cells and the notes. The first line of cells
// is the header.
func parseTable(text string) (conditions string, lines [][]string, notes []string) {
	paragraphs := strings.Split(strings.TrimSpace(text), "\n\n")
	for _, paragraph := range paragraphs[1:] {
		if !strings.HasPrefix(paragraph, "|") {
			if !strings.HasPrefix(paragraph, missedSummary) {
				notes = append(notes, paragraph)
			}
			continue
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			if strings.HasPrefix(line, "|-") {
				continue
			}
			cells := strings.Split(strings.Trim(line, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			lines = append(lines, cells)
		}
	}
	return paragraphs[0], lines, notes
}

// mergeTables replaces the rows of the old table with the rows of the same name in the new table, and appends the
// other new rows. The result keeps the old conditions, and has a note that names the parts that ran again.
func mergeTables(oldTable, newTable string, parts []part) (string, error) {
	conditions, lines, notes := parseTable(oldTable)
	newConditions, newLines, newNotes := parseTable(newTable)
	if len(lines) == 0 || !slices.Equal(lines[0], newLines[0]) {
		return "", fmt.Errorf("the main table has different columns; set %s as in the run that made it, or run all parts", beforeEnv)
	}
	for _, line := range newLines[1:] {
		if i := slices.IndexFunc(lines, func(old []string) bool { return old[0] == line[0] }); i > 0 {
			lines[i] = line
		} else {
			lines = append(lines, line)
		}
	}
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	date, _, _ := strings.Cut(newConditions, ":")
	for _, note := range append(newNotes, fmt.Sprintf("The rows of `BENCH=%s` are from a separate run on %s.", strings.Join(names, ","), date)) {
		if !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return formatTable(conditions, lines, notes), nil
}
