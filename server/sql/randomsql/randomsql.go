// Package randomsql generates random SQL statements for tests. It combines all functions, operators and types in
// the catalogs with edge-case values of each type, and with fragments of existing statements. The same seed always
// produces the same statements. Most of them fail, which is intended: the tests check that no statement fails with
// an internal error.
package randomsql

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// Maker generates random statements.
type Maker struct {
	*rand.Rand
	// Large, if positive, makes some literals large. It is their greatest size in bytes, elements or units.
	Large int

	pieces [][]string // Tokenized statements from which fragments are taken.
	column []string   // Column names that expressions may refer to.
	wild   bool       // Whether to also generate wrong types and misplaced constructs.
}

// New returns a Maker with the given seed. It also recombines fragments of the given statements.
func New(seed uint64, statements []string) *Maker {
	m := &Maker{Rand: rand.New(rand.NewPCG(seed, 0))}
	for _, s := range statements {
		m.pieces = append(m.pieces, tokens.FindAllString(s, -1))
	}
	return m
}

// Statement returns the next statement.
func (m *Maker) Statement() string {
	m.column, m.wild = nil, m.oneIn(4)
	switch {
	case len(m.pieces) > 0 && m.oneIn(4):
		return m.spliced()
	case m.oneIn(3):
		return "SELECT " + m.call(m.function(), 1)
	}

	return m.query(2)
}

func (m *Maker) oneIn(n int) bool { return m.IntN(n) == 0 }

// mistake reports whether to generate something invalid. This is rare, but more frequent if m.wild is set.
func (m *Maker) mistake() bool { return m.oneIn(200) || (m.wild && m.oneIn(10)) }

// anyType chooses a type of the catalogs, mostly one that has literals.
func (m *Maker) anyType() pgtypes.OID {
	if m.mistake() {
		return pick(m, lists().types).OID
	}
	return pick(m, lists().known)
}

func pick[T any](m *Maker, list []T) T { return list[m.IntN(len(list))] }

// many calls the function one between least and most times, and joins the results with separator.
func (m *Maker) many(least, most int, separator string, one func() string) string {
	list := make([]string, least+m.IntN(most-least+1))
	for i := range list {
		list[i] = one()
	}
	return strings.Join(list, separator)
}

// catalog lists the objects to choose from, in a fixed order.
type catalog struct {
	all, sets []*builtin.Function
	giving    map[pgtypes.OID][]*builtin.Function // Functions by result type.
	operators []*builtin.Operator
	yielding  map[pgtypes.OID][]*builtin.Operator // Operators by result type.
	types     []*pgtypes.Type
	known     []pgtypes.OID       // Types that have edge-case values in odd.
	usual     []*builtin.Function // Functions whose argument and result types are all in known.
	relations []string
}

// leftOut lists the functions that are never called, because they wait or terminate sessions.
var leftOut = []string{"pg_sleep", "pg_sleep_for", "pg_sleep_until", "pg_terminate_backend"}

var lists = sync.OnceValue(func() *catalog {
	c := &catalog{giving: map[pgtypes.OID][]*builtin.Function{}, yielding: map[pgtypes.OID][]*builtin.Operator{}}
	c.all = builtin.AllFunctions()
	slices.SortFunc(c.all, func(a, b *builtin.Function) int { return cmp.Compare(a.OID, b.OID) })
	c.all = slices.DeleteFunc(c.all, func(f *builtin.Function) bool { return slices.Contains(leftOut, f.Name) })
	names := map[string]bool{}

	for _, f := range c.all {
		if f.Set {
			c.sets = append(c.sets, f)
		}
	}

	for oid := range uint32(10_000) {
		if o, ok := builtin.OperatorByOID(oid); ok {
			c.operators = append(c.operators, o)
		}
		if r, ok := builtin.RelationByOID(oid); ok && !names[r.Name] && !strings.HasSuffix(r.Name, "_index") {
			names[r.Name] = true
			c.relations = append(c.relations, r.Name)
		}
	}

	c.types = slices.Clone(pgtypes.Types())
	slices.SortFunc(c.types, func(a, b *pgtypes.Type) int { return cmp.Compare(a.OID, b.OID) })

	for _, t := range c.types {
		if odd[t.Name] != nil && t.Name != "char" {
			c.known = append(c.known, t.OID)
		}
	}

	for _, f := range c.all {
		if !slices.ContainsFunc(append([]pgtypes.OID{f.Result}, f.Args...), c.unusual) {
			c.usual = append(c.usual, f)
			c.giving[f.Result] = append(c.giving[f.Result], f)
		}
	}

	for _, o := range c.operators {
		if !c.unusual(o.Right) && (o.Left == 0 || !c.unusual(o.Left)) {
			c.yielding[o.Result] = append(c.yielding[o.Result], o)
		}
	}

	return c
})

func (c *catalog) unusual(t pgtypes.OID) bool {
	return !slices.Contains(c.known, t) && !slices.Contains(c.known, pgtypes.ElemOf(t)) &&
		!pgtypes.IsPolymorphic(t) && t != pgtypes.Any && t != pgtypes.Record
}
