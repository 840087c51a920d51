package codec

import (
	"bytes"
	"slices"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestEntryVersions checks that an entry has a version that the previous release rejects only if it needs one.
func TestEntryVersions(t *testing.T) {
	entries := goldenEntries()
	entries["switch"] = Entry{Term: 3, Format: engine.ComparisonFormat}
	entries["empty comparison"] = Entry{Term: 3, Command: &engine.SetVal{Compare: &engine.Comparison{}}}

	entries["gapless chunk"] = Entry{Term: 3, Chunk: &Chunk{ID: 1, Writes: []engine.Write{gaplessSequence()}}}
	newer := []string{"setval-compare", "setval-locked", "allocated", "empty comparison", "gapless", "gapless chunk"}

	for name, e := range entries {
		want := byte(13)
		if slices.Contains(newer, name) {
			want = 14
		}

		b := encode(t, e)
		back, err := DecodeEntry(b)
		if b[0] != want || err != nil || back.NeededFormat() != uint64(want) {
			t.Errorf("%s has version %d, and needs %d after decoding (%v), want %d",
				name, b[0], back.NeededFormat(), err, want)
		}
	}
}

// TestFitKeepsToTheFormat checks that a RESTART followed by nextval can commit before the cluster has switched formats.
func TestFitKeepsToTheFormat(t *testing.T) {
	commit := goldenEntries()["allocated"].Command.(*engine.Commit)
	for _, format := range []uint64{engine.BaseFormat, engine.ComparisonFormat} {
		if got := (&Entry{Command: Fit(commit, format)}).NeededFormat(); got != format {
			t.Errorf("a commit for format %d needs format %d", format, got)
		}
	}
}

func TestPackedEntryKeepsItsVersion(t *testing.T) {
	items := slices.Repeat([]engine.ReleaseItem{{Epoch: 9}}, minPackSize)
	for want, c := range map[byte]engine.Command{
		13: &engine.Release{Items: items},
		14: &engine.SetVal{Compare: &engine.Comparison{Exact: items}},
	} {
		b := Pack(encode(t, Entry{Term: 3, Command: c}))
		if b[0] != want || b[1] != typePacked {
			t.Errorf("%T has version %d and type %d, want a packed entry of version %d", c, b[0], b[1], want)
		}
	}
}

// TestSnapshotVersions checks that a snapshot follows the cluster's format, and that a backup does not.
func TestSnapshotVersions(t *testing.T) {
	s, h := someStore(1, 10)
	for format, want := range map[uint64]byte{0: 14, 12: 14, 13: 14, 14: 15} {
		c := &Cluster{Format: format}
		if got := write(t, h, s, c)[len(snapshotMagic)]; got != want {
			t.Errorf("a snapshot in format %d has version %d, want %d", format, got, want)
		}

		var backup bytes.Buffer
		if err := WriteBackup(&backup, BackupInfo{}, h, s, c); err != nil {
			t.Fatal(err)
		}

		_, snapshot, _ := bytes.Cut(backup.Bytes(), []byte(snapshotMagic))
		_, _, _, back, err := ReadBackup(bytes.NewReader(backup.Bytes()))
		if err != nil || snapshot[0] != 14 || back.Format != 13 {
			t.Errorf("a backup in format %d has snapshot version %d, and is read as %+v, %v",
				format, snapshot[0], back, err)
		}
	}
}

// gaplessSequence returns a write that creates a sequence with the option keys=gapless.
func gaplessSequence() *engine.PutSequence {
	return &engine.PutSequence{Position: &sequence.State{LastValue: 1}, Sequence: engine.Sequence{
		OID: 16384, Schema: 2200, Name: "invoices", Owner: 10, Persistence: engine.Permanent,
		Params:  sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 9999, Cache: 1},
		Options: &engine.LabelOptions{Keys: engine.GaplessKeys, Retain: engine.RetainForever},
	}}
}

// TestBackupOfOptionKeys checks that the previous release is told to reject a backup that it could not read.
func TestBackupOfOptionKeys(t *testing.T) {
	put := gaplessSequence()
	s := storeWith(t, &put.Sequence)

	var backup bytes.Buffer
	if err := WriteBackup(&backup, BackupInfo{}, Header{}, s, &Cluster{}); err != nil {
		t.Fatal(err)
	}

	_, _, back, cluster, err := ReadBackup(&backup)
	if err != nil {
		t.Fatal(err)
	}

	db, _ := back.Catalog().DatabaseByOID(5)
	if seq, _ := db.SequenceByOID(put.Sequence.OID); cluster.Format != 14 || *seq.Options != *put.Sequence.Options {
		t.Errorf("the backup has format %d, and the options %+v", cluster.Format, seq.Options)
	}
}
