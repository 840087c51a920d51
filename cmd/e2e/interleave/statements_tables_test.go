package interleave

import (
	"fmt"
	"math"
	"slices"
)

// alterTable adds a statement about the sequence's table. It sets the properties if the table owns the sequence.
func (g *builder) alterTable(format string, rewrites bool, pairs ...string) {
	o := g.o
	table := g.o.id + "_t"
	if o.owner != nil {
		return
	}

	g.add(fmt.Sprintf(format, table), func(e *effect) {
		if owner, known := e.certain(o, "owned by"); !known || owner == table {
			e.write(o, !known, pairs)
			if rewrites {
				e.rewrite(o)
			}
		}
	})
}

// recreate replaces a sequence with another of the same name, which starts above it. A concurrent statement
// can use either.
func recreate(g *builder) {
	o, name, position := g.o, g.name, g.farAhead()
	if o.family != ascending || o.owner != nil {
		return
	}

	g.add("DROP SEQUENCE "+name+" CASCADE", func(e *effect) { e.set(o, "exists", "") })

	g.add(fmt.Sprintf("CREATE SEQUENCE %s START %d", name, position), func(e *effect) {
		cleared := []string{"comment", "audit", "retain"}
		for _, role := range grantees {
			cleared = append(cleared, privilegeOf("USAGE", role), privilegeOf("SELECT", role),
				privilegeOf("UPDATE", role))
		}

		for _, property := range slices.Concat(cleared, unpredicted) {
			e.set(o, property, anything)
		}

		e.set(o, "exists", "yes", "name", name, "schema", "public", "owned by", "", "start", fmt.Sprint(position))
		e.rewrite(o)
		e.pending(o, fact{kind: moved, lo: position})
		e.pending(o, fact{kind: moved, key: allKeys, lo: math.MinInt64}).session = noSession
	})
}

var tableStatements = []generator{
	{"ALTER TABLE OWNER TO", cataloging, 0.5, func(g *builder) {
		role := pick(g.run, "postgres", owners[0], owners[1])
		g.alterTable("ALTER TABLE %s OWNER TO "+role, false, "owner", role)
	}},
	{"ALTER TABLE SET SCHEMA", cataloging, 0.3, func(g *builder) {
		schema := pick(g.run, "public", "app")
		g.alterTable("ALTER TABLE %s SET SCHEMA "+schema, false, "schema", schema)
	}},
	{"ALTER TABLE SET LOGGED", altering, 0.3, func(g *builder) {
		g.alterTable("ALTER TABLE %s SET "+pick(g.run, "LOGGED", "UNLOGGED"), true, "persistence", anything)
	}},
	{"type of an identity column", altering, 1, func(g *builder) {
		if name := pick(g.run, "integer", "bigint"); g.o.identity {
			g.alterTable("ALTER TABLE %s ALTER id TYPE "+name, true, "type", anything, "min", anything, "max", anything)
		}
	}},
	{"DROP TABLE", cataloging, 0.1, func(g *builder) { g.alterTable("DROP TABLE %s", false, "exists", "") }},
	{"DROP SCHEMA", cataloging, 0.2, func(g *builder) {
		g.global("DROP SCHEMA app CASCADE", func(e *effect) { e.setWhere("schema", "app", "exists", "") })
		g.global("CREATE SCHEMA app", nil)
	}},
	{"DROP and CREATE", cataloging, 0.5, recreate},
}
