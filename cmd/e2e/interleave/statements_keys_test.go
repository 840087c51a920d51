package interleave

import (
	"fmt"
	"slices"
	"strings"
)

// keyedCall is a key with an optional request ID.
type keyedCall struct {
	key, request string
	first        int // The time at which the request ID was first used.
}

func (g *builder) newKey() string {
	key := fmt.Sprint("k", len(g.o.keys))
	g.o.keys = append(g.o.keys, key)
	return g.touch(key)
}

func (g *builder) touch(key string) string {
	if g.o.touched[key] == 0 {
		g.o.touched[key] = g.now
	}
	return key
}

func (g *builder) key() string {
	if g.chance(0.25) {
		return g.newKey()
	}
	return g.touch(pick(g.run, g.o.keys[max(0, len(g.o.keys)-3):]...))
}

func (g *builder) newRequest() keyedCall {
	call := keyedCall{key: g.key(), request: fmt.Sprint("r", len(g.o.requests)), first: g.now}
	g.o.requests = append(g.o.requests, call)
	return call
}

// allocateKeys adds a statement that returns one row for each call.
func (g *builder) allocateKeys(sql string, repeated bool, calls ...keyedCall) {
	o := g.o
	g.add(sql, func(e *effect) {
		e.checkUsable(o, "keys", "position")
		for i, call := range calls {
			position := o.signed(e.number(i, 0))
			f := e.record(o, fact{kind: allocated, key: call.key, request: call.request, lo: position, hi: position})
			if repeated { // The value can be as old as the first call, even if that call failed.
				f.session = noSession
				f.start = call.first
			}
		}
	})
}

func nextvals(g *builder, keys []string) {
	var calls []keyedCall
	for _, key := range keys {
		calls = append(calls, keyedCall{key: g.touch(key)})
	}
	g.allocateKeys(fmt.Sprintf("SELECT unnest(nextvals('%s', ARRAY['%s']))", g.name, strings.Join(keys, "', '")),
		false, calls...)
}

func callWithRequest(g *builder, call keyedCall, repeated bool) {
	g.allocateKeys(fmt.Sprintf("SELECT nextval('%s', '%s', '%s')", g.name, call.key, call.request), repeated, call)
}

// load adds an INSERT into sequence_keys, or into sequence_requests if the call has a request ID.
func load(g *builder, call keyedCall) {
	o, position := g.o, 1+g.random.Int64N(int64(g.now))
	sql := fmt.Sprintf("INSERT INTO sequence_keys VALUES ('%s', '%s', %d)", g.name, call.key, o.signed(position))
	if call.request != "" {
		position += 1_000_000 + 1000*int64(g.now) // Two requests must not have the same value.
		sql = fmt.Sprintf("INSERT INTO sequence_requests VALUES ('%s', '%s', '%s', %d)",
			g.name, call.key, call.request, o.signed(position))
	}

	o.loaded[call.key] = true
	g.add(sql, func(e *effect) {
		e.pending(o, fact{kind: used, key: call.key, request: call.request, hi: position})
		e.write(o, true, []string{"missing", ""})
	})
}

// otherImports reports whether another session has probably imported a key of the sequence, and has not committed.
func (g *builder) otherImports() bool {
	other := g.o.importer
	return other != nil && other != g.c && slices.ContainsFunc(other.log, func(e entry) bool { return e.object == g.o })
}

// importBesideSkip loads a new key with a low value. If another session has done that and not committed, it
// skips instead.
func importBesideSkip(g *builder) {
	o := g.o
	if g.otherImports() {
		resume(g, pick(g.run, "resume", "resume_keys"), 100)
		return
	}
	if o.cycled {
		return // A key that wraps around has no offset.
	}

	key := fmt.Sprint("i", len(o.imported))
	position := 1 + g.random.Int64N(5)
	o.imported[key] = position
	o.importer = g.c
	o.excludesCycle = true

	g.add(fmt.Sprintf("INSERT INTO sequence_keys VALUES ('%s', '%s', %d)",
		g.name, key, o.signed(position)), func(e *effect) {
		e.pending(o, fact{kind: used, key: key, hi: position})
		e.write(o, true, []string{"missing", ""})
	})
}

// failLoad adds a part of a dump that fails, and so suspends keys as a restore does.
func failLoad(g *builder) {
	g.alone = true
	g.global("SET check_function_bodies = off", nil)
	g.global(fmt.Sprintf("INSERT INTO sequence_keys VALUES ('%s', 'lost', %d), ('%[1]s', NULL, 1)",
		g.name, g.o.signed(50)), nil)
}

func deleteKey(g *builder) {
	o, key := g.o, pick(g.run, g.o.keys...)
	g.add(fmt.Sprintf("DELETE FROM sequence_keys WHERE sequence = '%s'::regclass AND key = '%s'",
		g.name, key), func(e *effect) {
		e.deferred(o, moved, key)
	})
}

func createExtension(g *builder) {
	g.global("CREATE EXTENSION IF NOT EXISTS seqd_keys", func(e *effect) {
		e.write(e.database, !e.is(e.database, "extension", ""), []string{"extension", "yes"})
	})
}

func dropExtension(g *builder, cascade string) {
	g.global("DROP EXTENSION seqd_keys"+cascade, func(e *effect) {
		e.set(e.database, "extension", "")
		if cascade != "" {
			e.c.log = append(e.c.log, entry{commit: func() {
				for _, o := range e.objects { // This includes the sequences that were created after the statement.
					e.record(o, fact{
						event: event{noSession, e.n, e.start, e.tick()},
						kind:  moved,
						key:   allKeys,
						lo:    -1 << 63,
					})
				}
			}})
			e.setWhere("exists", "yes", "missing", anything)
		}
	})

	if g.chance(0.7) {
		createExtension(g)
	}
}

var keyStatements = []generator{
	{"nextval with a key", keyed, 4, func(g *builder) {
		key := g.key()
		g.allocateKeys(fmt.Sprintf("SELECT nextval('%s', '%s')", g.name, key), false, keyedCall{key: key})
	}},
	{"nextvals", keyed, 1, func(g *builder) { nextvals(g, []string{g.key(), g.key(), g.key()}) }},
	{"new request", keyed, 2, func(g *builder) { callWithRequest(g, g.newRequest(), false) }},
	{"repeated request", keyed, 1, func(g *builder) {
		if len(g.o.requests) > 0 {
			callWithRequest(g, pick(g.run, g.o.requests...), true)
		}
	}},
	{"load beside a skip", keyed, 3, importBesideSkip},
	{"load a key", keyAdmin, 1, func(g *builder) { load(g, keyedCall{key: g.key()}) }},
	{"load a request", keyAdmin, 0.5, func(g *builder) {
		if !g.o.cycled {
			g.o.excludesCycle = true
			load(g, g.newRequest())
		}
	}},
	{"delete a key", keyAdmin, 0.5, deleteKey},
	{"failed load", keyAdmin, 0.3, failLoad},
	{"resume_keys", keyAdmin, 1, func(g *builder) { resume(g, "resume_keys", pick[int64](g.run, 0, 10, 100)) }},
	{"remove_key_offset", keyAdmin, 0.3, func(g *builder) {
		o := g.o
		g.add("SELECT seqd.remove_key_offset('"+g.name+"')", func(e *effect) { e.deferred(o, unoffset, allKeys) })
	}},
	{"DROP EXTENSION", keyAdmin, 1, func(g *builder) { dropExtension(g, "") }},
	{"DROP EXTENSION CASCADE", keyAdmin, 0.2, func(g *builder) { dropExtension(g, " CASCADE") }},
	{"CREATE EXTENSION", keyed, 0.3, createExtension},
}
