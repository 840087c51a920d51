package engine

import (
	"cmp"

	"github.com/tidwall/btree"
)

// table is an ordered copy-on-write map, not a SQL table. tableFork copies it in constant time, because the copy
// shares its tree nodes with the original until one of the two is modified. The zero value is an empty map.
//
// Do not give table methods, and do not name btree.Map in its fields. Either would make every package that imports
// engine compile the B-tree again (see "Build time" in doc.go).
type table[K cmp.Ordered, V any] struct {
	tree  any  // a *btree.Map[K, V], or nil if the map is empty
	owned bool // false while tree is shared with the table that this one was forked from
}

// tableFork returns a writable copy. It only reads t, so any number of goroutines can call it concurrently.
//
// Invariant: the original is not modified while the copy is in use. A write to the original would change shared
// tree nodes in place and corrupt the copy. To change a map that readers can see, modify a copy instead.
func tableFork[K cmp.Ordered, V any](t table[K, V]) table[K, V] { return table[K, V]{tree: t.tree} }

// ownTree returns the B-tree of t for writing. The first write after tableFork makes the tree copy-on-write.
func ownTree[K cmp.Ordered, V any](t *table[K, V]) *btree.Map[K, V] {
	if !t.owned {
		var local btree.Map[K, V] // Copy writes to its receiver, so it must not be called on the shared tree.
		if t.tree != nil {
			local = *t.tree.(*btree.Map[K, V])
		}
		t.tree = local.Copy()
		t.owned = true
	}

	return t.tree.(*btree.Map[K, V])
}

func tableGet[K cmp.Ordered, V any](t table[K, V], k K) (v V, ok bool) {
	if t.tree == nil {
		return v, false
	}
	return t.tree.(*btree.Map[K, V]).Get(k)
}

func tablePut[K cmp.Ordered, V any](t *table[K, V], k K, v V) { ownTree(t).Set(k, v) }

func tableDelete[K cmp.Ordered, V any](t *table[K, V], k K) {
	if t.tree == nil {
		return
	}

	tree := ownTree(t)
	tree.Delete(k)
	if tree.Len() == 0 {
		*t = table[K, V]{}
	}
}

// tableAll yields the entries in key order. Apply and snapshots must iterate only in this order, so that they are
// deterministic.
func tableAll[K cmp.Ordered, V any](t table[K, V], yield func(K, V) bool) {
	if t.tree != nil {
		t.tree.(*btree.Map[K, V]).Scan(yield)
	}
}

// tableFrom yields the entries with keys greater than or equal to k, in key order.
func tableFrom[K cmp.Ordered, V any](t table[K, V], k K, yield func(K, V) bool) {
	if t.tree != nil {
		t.tree.(*btree.Map[K, V]).Ascend(k, yield)
	}
}

// tableFloor returns the entry with the greatest key that is less than or equal to k, or zero values if there is none.
func tableFloor[K cmp.Ordered, V any](t table[K, V], k K) (key K, value V) {
	if t.tree != nil {
		t.tree.(*btree.Map[K, V]).Descend(k, func(k K, v V) bool {
			key = k
			value = v
			return false
		})
	}

	return key, value
}
