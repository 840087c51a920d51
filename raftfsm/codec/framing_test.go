package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"strings"
	"testing"
)

// framed is a record whose body consists of zeros.
type framed struct {
	tag    byte
	length int
}

// sealedSnapshot returns a snapshot with a correct checksum, whatever its version, its records and their stated count.
func sealedSnapshot(version byte, count uint64, records ...framed) []byte {
	b := append([]byte(snapshotMagic), version)
	for _, r := range records {
		b = binary.AppendUvarint(append(b, r.tag), uint64(r.length))
		b = append(b, make([]byte, r.length)...)
	}

	var end coder
	end.trailer(&count)
	b = append(append(b, tagEnd, byte(len(end.buf))), end.buf...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// TestVerifyFraming checks the faults that a checksum cannot reveal.
func TestVerifyFraming(t *testing.T) {
	header, part, roots := framed{tag: tagHeader}, framed{tagPart, 3}, framed{tagRoots, 3}
	for _, c := range []struct {
		name     string
		snapshot []byte
		want     string // Part of the error, or "" if there is none.
	}{
		{"two databases", sealedSnapshot(newestSnapshot, 5, header, part, roots, part, roots), ""},
		{"newer version", sealedSnapshot(newestSnapshot+1, 1, header), "version"},
		{"no records", sealedSnapshot(newestSnapshot, 0), "no header"},
		{"no header", sealedSnapshot(newestSnapshot, 1, part), "out of order"},
		{"two headers", sealedSnapshot(newestSnapshot, 2, header, header), "out of order"},
		{"wrong order", sealedSnapshot(newestSnapshot, 3, header, roots, framed{tagShared, 3}), "out of order"},
		{"unknown type", sealedSnapshot(newestSnapshot, 2, header, framed{99, 3}), "unknown type"},
		{"type of an older version", sealedSnapshot(newestSnapshot, 2, header, framed{tagRole, 3}), "not allowed"},
		{"type of a newer version", sealedSnapshot(oldestSnapshot, 2, header, framed{tagKeySets, 3}), "not allowed"},
		{"missing record", sealedSnapshot(newestSnapshot, 3, header, roots), ErrDamaged.Error()},
		{"huge header", sealedSnapshot(newestSnapshot, 1, framed{tagHeader, readAtOnce + 1}), ErrDamaged.Error()},
	} {
		_, err := verifySnapshot(bytes.NewReader(c.snapshot))
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestVerifyStoredSnapshots(t *testing.T) {
	for version := oldestSnapshot; version <= newestSnapshot; version++ {
		b, err := os.ReadFile(fmt.Sprintf("testdata/snapshot-v%d.bin", version))
		if err != nil {
			t.Fatal(err)
		}

		want, _, _, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := verifySnapshot(bytes.NewReader(b)); err != nil || got != want {
			t.Errorf("version %d: got %+v and %v, want %+v", version, got, err, want)
		}
	}
}

// TestVerifyKeepsNoRecord checks that not even one long record, such as a row, is held in memory.
func TestVerifyKeepsNoRecord(t *testing.T) {
	const long = 32*readAtOnce + 5
	b := sealedSnapshot(newestSnapshot, 2, framed{tag: tagHeader}, framed{tagPart, long})

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := verifySnapshot(bytes.NewReader(b))
	runtime.ReadMemStats(&after)

	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > long/4 {
		t.Errorf("allocated %d bytes for a record of %d, error %v", allocated, long, err)
	}
}
