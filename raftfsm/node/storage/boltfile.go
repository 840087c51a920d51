package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"os"
)

// This file validates a bolt database file that may be corrupt. The bolt library maps the file into memory and
// trusts its contents, so a corrupt file can make it panic or read past the mapping. Worse, if the newer of its two
// meta pages is corrupt, bolt silently falls back to the older one. The Raft log would then lack its newest
// entries, and seqd would return duplicate values.

// Constants of the file format of go.etcd.io/bbolt, which uses the machine's native byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	boltPageHeader = 16
	boltElement    = 16
	boltMetaSize   = 64
	boltBucketSize = 16

	boltBranch = 0x01
	boltLeaf   = 0x02
	boltBucket = 0x01 // Flag of a leaf element that holds a bucket.

	boltMaxDepth = 64
)

var errDamagedFile = errors.New("the file is damaged")

type boltMeta struct {
	pageSize, root, high, tx uint64
}

// boltFile traverses the B+tree of a bolt file.
type boltFile struct {
	in   io.ReaderAt
	meta boltMeta
	seen map[uint64]bool
	// visit is called for every key-value pair, in key order, with the name of its bucket.
	visit func(bucket string, key, value []byte) error
}

// checkBolt validates the entire B+tree of a bolt file, and calls the given function for every key-value pair.
func checkBolt(path string, visit func(bucket string, key, value []byte) error) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()

	info, err := in.Stat()
	if err != nil {
		return err
	}

	f := &boltFile{in: in, seen: map[uint64]bool{}, visit: visit}
	if err := f.readMetas(); err != nil {
		return err
	}
	if f.meta.high > uint64(info.Size())/f.meta.pageSize {
		return fmt.Errorf("%w: the file is truncated at %d bytes", errDamagedFile, info.Size())
	}

	return f.page(f.meta.root, "", 0, nil, nil)
}

// readMetas reads both meta pages of the bolt file, and returns an error if either is corrupt. An ordinary crash
// cannot cause this error, because a meta page's data fits in one disk sector and is written atomically.
func (f *boltFile) readMetas() error {
	first, err := f.readMeta(0, 0)
	if err != nil {
		return err
	}

	second, err := f.readMeta(1, first.pageSize)
	if err != nil {
		return err
	}

	f.meta = first
	if second.tx > first.tx {
		f.meta = second
	}

	return nil
}

func (f *boltFile) readMeta(id, pageSize uint64) (m boltMeta, err error) {
	b := make([]byte, boltPageHeader+boltMetaSize)
	if _, err := f.in.ReadAt(b, int64(id*pageSize)); err != nil {
		return m, fmt.Errorf("%w: meta page %d cannot be read", errDamagedFile, id)
	}

	b = b[boltPageHeader:]
	sum := fnv.New64a()
	sum.Write(b[:56])

	switch order := binary.NativeEndian; {
	case order.Uint32(b) != boltMagic:
		return m, fmt.Errorf("%w: meta page %d has an invalid magic number", errDamagedFile, id)
	case order.Uint32(b[4:]) != boltVersion:
		return m, fmt.Errorf("%w: meta page %d has unsupported version %d", errDamagedFile, id, order.Uint32(b[4:]))
	case order.Uint64(b[56:]) != sum.Sum64():
		return m, fmt.Errorf("%w: meta page %d does not match its checksum", errDamagedFile, id)
	default:
		m = boltMeta{pageSize: uint64(order.Uint32(b[8:])), root: order.Uint64(b[16:]), high: order.Uint64(b[40:]), tx: order.Uint64(b[48:])}
	}

	if m.pageSize < 512 || m.pageSize > 1<<20 || (pageSize != 0 && m.pageSize != pageSize) {
		return m, fmt.Errorf("%w: meta page %d has invalid page size %d", errDamagedFile, id, m.pageSize)
	}

	return m, nil
}

// page validates the subtree whose root is the page with the given ID. Every key in the subtree must satisfy low <=
// key < below. A nil bound means no limit.
func (f *boltFile) page(id uint64, bucket string, depth int, low, below []byte) error {
	if id < 2 || id >= f.meta.high || f.seen[id] || depth > boltMaxDepth {
		return fmt.Errorf("%w: invalid reference to page %d", errDamagedFile, id)
	}

	head := make([]byte, boltPageHeader)
	if err := f.read(head, id); err != nil {
		return err
	}

	overflow := uint64(binary.NativeEndian.Uint32(head[12:]))
	if binary.NativeEndian.Uint64(head) != id || overflow >= f.meta.high-id {
		return fmt.Errorf("%w: page %d has an invalid header", errDamagedFile, id)
	}

	for i := range overflow + 1 {
		if f.seen[id+i] {
			return fmt.Errorf("%w: page %d is referenced twice", errDamagedFile, id+i)
		}
		f.seen[id+i] = true
	}

	b := make([]byte, (overflow+1)*f.meta.pageSize)
	if err := f.read(b, id); err != nil {
		return err
	}

	return f.elements(b, bucket, depth, low, below)
}

func (f *boltFile) read(b []byte, id uint64) error {
	if id > math.MaxInt64/f.meta.pageSize {
		return errDamagedFile
	}
	if _, err := f.in.ReadAt(b, int64(id*f.meta.pageSize)); err != nil {
		return fmt.Errorf("%w: page %d cannot be read: %w", errDamagedFile, id, err)
	}

	return nil
}

// elements validates and visits the elements of a bolt page. The page may also be an inline page, which bolt stores
// inside the value of a small bucket.
func (f *boltFile) elements(b []byte, bucket string, depth int, low, below []byte) error {
	order := binary.NativeEndian
	flags, count := order.Uint16(b[8:]), uint64(order.Uint16(b[10:]))
	if (flags != boltBranch && flags != boltLeaf) || boltPageHeader+count*boltElement > uint64(len(b)) {
		return fmt.Errorf("%w: invalid page with flags %#x and %d elements", errDamagedFile, flags, count)
	}
	if flags == boltBranch && count == 0 {
		return fmt.Errorf("%w: empty branch page", errDamagedFile)
	}

	// bolt writes the first key directly after the last element header, and the remaining keys and values without
	// gaps. Checking this layout detects a page that has lost elements, such as the newest log entries.
	next := boltPageHeader + count*boltElement
	if rest := b[boltPageHeader:]; count == 0 && !bytes.Equal(rest[:min(len(rest), boltElement)], make([]byte, min(len(rest), boltElement))) {
		return fmt.Errorf("%w: a page has data but an element count of 0", errDamagedFile)
	}

	var keys [][]byte
	for i := range count {
		at := boltPageHeader + i*boltElement
		e := b[at:]
		pos, size, value := order.Uint32(e[4:]), order.Uint32(e[8:]), order.Uint32(e[12:])
		if flags == boltBranch {
			pos, size, value = order.Uint32(e), order.Uint32(e[4:]), 0
		}
		if at+uint64(pos) != next {
			return fmt.Errorf("%w: a page element has an invalid offset", errDamagedFile)
		}

		next += uint64(size) + uint64(value)
		k, err := part(b, at+uint64(pos), uint64(size))
		if err != nil {
			return err
		}
		if (len(keys) > 0 && bytes.Compare(k, keys[len(keys)-1]) <= 0) ||
			(low != nil && bytes.Compare(k, low) < 0) || (below != nil && bytes.Compare(k, below) >= 0) {
			return fmt.Errorf("%w: keys are out of order", errDamagedFile)
		}

		keys = append(keys, k)
	}

	for i, k := range keys {
		e := b[boltPageHeader+i*boltElement:]
		if flags == boltBranch {
			end := below
			if i+1 < len(keys) {
				end = keys[i+1]
			}
			if err := f.page(order.Uint64(e[8:]), bucket, depth+1, k, end); err != nil {
				return err
			}
			continue
		}

		at := uint64(boltPageHeader+i*boltElement) + uint64(order.Uint32(e[4:])) + uint64(len(k))
		v, err := part(b, at, uint64(order.Uint32(e[12:])))
		if err == nil {
			err = f.leaf(order.Uint32(e), bucket, depth, k, v)
		}
		if err != nil {
			return err
		}
	}

	return nil
}

func (f *boltFile) leaf(flags uint32, bucket string, depth int, k, v []byte) error {
	switch {
	case flags == 0:
		return f.visit(bucket, k, v)
	case flags != boltBucket || bucket != "" || len(v) < boltBucketSize:
		return fmt.Errorf("%w: a page element has invalid flags %#x", errDamagedFile, flags)
	}

	if root := binary.NativeEndian.Uint64(v); root != 0 {
		return f.page(root, string(k), depth+1, nil, nil)
	}

	v = v[boltBucketSize:]
	if len(v) < boltPageHeader {
		return fmt.Errorf("%w: truncated bucket", errDamagedFile)
	}

	return f.elements(v, string(k), depth+1, nil, nil)
}

// part returns b[at:at+n], or an error if that is out of bounds.
func part(b []byte, at, n uint64) ([]byte, error) {
	if at > uint64(len(b)) || n > uint64(len(b))-at {
		return nil, fmt.Errorf("%w: an element extends past the end of its page", errDamagedFile)
	}
	return b[at : at+n], nil
}
