package storage

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/storage/tail"
)

// TestScanReadsLikeTheLibrary compares the startup check's reads with raft-boltdb's. The log has a record with each
// byte damaged, each followed by an intact one.
func TestScanReadsLikeTheLibrary(t *testing.T) {
	d := &Dir{path: t.TempDir()}
	inLog(t, d.path, func(s *logStore) {
		must.OK(t, s.StoreLog(&raft.Log{Index: 1, Term: 2, Data: []byte("command"), AppendedAt: time.Unix(1e9, 5)}))
	})

	key := func(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }
	last := uint64(1)
	db, err := bbolt.Open(d.file(logFile), 0o600, nil)
	must.OK(t, err)
	must.OK(t, db.Update(func(tx *bbolt.Tx) error {
		entries := tx.Bucket([]byte("logs"))
		intact := bytes.Clone(entries.Get(key(1)))
		for i := range intact {
			damaged := bytes.Clone(intact)
			damaged[i] ^= 0x10
			must.OK(t, entries.Put(key(last+1), damaged))
			must.OK(t, entries.Put(key(last+2), intact))
			last += 2
		}
		return nil
	}))
	must.OK(t, db.Close())

	library, err := d.openBolt(&bbolt.Options{ReadOnly: true})
	must.OK(t, err)
	defer library.Close()

	allocs := func(store raft.LogStore) float64 {
		return testing.AllocsPerRun(10, func() { must.OK(t, store.GetLog(1, new(raft.Log))) })
	}

	must.OK(t, d.readLog(&contents{}, func(_ *logStore, scanned *tail.Log) error {
		for i := range last + 2 {
			var got, want raft.Log
			err := scanned.GetLog(i, &got)
			wantErr := library.GetLog(i, &want)
			if (err == nil) != (wantErr == nil) || (err == nil && !reflect.DeepEqual(got, want)) {
				t.Errorf("entry %d: got %+v, %v; want %+v, %v", i, got, err, want, wantErr)
			}
		}

		if got, full := allocs(scanned), allocs(library); got > full/2 {
			t.Errorf("a read needs %v allocations, and the library's %v", got, full)
		}
		return nil
	}))
}
