package codec

import (
	"bytes"
	"testing"

	"seqd/engine"
)

// TestSnapshotStoresLastTransaction also checks that the older format of a backup omits the ID.
func TestSnapshotStoresLastTransaction(t *testing.T) {
	s := engine.NewStore()
	db, _ := s.Catalog().Database("postgres")
	s.Apply(1, &engine.Commit{Database: db.OID, TransactionID: 1 << 51})

	for format, want := range map[uint64]uint64{engine.ChecksFormat: 1 << 51, engine.ArchiveFormat: 0} {
		var b bytes.Buffer
		if err := WriteSnapshot(&b, Header{Index: 1, Term: 1}, s, &Cluster{Format: format}); err != nil {
			t.Fatal(err)
		}

		_, read, _, err := ReadSnapshot(&b)
		if err != nil {
			t.Fatal(err)
		}
		if got := read.LastTransaction(); got != want {
			t.Errorf("format %d: the last transaction is %d, want %d", format, got, want)
		}
	}
}
