package syscat

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/server/sql/keyext"
)

// ScanDatabasesForDump returns one row of pg_database for each database. If the renamed default database appeared under
// both of its names, pg_dumpall would dump its contents twice.
func ScanDatabasesForDump(env Env) Rows {
	rows := databases(env, collect(env.Catalog().Databases))
	return filter(rows, func(row []value) bool { return keyOID(row[0]) != otherNameOID })
}

// ScanLabelsForDump returns the rows of pg_seclabel for a dump, with an additional label for each sequence in keys.
func ScanLabelsForDump(env Env, keys map[engine.OID]engine.DumpedKeys) Rows {
	list := securityLabels(env)
	for _, seq := range slices.Sorted(maps.Keys(keys)) {
		list = append(list, &engine.SecurityLabel{
			Class:    engine.ClassRelation,
			OID:      seq,
			Provider: keyext.Name,
			Label:    keys[seq].String(),
		})
	}
	return each(list, labelRow)
}

// ScanCommentsForDump returns the rows of t, which is pg_description, with an announcement in the comment of each
// sequence in keys.
func (t *Table) ScanCommentsForDump(env Env, keys map[engine.OID]engine.DumpedKeys) Rows {
	own := map[engine.OID]string{}
	list := slices.DeleteFunc(collect(env.Database().Comments), func(c *engine.Comment) bool {
		_, keyed := keys[c.OID]
		keyed = keyed && c.Class == engine.ClassRelation && c.Column == 0
		if keyed {
			own[c.OID] = c.Text
		}
		return keyed
	})

	for _, seq := range slices.Sorted(maps.Keys(keys)) {
		list = append(list, &engine.Comment{
			Class: engine.ClassRelation,
			OID:   seq,
			Text:  keyext.Announce(own[seq], keys[seq]),
		})
	}

	builtIn := recorded(t.rel.Rows(), len(t.rel.Rows()), func(i int) int { return i })
	return chain(builtIn, func() Rows { return each(list, commentRow) })
}
