package simcluster

import (
	"cmp"
	"maps"
	"slices"

	"seqd/engine"
	"seqd/raftfsm"
)

// executedRows tracks the table rows according to the committed log.
type executedRows struct {
	now  map[engine.OID]*engine.Rows
	done map[int]map[engine.OID]uint64 // The table versions that each transaction created, by transaction number.
}

// start records the rows that exist before the first log entry.
func (x *executedRows) start(f *raftfsm.FSM) {
	for _, p := range pairs {
		for _, table := range []engine.OID{p.parents, p.children} {
			x.now[table] = f.Contents().Rows(engine.PostgresDatabase, table)
		}
	}
}

// follow examines the rows after a log entry, and reports changes that no transaction requested.
func (x *executedRows) follow(f *raftfsm.FSM, asked map[int]*change, fail func(string, ...any)) {
	contents := f.Contents()
	gone := map[engine.OID][]uint32{}
	added := map[engine.OID][]engine.Row{}
	versions := map[engine.OID]uint64{}

	by := 0
	var changed pair
	for _, p := range pairs {
		for _, table := range []engine.OID{p.parents, p.children} {
			was, is := x.now[table], contents.Rows(engine.PostgresDatabase, table)
			if is == nil || (was != nil && was.Version == is.Version) {
				continue
			}

			changed = p
			x.now[table] = is
			versions[table] = is.Version
			was.Changes(is, func(r engine.Row) { gone[table] = append(gone[table], r.Number) },
				func(r engine.Row) {
					added[table] = append(added[table], r)
					by = recordOf(r).by
				})
		}
	}

	if len(versions) == 0 {
		return
	}

	t := asked[by]
	if t == nil {
		fail("rows have changed, and nobody has asked for it: gone %v, added %v", gone, added)
		return
	}
	if x.done[by] != nil {
		fail("a transaction was executed twice: %v", t)
	}

	x.done[by] = versions
	for _, c := range t.rows {
		whole := slices.Equal(c.Delete, gone[c.Table]) || (c.Clear && x.now[c.Table].Len() == len(c.Put))
		if c.Touch && !(whole && slices.Equal(c.Put, added[c.Table])) {
			fail("half a transaction: table %d has lost rows %v and got %d, by %v",
				c.Table, gone[c.Table], len(added[c.Table]), t)
		}
	}

	x.checkConstraints(changed, t, fail)
}

// checkConstraints checks the unique and foreign keys of a pair of tables.
func (x *executedRows) checkConstraints(p pair, t *change, fail func(string, ...any)) {
	unique := func(table engine.OID) map[int]bool {
		keys := map[int]bool{}
		ids := map[uint64]bool{}
		for _, r := range recordsOf(x.now[table]) {
			if keys[r.key] {
				fail("a duplicate key %d in table %d, after %v", r.key, table, t)
			}
			if ids[r.id] {
				fail("two rows of table %d have one ID, after %v", table, t)
			}
			keys[r.key] = true
			ids[r.id] = true
		}

		return keys
	}

	there := unique(p.parents)
	unique(p.children)

	for _, r := range recordsOf(x.now[p.children]) {
		if !there[r.parent] {
			fail("an orphan: row %d refers to %d, after %v", r.key, r.parent, t)
		}
	}
}

// audit compares the outcomes reported to sessions with the committed log.
func (x *executedRows) audit(list []*change, fail func(string, ...any)) {
	for _, t := range list {
		switch _, executed := x.done[t.number]; {
		case t.number == 0:
		case t.outcome == done && !executed:
			fail("a lost transaction: %v", t)
		case t.outcome == refused && executed:
			fail("executed and refused: %v", t)
		}
	}

	x.fresh(list, fail)
}

// fresh checks that every read sees all changes that were acknowledged before it.
func (x *executedRows) fresh(list []*change, fail func(string, ...any)) {
	byCall := slices.Clone(list)
	byRet := slices.Clone(list)
	slices.SortFunc(byCall, func(a, b *change) int { return cmp.Compare(a.call, b.call) })
	slices.SortFunc(byRet, func(a, b *change) int { return cmp.Compare(a.ret, b.ret) })
	newest := map[engine.OID]uint64{}
	by := map[engine.OID]*change{}
	for _, t := range byCall {
		for ; len(byRet) > 0 && byRet[0].ret < t.call; byRet = byRet[1:] {
			for table, version := range seenBy(byRet[0], x) {
				if version > newest[table] {
					newest[table] = version
					by[table] = byRet[0]
				}
			}
		}

		if t.number != 0 || t.outcome != done {
			continue
		}

		for table := range maps.Keys(newest) {
			if t.seen[table] < newest[table] {
				fail("old rows of table %d: %v\nafter %v", table, t, by[table])
			}
		}
	}
}

// seenBy returns the table versions that a successful transaction wrote or read.
func seenBy(t *change, x *executedRows) map[engine.OID]uint64 {
	switch {
	case t.outcome != done:
		return nil
	case t.number == 0:
		return t.seen
	}

	return x.done[t.number]
}
