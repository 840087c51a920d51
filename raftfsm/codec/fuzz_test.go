package codec

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"reflect"
	"testing"
)

// FuzzDecodeEntry checks that any decodable entry survives a round trip. It repairs the checksum, which the fuzzer
// could not guess.
func FuzzDecodeEntry(f *testing.F) {
	for _, e := range goldenEntries() {
		f.Add(encode(f, e))
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodeEntry(b)
		if len(b) < entryHeader+entryTrailer {
			return
		}

		mended := bytes.Clone(b)
		content := mended[:len(mended)-entryTrailer]
		binary.LittleEndian.PutUint32(mended[len(content):], crc32.Checksum(content, castagnoli))

		e, err := DecodeEntry(mended)
		if err != nil ||
			(e.Command == nil && e.Member == nil && e.Lease == nil && e.OfflineConfirmed == nil && e.Archive == nil) {
			return
		}

		again, err := EncodeEntry(e)
		if err != nil {
			t.Fatal(err)
		}

		back, err := DecodeEntry(again)
		if err != nil || !reflect.DeepEqual(back, e) {
			t.Fatalf("%+v\nwas read as %+v, %v", e, back, err)
		}
	})
}

// FuzzReadSnapshot checks that any decodable snapshot survives a round trip. It repairs the checksum in the last
// four bytes.
func FuzzReadSnapshot(f *testing.F) {
	for seed := range uint64(3) {
		s, h := someStore(seed, 10*int(seed))
		f.Add(write(f, h, s, someCluster()))
	}

	f.Add(write(f, Header{}, kindsStore(f, 3), kindsCluster()))
	f.Add(write(f, Header{}, kindsStore(f, 140), kindsCluster()))
	f.Add(write(f, Header{}, offlineStore(f), offlineCluster()))
	f.Add(write(f, Header{}, offlineStore(f), archiveCluster()))

	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _, _ = ReadSnapshot(bytes.NewReader(b))
		if len(b) < 4 {
			return
		}

		mended := bytes.Clone(b)
		content := mended[:len(mended)-4]
		binary.LittleEndian.PutUint32(mended[len(content):], crc32.Checksum(content, castagnoli))

		h, s, c, err := ReadSnapshot(bytes.NewReader(mended))
		if err != nil {
			return
		}

		first := write(t, h, s, c)
		_, back, backCluster, err := ReadSnapshot(bytes.NewReader(first))
		if err != nil || !bytes.Equal(write(t, h, back, backCluster), first) {
			t.Fatalf("the decoded snapshot does not survive a round trip: %v", err)
		}
	})
}
