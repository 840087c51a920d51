package engine

import (
	"cmp"

	"github.com/tidwall/btree"
)

// table is an ordered copy-on-write map, not a SQL table. The method fork copies it in constant time, because the
// copy shares its tree nodes with the original until one of the two is modified.
type table[K cmp.Ordered, V any] struct{ m btree.Map[K, V] }

// fork returns a writable copy. It only reads the receiver, so any number of goroutines can call it concurrently.
//
// Invariant: the receiver is not modified while the copy is in use. A write to the receiver would change shared
// tree nodes in place and corrupt the copy. To change a map that readers can see, modify a copy instead.
func (t *table[K, V]) fork() table[K, V] {
	local := t.m
	return table[K, V]{*local.Copy()}
}

func (t *table[K, V]) get(k K) (V, bool) { return t.m.Get(k) }
func (t *table[K, V]) put(k K, v V)      { t.m.Set(k, v) }

func (t *table[K, V]) delete(k K) { t.m.Delete(k) }

// all yields the entries in key order. Apply and snapshots must iterate only in this order, so that they are
// deterministic.
func (t *table[K, V]) all(yield func(K, V) bool) { t.m.Scan(yield) }

// from yields the entries with keys greater than or equal to k, in key order.
func (t *table[K, V]) from(k K, yield func(K, V) bool) { t.m.Ascend(k, yield) }
