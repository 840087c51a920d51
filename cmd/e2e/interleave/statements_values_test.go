package interleave

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"seqd/engine/sequence/shuffle"
)

// allocate adds a statement that returns one value of the ordinary counter in each row.
func (g *builder) allocate(sql string) {
	o := g.o
	g.add(sql, func(e *effect) {
		for i, row := range e.rows {
			if row[0] != "" { // DROP … CASCADE removes a column's default.
				e.received(o, e.number(i, 0), e.number(i, 0))
			}
		}
	})
}

func series(g *builder, n int) {
	g.allocate(fmt.Sprintf("SELECT nextval('%s') FROM generate_series(1, %d)", g.name, n))
}

// highest returns the highest known position in the range that the sequence probably has.
func (g *builder) highest() int64 {
	lowest, _ := strconv.ParseInt(g.c.likely(g.o, "min"), 10, 64) // 0 if it is unknown.
	n := g.o.rangeOf(lowest)
	return max(g.o.reached[n], n*rangeSize)
}

// ahead returns a position that is probably not yet allocated, though it may be cached.
func (g *builder) ahead() int64 { return g.highest() + pick[int64](g.run, 1, 3, 20, 200) }

// farAhead returns a position beyond all caches.
func (g *builder) farAhead() int64 { return g.o.reach(g.highest() + 5000) }

// behind returns a position that is probably allocated.
func (g *builder) behind() int64 { return max(1, g.highest()-g.random.Int64N(20)) }

func setval(g *builder, position int64) {
	o, called := g.o, g.chance(0.7)
	g.add(fmt.Sprintf("SELECT setval('%s', %d, %t)", g.name, o.signed(position), called), func(e *effect) {
		if called {
			position++
		}
		e.record(o, fact{kind: moved, lo: position})
	})

	g.steps[len(g.steps)-1].lasting = true
}

// takeBlock adds a setval that takes a block. seqd can repeat a direct nextval after a conflict, but no subquery.
func takeBlock(g *builder) {
	o, size := g.o, g.o.signed(pick[int64](g.run, 1, 6, 49))
	first := fmt.Sprintf(pick(g.run, "nextval('%s')", "(SELECT nextval('%s'))"), g.name)
	g.add(fmt.Sprintf("SELECT setval('%s', %s + %d)", g.name, first, size), func(e *effect) {
		if last := e.number(0, 0); e.c.warned {
			o.reach(o.signed(last))
		} else {
			e.received(o, last-size, last)
		}
	})
}

// keepPosition adds a peek or a raise. Neither may make the sequence repeat a value, so the model ignores them.
func keepPosition(g *builder) {
	g.add(fmt.Sprintf(pick(g.run,
		"SELECT setval('%s', nextval('%[1]s'), false)",
		"SELECT setval('%s', last_value, is_called) FROM %[1]s",
	), g.name), func(*effect) {})
}

func restart(g *builder, sql string, position int64) {
	o := g.o
	g.add(sql, func(e *effect) {
		e.rewrite(o)
		e.pending(o, fact{kind: moved, lo: position})
		e.write(o, true, []string{"missing", ""})
	})
}

// loadPosition adds the statement of a data-only dump. It suspends a sequence that lacks its keys or its secret.
func loadPosition(g *builder) {
	o, position := g.o, g.highest()+500
	if o.owner != nil {
		return
	}

	g.alone = true
	o.reach(position)

	g.add(fmt.Sprintf("SELECT pg_catalog.setval('%s.%s', %d, true);",
		g.c.likely(o, "schema"), g.name, o.signed(position)), func(e *effect) {
		if o.family == shuffled {
			e.rewrite(o)
		}
		e.record(o, fact{kind: moved, lo: position}).end = e.tick()
		e.pending(o, fact{kind: moved, lo: position})
		e.set(o, "missing", anything)
	})
}

func advance(g *builder) {
	o, position := g.o, g.ahead()
	g.add(fmt.Sprintf("SELECT seqd.advance('%s', %d)", g.name, o.signed(position)), func(e *effect) {
		e.c.log = append(e.c.log, entry{object: o, fact: e.record(o, fact{kind: used, hi: position})})
		if slices.ContainsFunc(e.c.log, func(x entry) bool { return x.object == o && x.rewrites }) {
			e.c.log[len(e.c.log)-1].fact.end = never
		}
	})
}

func advanceShuffled(g *builder) {
	o, secret, position := g.o, g.c.likely(g.o, "secret"), g.ahead()
	if secret == "" || secret == anything || rangeOf(position) == 0 {
		return
	}

	id := new(shuffle.Cursor).Value(permutation(secret, rangeOf(position)), position, 1)
	o.advanced = append(o.advanced, id)

	g.add(fmt.Sprintf("SELECT seqd.advance_shuffled('%s', ARRAY[%d, 7])", g.name, id), func(e *effect) {
		if e.is(o, "secret", secret) && e.is(o, "min", fmt.Sprint(rangeOf(position)*rangeSize)) {
			e.pending(o, fact{kind: used, hi: position})
		}
	})
}

// resume adds a call of seqd.resume or seqd.resume_keys.
func resume(g *builder, function string, skip int64) {
	o := g.o
	g.add(fmt.Sprintf("SELECT seqd.%s('%s', skip => %d)", function, g.name, skip), func(e *effect) {
		end := "max"
		if o.family == descending {
			end = "min"
		}
		text, _ := e.certain(o, end)
		limit, _ := strconv.ParseInt(text, 10, 64)
		limit = o.signed(limit)

		if missing, known := e.certain(o, "missing"); function == "resume" && skip > 0 && known && missing != "keys" {
			e.pending(o, fact{kind: skipped, hi: skip, limit: limit})
		}

		e.set(o, "missing", anything)
		if skip == 0 || o.owner != nil || !e.is(e.database, "extension", "yes") || !e.is(o, "values", "") {
			return
		}

		e.pending(o, fact{kind: skipped, key: allKeys, hi: skip, limit: limit})
		start, _ := e.certain(o, "start")
		increment, _ := e.certain(o, "increment")
		f := e.pending(o, fact{kind: offset, key: allKeys, lo: skip, hi: o.beforeOffset(start, increment, skip)})
		if !e.is(o, "start", start) || !e.is(o, "increment", increment) {
			f.hi = math.MinInt64
		}

		e.c.log = append(e.c.log, entry{
			object: o,
			commit: func() { // The skip may count in the parameters at the commit.
				f.hi = min(f.hi, o.beforeOffset(o.committed["start"], o.committed["increment"], skip))
			},
		})
	})
}

// beforeOffset returns the last position that a new key must not return.
func (o *object) beforeOffset(start, increment string, skip int64) int64 {
	first, err1 := strconv.ParseInt(start, 10, 64)
	step, err2 := strconv.ParseInt(increment, 10, 64)
	if err1 != nil || err2 != nil {
		return math.MinInt64
	}
	return o.signed(first + (skip-1)*step)
}

var valueStatements = []generator{
	{"nextval", allocating, 6, func(g *builder) { g.allocate("SELECT nextval('" + g.name + "')") }},
	{"generate_series", allocating, 2, func(g *builder) { series(g, pick(g.run, 2, 5, 40)) }},
	{"column default", allocating, 2,
		func(g *builder) { g.allocate("INSERT INTO " + g.o.id + "_t (note) VALUES (1), (2) RETURNING id") }},
	{"nextval_range", allocating, 1, func(g *builder) {
		o := g.o
		g.add(fmt.Sprintf("SELECT first, last FROM seqd.nextval_range('%s', %d)",
			g.name, pick(g.run, 1, 7, 50)), func(e *effect) {
			e.received(o, e.number(0, 0), e.number(0, 1))
		})
	}},
	{"block by setval", allocating, 1, takeBlock},
	{"peek or raise", positioning, 1, keepPosition},
	{"setval forward", positioning, 1, func(g *builder) { setval(g, g.farAhead()) }},
	{"RESTART forward", positioning, 1, func(g *builder) {
		position := g.farAhead()
		restart(g, fmt.Sprintf("ALTER SEQUENCE %s RESTART WITH %d", g.name, g.o.signed(position)), position)
	}},
	{"advance", positioning, 2, advance},
	{"advance_shuffled", positioning, 3, advanceShuffled},
	{"resume", positioning, 2, func(g *builder) { resume(g, "resume", pick[int64](g.run, 0, 10, 100)) }},
	{"setval of a dump", positioning, 0.5, loadPosition},
	{"end_hold", positioning, 1, func(g *builder) {
		if g.profile.hold {
			g.global("SELECT seqd.end_hold()", nil)
		}
	}},
	{"setval back", rewinding, 2, func(g *builder) { setval(g, g.behind()) }},
	{"RESTART", rewinding, 1, func(g *builder) { restart(g, "ALTER SEQUENCE "+g.name+" RESTART", math.MinInt64) }},
	{"TRUNCATE RESTART IDENTITY", rewinding, 1, func(g *builder) {
		o := g.o
		g.add("TRUNCATE "+o.id+"_t RESTART IDENTITY", func(e *effect) {
			if table, known := e.certain(o, "owned by"); !known || o.owner != nil || strings.HasSuffix(table, "_t") {
				e.rewrite(o)
				e.pending(o, fact{kind: moved, lo: math.MinInt64})
			}
		})
	}},
	{"identity RESTART", rewinding, 4, func(g *builder) {
		if position := g.behind(); g.o.identity {
			restart(g, fmt.Sprintf("ALTER TABLE %s_t ALTER id RESTART WITH %d", g.o.id, position), position)
		}
	}},
	{"reversal", rewinding, 0.3, func(g *builder) {
		o, increment := g.o, fmt.Sprint(g.o.signed(-1))
		g.add("ALTER SEQUENCE "+g.name+" INCREMENT "+increment, func(e *effect) {
			e.set(o, "increment", increment)
			o.unchecked = true
		})
	}},
}
