package builtin

import (
	"embed"
	"strings"
	"sync"

	"seqd/server/sql/pgtypes"
)

// recorded holds the rows of the system catalogs of PostgreSQL 15 after initdb, with one file per catalog in COPY's
// text format. Values of reg… types are stored as numbers, and expression trees as the output of pg_get_expr.
//
//go:embed recorded/*.tsv
var recorded embed.FS

// null represents NULL among the fields of a line. No text value can contain it.
const null = "\x00"

// lines calls row with the fields of each line of a file. A missing file counts as empty. row must not keep the slice.
func lines(name string, row func(fields []string)) {
	data, err := recorded.ReadFile("recorded/" + name + ".tsv")
	if err != nil {
		return
	}

	// The fields are so short that one pass over the bytes is faster than strings.Split. Every start of the
	// server waits for this loop.
	text := string(data)
	start := 0
	escaped := false
	var fields []string
	for i, c := range data {
		switch c {
		case '\\':
			escaped = true

		case '\t', '\n':
			field := text[start:i]
			if field == `\N` {
				field = null
			} else if escaped {
				field = unescaper.Replace(field)
			}

			fields = append(fields, field)
			start = i + 1
			escaped = false
			if c == '\n' {
				row(fields)
				fields = fields[:0]
			}
		}
	}
}

// unescaper replaces the escape sequences of COPY's text format.
var unescaper = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\v`, "\v")

// Rows returns the recorded rows of the relation, which are loaded on first use. The caller must not modify them.
func (r *Relation) Rows() [][]pgtypes.Value {
	r.load.Do(func() {
		name := r.Name
		if r.Schema != "pg_catalog" {
			name = r.Schema + "." + name
		}

		lines(name, func(f []string) {
			row := make([]pgtypes.Value, len(f))
			for i, text := range f {
				if text != null {
					row[i] = r.Columns[i].parse(text)
				}
			}
			r.rows = append(r.rows, row)
		})
	})

	return r.rows
}

// parse reads a recorded value.
func (c *Column) parse(text string) pgtypes.Value {
	if pgtypes.IsReg(c.Type) {
		oid := num(text)
		name := ""
		if f, ok := FunctionByOID(oid); ok && c.Type == pgtypes.Regproc {
			name = f.DisplayName()
		}
		return pgtypes.NewReg(oid, name)
	}

	switch c.Type {
	case pgNodeTree, pgtypes.AnyArray:
		return pgtypes.NewText(text)
	}

	v, err := pgtypes.ParseText(c.Type, text)
	if err != nil {
		panic("builtin: " + c.Name + ": " + err.Error())
	}

	return v
}

// pgNodeTree is the type of stored expressions.
const pgNodeTree = 194

type lazyRows struct {
	load sync.Once
	rows [][]pgtypes.Value
}
