package logtest

import (
	"fmt"
	"strings"

	"seqd/engine"
)

// rowCommand returns a command that changes the rows of random tables, or nil if there is nothing to change.
func (g *Generator) rowCommand() engine.Command {
	database := engine.OID(engine.PostgresDatabase)
	db, _ := g.store.Catalog().DatabaseByOID(database)
	var tables []*engine.Table
	for t := range db.Tables {
		tables = append(tables, t)
	}

	if len(tables) == 0 {
		return nil
	}

	tx := engine.Begin(g.store.Catalog(), database, nil)
	for range 1 + g.rng.IntN(2) {
		table := tables[g.rng.IntN(len(tables))].OID
		// Cannot fail, because there are no concurrent changes.
		_ = tx.RelyOn(table, g.store.Contents().Rows(database, table))
		if g.rng.IntN(20) == 0 {
			tx.Truncate(table)
		}

		for range g.rng.IntN(100) {
			row := tx.Insert(table, fmt.Sprint(g.rng.IntN(1000))+strings.Repeat("x", g.rng.IntN(20)))
			if g.rng.IntN(2) == 0 {
				tx.Delete(table, 1+g.rng.Uint32N(row.Number))
			}
		}
	}

	c := tx.Commit()
	if c == nil {
		return nil
	}
	if g.rng.IntN(10) == 0 {
		c.Rows[0].Expect++
	}

	return c
}
