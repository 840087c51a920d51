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

	// Sizes of structures in bytes, with their fields in order:
	//
	//   - Page header: page ID (8), flags (2), number of elements (2), number of overflow pages (4).
	//   - Branch element: offset of the key from the element (4), key size (4), child's page ID (8).
	//   - Leaf element: flags (4), offset of the key from the element (4), key size (4), value size (4).
	//   - Meta: magic number (4), version (4), page size (4), flags (4), root bucket (16), freelist's page ID (8),
	//     high-water mark (8), transaction ID (8), checksum of the preceding fields (8).
	//   - Bucket: root's page ID, or 0 if an inline page follows (8), counter (8).
	boltPageHeader = 16
	boltElement    = 16
	boltMetaSize   = 64
	boltBucketSize = 16

	boltBranch = 0x01
	boltLeaf   = 0x02
	boltBucket = 0x01 // Flag of a leaf element that holds a bucket.

	boltMaxDepth = 64

	boltFirstTreePage = 2 // Pages 0 and 1 are the meta pages.
	boltMinPageSize   = 512
	boltMaxPageSize   = 1 << 20
)

var errDamagedFile = errors.New("the file is damaged")

type boltMeta struct {
	pageSize uint64 // In bytes.
	root     uint64 // ID of the root page.
	high     uint64 // High-water mark: all page IDs are below it.
	tx       uint64 // ID of the transaction that wrote the meta page.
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

// readMetas reads both meta pages of the bolt file, and stores the newer one in f.meta. It returns an error if either
// is corrupt. An ordinary crash cannot cause this error, because a meta page's data fits in one disk sector and is
// written atomically.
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

// readMeta reads and validates the meta page with the given ID. The page size is 0 if it is not yet known.
func (f *boltFile) readMeta(id, pageSize uint64) (m boltMeta, err error) {
	b := make([]byte, boltPageHeader+boltMetaSize)
	if _, err := f.in.ReadAt(b, int64(id*pageSize)); err != nil {
		return m, fmt.Errorf("%w: meta page %d cannot be read", errDamagedFile, id)
	}

	b = b[boltPageHeader:]
	sum := fnv.New64a()
	sum.Write(b[:56])

	order := binary.NativeEndian
	switch {
	case order.Uint32(b) != boltMagic:
		return m, fmt.Errorf("%w: meta page %d has an invalid magic number", errDamagedFile, id)
	case order.Uint32(b[4:]) != boltVersion:
		return m, fmt.Errorf("%w: meta page %d has unsupported version %d", errDamagedFile, id, order.Uint32(b[4:]))
	case order.Uint64(b[56:]) != sum.Sum64():
		return m, fmt.Errorf("%w: meta page %d does not match its checksum", errDamagedFile, id)
	}

	m = boltMeta{
		pageSize: uint64(order.Uint32(b[8:])),
		root:     order.Uint64(b[16:]),
		high:     order.Uint64(b[40:]),
		tx:       order.Uint64(b[48:]),
	}

	outOfRange := m.pageSize < boltMinPageSize || m.pageSize > boltMaxPageSize
	differsFromFirst := pageSize != 0 && m.pageSize != pageSize
	if outOfRange || differsFromFirst {
		return m, fmt.Errorf("%w: meta page %d has invalid page size %d", errDamagedFile, id, m.pageSize)
	}

	return m, nil
}

// page validates and visits the subtree whose root is the page with the given ID. Every key in the subtree must satisfy
// low <= key < below. A nil bound means no limit.
func (f *boltFile) page(id uint64, bucket string, depth int, low, below []byte) error {
	outOfRange := id < boltFirstTreePage || id >= f.meta.high
	if outOfRange || f.seen[id] || depth > boltMaxDepth {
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
	flags := order.Uint16(b[8:])
	count := uint64(order.Uint16(b[10:]))

	knownType := flags == boltBranch || flags == boltLeaf
	headersEnd := boltPageHeader + count*boltElement
	if !knownType || headersEnd > uint64(len(b)) {
		return fmt.Errorf("%w: invalid page with flags %#x and %d elements", errDamagedFile, flags, count)
	}
	if flags == boltBranch && count == 0 {
		return fmt.Errorf("%w: empty branch page", errDamagedFile)
	}

	// bolt writes the first key directly after the last element header, and the remaining keys and values without
	// gaps. Checking this layout detects a page that has lost elements, such as the newest log entries.
	if count == 0 {
		rest := b[boltPageHeader:]
		n := min(len(rest), boltElement)
		if !bytes.Equal(rest[:n], make([]byte, n)) {
			return fmt.Errorf("%w: a page has data but an element count of 0", errDamagedFile)
		}
	}

	var keys [][]byte
	next := headersEnd
	for i := range count {
		at := boltPageHeader + i*boltElement
		element := b[at:]

		var pos, keySize, valueSize uint32
		if flags == boltBranch {
			pos = order.Uint32(element)
			keySize = order.Uint32(element[4:])
		} else {
			pos = order.Uint32(element[4:])
			keySize = order.Uint32(element[8:])
			valueSize = order.Uint32(element[12:])
		}

		if at+uint64(pos) != next {
			return fmt.Errorf("%w: a page element has an invalid offset", errDamagedFile)
		}
		next += uint64(keySize) + uint64(valueSize)

		key, err := part(b, at+uint64(pos), uint64(keySize))
		if err != nil {
			return err
		}

		ascending := len(keys) == 0 || bytes.Compare(key, keys[len(keys)-1]) > 0
		if !ascending || !keyInRange(key, low, below) {
			return fmt.Errorf("%w: keys are out of order", errDamagedFile)
		}
		keys = append(keys, key)
	}

	for i, key := range keys {
		element := b[boltPageHeader+i*boltElement:]
		if flags == boltBranch {
			end := below
			if i+1 < len(keys) {
				end = keys[i+1]
			}
			child := order.Uint64(element[8:])
			if err := f.page(child, bucket, depth+1, key, end); err != nil {
				return err
			}
			continue
		}

		keyAt := uint64(boltPageHeader+i*boltElement) + uint64(order.Uint32(element[4:]))
		valueSize := uint64(order.Uint32(element[12:]))
		value, err := part(b, keyAt+uint64(len(key)), valueSize)
		if err != nil {
			return err
		}
		if err := f.leaf(order.Uint32(element), bucket, depth, key, value); err != nil {
			return err
		}
	}

	return nil
}

// keyInRange reports whether low <= key < below. A nil bound means no limit.
func keyInRange(key, low, below []byte) bool {
	if low != nil && bytes.Compare(key, low) < 0 {
		return false
	}
	return below == nil || bytes.Compare(key, below) < 0
}

// leaf visits an element of a leaf page. If the element holds a bucket, leaf validates and visits the bucket's contents
// instead. Buckets must not be nested.
func (f *boltFile) leaf(flags uint32, bucket string, depth int, key, value []byte) error {
	if flags == 0 {
		return f.visit(bucket, key, value)
	}

	isTopLevelBucket := flags == boltBucket && bucket == ""
	if !isTopLevelBucket || len(value) < boltBucketSize {
		return fmt.Errorf("%w: a page element has invalid flags %#x", errDamagedFile, flags)
	}

	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return f.page(root, string(key), depth+1, nil, nil)
	}

	inlinePage := value[boltBucketSize:]
	if len(inlinePage) < boltPageHeader {
		return fmt.Errorf("%w: truncated bucket", errDamagedFile)
	}

	return f.elements(inlinePage, string(key), depth+1, nil, nil)
}

// part returns b[at:at+n], or an error if that is out of bounds.
func part(b []byte, at, n uint64) ([]byte, error) {
	if at > uint64(len(b)) || n > uint64(len(b))-at {
		return nil, fmt.Errorf("%w: an element extends past the end of its page", errDamagedFile)
	}
	return b[at : at+n], nil
}
