package skip

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"seqd/engine"
	"seqd/protocol/phrase"
)

// Suspended describes the counters per key that a restore or a recovery has suspended. Keys are not advanced like
// sequences, because only the owner can decide whether a series of invoice numbers may have a gap.
type Suspended struct {
	store     *engine.Store
	databases []*engine.Database
}

// SuspendKeys suspends all counters per key in s.
func SuspendKeys(s *engine.Store) Suspended { return Suspended{s, s.SuspendKeys()} }

// withKeys calls visit for each suspended sequence that has keys.
func (k Suspended) withKeys(visit func(db *engine.Database, seq *engine.Sequence, keys int)) {
	for _, db := range k.databases {
		if k.store.DatabaseKeyUsage(db.OID).Keys == 0 {
			continue
		}
		for seq := range db.Sequences {
			if keys := k.store.Counters(engine.SequenceID{Database: db.OID, Sequence: seq.OID}).Len(); keys > 0 {
				visit(db, seq, keys)
			}
		}
	}
}

// String returns the instructions for the operator, or "" if no sequence has keys.
func (k Suspended) String() string {
	b := &strings.Builder{}
	var names []string
	count := 0

	k.withKeys(func(db *engine.Database, seq *engine.Sequence, keys int) {
		count++
		if count <= shown {
			names = append(names, fmt.Sprintf("%s: %s", Name(db, seq.Schema, seq.Name), phrase.Count(keys, "key")))
		}
	})

	printList(b, "sequences whose keys must be loaded before you resume them", count, names)
	return b.String()
}

// WriteChecklist continues the output of Report.WriteChecklist with the suspended sequences that have keys.
func (k Suspended) WriteChecklist(out io.Writer) error {
	w := bufio.NewWriter(out)
	k.withKeys(func(db *engine.Database, seq *engine.Sequence, _ int) {
		fmt.Fprintf(w, "suspended_keys\t%s\t%s\t\t\t\n", quote(db.Name), qualified(db, seq.Schema, seq.Name))
	})
	return w.Flush()
}
