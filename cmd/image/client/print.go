package client

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
)

// printer writes query results in psql's aligned or unaligned format.
type printer struct {
	w                            io.Writer
	separator                    string // Field separator of the unaligned format.
	tuplesOnly, unaligned, quiet bool
}

// numericTypes lists the OIDs of the types that psql aligns to the right.
var numericTypes = []uint32{20, 21, 23, 26, 28, 29, 700, 701, 790, 1700, 5069}

// changesRows matches the command tags that psql also prints after a result, for a statement with RETURNING.
var changesRows = regexp.MustCompile(`^(INSERT|UPDATE|DELETE)`)

func (p *printer) print(r *pgconn.Result) {
	if len(r.FieldDescriptions) > 0 {
		p.printRows(r)
	}

	tag := r.CommandTag.String()
	if tag != "" && !p.quiet && (len(r.FieldDescriptions) == 0 || changesRows.MatchString(tag)) {
		fmt.Fprintln(p.w, tag)
	}
}

func (p *printer) printRows(r *pgconn.Result) {
	table := make([][]string, 1+len(r.Rows)) // The first row holds the column names.
	for i, column := range r.FieldDescriptions {
		table[0] = append(table[0], column.Name)
		for j, row := range r.Rows {
			table[j+1] = append(table[j+1], string(row[i]))
		}
	}

	var lines []string
	header := 1
	if p.unaligned {
		for _, row := range table {
			lines = append(lines, strings.Join(row, p.separator))
		}
	} else {
		lines = aligned(table, r.FieldDescriptions)
		header = 2
	}

	switch {
	case p.tuplesOnly:
		lines = lines[header:]
	case len(r.Rows) == 1:
		lines = append(lines, "(1 row)")
	default:
		lines = append(lines, fmt.Sprintf("(%d rows)", len(r.Rows)))
	}

	if !p.unaligned {
		lines = append(lines, "")
	}

	for _, line := range lines {
		fmt.Fprintln(p.w, line)
	}
}

// aligned returns the lines of a table in the aligned format: the column names, a rule and the rows.
func aligned(table [][]string, columns []pgconn.FieldDescription) (lines []string) {
	widths := make([]int, len(columns))
	for _, row := range table {
		for i := range row {
			row[i] = visible(row[i])
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}

	for j, row := range table {
		for i, text := range row {
			space := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))
			switch {
			case j == 0:
				row[i] = space[:len(space)/2] + text + space[len(space)/2:]
			case slices.Contains(numericTypes, columns[i].DataTypeOID):
				row[i] = space + text
			case i < len(row)-1:
				row[i] = text + space
			}
		}

		lines = append(lines, " "+strings.Join(row, " | "))
	}

	rule := make([]string, len(widths))
	for i, width := range widths {
		rule[i] = strings.Repeat("-", width+2)
	}

	lines[0] += " "
	return slices.Insert(lines, 1, strings.Join(rule, "+"))
}

// visible replaces control characters by escape sequences, so that a value cannot control the terminal.
func visible(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) {
			fmt.Fprintf(&b, `\x%02X`, r)
		} else {
			b.WriteRune(r)
		}
	}

	return b.String()
}
