package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
)

// PageSize is the number of sequences on a page of the list.
const PageSize = 25

// filterMax is the maximum length of a filter, in characters. It is enough for a name with its database and schema.
const filterMax = 200

// Query says which sequences the page shows. The zero value selects the overview.
type Query struct {
	List     bool   // List the sequences by name instead of the overview.
	Filter   string // Words that must all occur in the name of the database, schema or sequence.
	Warnings bool   // List only the sequences that have a warning.
	// From is where the page starts. Unlike an offset, it stays valid when sequences are created or dropped, and lets a
	// Pager keep only one page in memory.
	From Place
}

// Place is the position of a sequence in the list.
type Place struct{ Database, Schema, Name string }

func (p Place) compare(o Place) int {
	if p.Database != o.Database {
		return strings.Compare(p.Database, o.Database)
	}
	return cmp.Or(strings.Compare(p.Schema, o.Schema), strings.Compare(p.Name, o.Name))
}

func parseQuery(v url.Values) Query {
	filter := []rune(v.Get("q"))
	return Query{
		List:     v.Has("q"),
		Filter:   string(filter[:min(len(filter), filterMax)]),
		Warnings: v.Has("q") && v.Has("warnings"),
		From:     Place{v.Get("database"), v.Get("schema"), v.Get("from")},
	}
}

// link returns the URL of the page of the same list that starts at a place, or "" if the place is nil.
func (q Query) link(from *Place) string {
	if from == nil {
		return ""
	}

	v := url.Values{"q": {q.Filter}, "database": {from.Database}, "schema": {from.Schema}, "from": {from.Name}}
	if q.Warnings {
		v.Set("warnings", "on")
	}

	return "/console?" + v.Encode() + "#sequences"
}

// Listing is a page of the list of sequences.
type Listing struct {
	Rows            []*Sequence
	Before, Matches int    // Numbers of matching sequences before this page, and on all pages.
	Previous, Next  *Place // Where the adjacent pages start; nil if there is no such page.
}

// Top keeps the first Max of the values that it receives, in the order of Compare.
type Top[T any] struct {
	Max     int
	Compare func(a, b T) int
	List    []T
}

// Add inserts v unless Max earlier values are known.
func (t *Top[T]) Add(v T) {
	if len(t.List) == t.Max {
		if t.Compare(v, t.List[t.Max-1]) >= 0 {
			return
		}
		t.List = t.List[:t.Max-1]
	}

	i, _ := slices.BinarySearchFunc(t.List, v, t.Compare)
	t.List = slices.Insert(t.List, i, v)
}

// Pager selects a page from sequences that it receives in any order. T is the caller's reference to a sequence.
type Pager[T any] struct {
	words           []string
	from            Place
	before, matches int
	earlier         Top[Place]
	later           Top[placed[T]]
}

type placed[T any] struct {
	Place
	value T
}

// NewPager returns a Pager for a query. It splits the filter at dots and double quotes too, so that a name can be
// pasted from SQL.
func NewPager[T any](q Query) *Pager[T] {
	words := strings.FieldsFunc(strings.ToLower(q.Filter), func(r rune) bool {
		return unicode.IsSpace(r) || r == '.' || r == '"'
	})
	slices.Sort(words)

	return &Pager[T]{
		words:   slices.Compact(words),
		from:    q.From,
		earlier: Top[Place]{Max: PageSize, Compare: func(a, b Place) int { return b.compare(a) }},
		later:   Top[placed[T]]{Max: PageSize + 1, Compare: func(a, b placed[T]) int { return a.compare(b.Place) }},
	}
}

// Add considers a sequence for the page.
func (p *Pager[T]) Add(at Place, value T) {
	if !p.accepts(at) {
		return
	}

	p.matches++
	if at.compare(p.from) < 0 {
		p.before++
		p.earlier.Add(at)
	} else {
		p.later.Add(placed[T]{at, value})
	}
}

func (p *Pager[T]) accepts(at Place) bool {
	if len(p.words) == 0 {
		return true
	}

	database, schema, name := strings.ToLower(at.Database), strings.ToLower(at.Schema), strings.ToLower(at.Name)
	for _, w := range p.words {
		// The page omits the schema public, so a part of that word would match for no visible reason.
		inSchema := w == schema || (at.Schema != "public" && strings.Contains(schema, w))
		if !inSchema && !strings.Contains(name, w) && !strings.Contains(database, w) {
			return false
		}
	}

	return true
}

// Listing returns the page. It calls describe for each sequence on it.
func (p *Pager[T]) Listing(describe func(T) *Sequence) Listing {
	l := Listing{Before: p.before, Matches: p.matches}
	if n := len(p.earlier.List); n > 0 {
		l.Previous = &p.earlier.List[n-1]
	}

	for i, s := range p.later.List {
		if i == PageSize {
			l.Next = &s.Place
		} else {
			l.Rows = append(l.Rows, describe(s.value))
		}
	}

	return l
}

// listView is the part of the page that describes the list.
type listView struct {
	Query
	Count          string // Says which sequences the table has; "" if the overview has all of them.
	Previous, Next string // URLs; "" if there is no such page.
}

// addSequences fills in the table: a page of the list, or else the overview.
func (v *page) addSequences(d *Data, q Query) {
	l := &d.Listing
	v.List = listView{Query: q, Previous: q.link(l.Previous), Next: q.link(l.Next)}

	rows := l.Rows
	switch {
	case q.List && l.Matches == 0:
		v.List.Count = "No sequence matches."
	case q.List && len(rows) == 0:
		v.List.Count = "There are no more sequences."
	case q.List:
		v.List.Count = "Showing " + count(float64(l.Before+1)) + " to " + count(float64(l.Before+len(rows))) +
			" of " + counted(int64(l.Matches), "sequence") + "."
	case len(rows) == d.Defined && d.Defined > 0:
		slices.SortFunc(rows, byUrgency(d.Now))
	default:
		rows = selectSequences(d.Sequences, d.Now)
		if len(rows) < d.Defined {
			v.List.Count = "Showing " + count(float64(len(rows))) + " of " + counted(int64(d.Defined), "sequence") + "."
		}
	}

	for _, s := range rows {
		v.Sequences = append(v.Sequences, newSequenceRow(s, d.Now))
	}
}

// selectSequences returns the most urgent, the busiest and the largest sequences, most urgent first.
func selectSequences(all []*Sequence, now time.Time) []*Sequence {
	urgent := Top[*Sequence]{Max: SequencesMax, Compare: byUrgency(now)}
	busy := Top[*Sequence]{Max: SequencesMax, Compare: func(a, b *Sequence) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), byName(a, b))
	}}
	large := Top[*Sequence]{Max: SequencesMax, Compare: func(a, b *Sequence) int {
		return cmp.Or(cmp.Compare(b.KeyBytes, a.KeyBytes), byName(a, b))
	}}

	for _, s := range all {
		urgent.Add(s)
		if s.PerSecond > 0 {
			busy.Add(s)
		}
		if s.Keys > 0 {
			large.Add(s)
		}
	}

	list := urgent.List
	for _, s := range slices.Concat(busy.List, large.List) {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}

	slices.SortFunc(list, urgent.Compare)
	return list
}

func byUrgency(now time.Time) func(a, b *Sequence) int {
	return func(a, b *Sequence) int {
		return cmp.Or(b.concern()-a.concern(), cmp.Compare(a.horizon(now), b.horizon(now)), cmp.Compare(b.Used, a.Used),
			byName(a, b))
	}
}

func byName(a, b *Sequence) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Database, b.Database))
}
