package skip

import (
	"fmt"
	"strings"

	"seqd/engine"
	"seqd/protocol/phrase"
)

// shownDatabases is the maximum number of databases that Contents describes.
const shownDatabases = 20

// Contents describes the data that is about to be restored, with a line for each database that is not empty.
func Contents(s *engine.Store) string {
	var b strings.Builder
	contents := s.Contents()
	databases := 0
	for db := range s.Catalog().Databases {
		tables := 0
		rows := 0
		for t := range db.Tables {
			if t.View == nil && !db.IsKeysTable(t) {
				tables++
				rows += contents.Rows(db.OID, t.OID).Len()
			}
		}

		if tables+db.SequenceCount() == 0 {
			continue
		}

		databases++
		if databases <= shownDatabases {
			keys := s.DatabaseKeyUsage(db.OID)
			fmt.Fprintf(&b, "  database %s: %s, %s, %s, %s, %s\n",
				quote(db.Name), phrase.Count(db.SequenceCount(), "sequence"), phrase.Count(keys.Keys, "key"),
				phrase.Count(keys.Requests, "request ID"), phrase.Count(tables, "table"), phrase.Count(rows, "row"))
		}
	}

	switch {
	case databases == 0:
		b.WriteString("WARNING: the data has no sequences or tables.\n")
	case databases > shownDatabases:
		fmt.Fprintf(&b, "  and %d more databases\n", databases-shownDatabases)
	}

	return b.String()
}
