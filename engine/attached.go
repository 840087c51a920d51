package engine

import "slices"

// parent identifies an object that has other objects attached to it, such as comments and memberships. Attached
// objects are dropped silently together with their parent, as in PostgreSQL.
type parent struct {
	class Class
	oid   OID
}

// parentsOf returns the parents of the object with key k. For example, the parent of a comment is the object that
// it describes. An object has at most two parents.
func parentsOf(k Key) [2]parent {
	switch k.Class {
	case ClassComment, ClassSharedComment, ClassSecurityLabel, ClassSharedSecurityLabel:
		return [2]parent{{Class(k.Second), k.OID}}
	case ClassMembership:
		return [2]parent{{ClassRole, k.OID}, {ClassRole, k.Second}}
	case ClassSetting:
		return [2]parent{{ClassRole, k.Second}, {ClassDatabase, k.OID}}
	case ClassDefaultACL:
		return [2]parent{{ClassSchema, k.Second}}
	}

	return [2]parent{}
}

// attachedTo reports whether the first object is attached to the second, as a comment is attached to its table.
// Dropping the second object then also drops the first.
func attachedTo(k, gone Key) bool {
	w := parentsOf(k)
	return slices.Contains(w[:], parent{gone.Class, gone.OID})
}

// discardAttached is called when the object with key k is dropped. It discards the transaction's pending writes to
// attached objects, such as comments on the dropped object. Committed attached objects need no handling here,
// because applying the drop removes them.
func (t *Tx) discardAttached(k Key) {
	for _, i := range t.attached[parent{k.Class, k.OID}] {
		if i < len(t.writes) && t.writes[i] != nil && attachedTo(t.writes[i].key(), k) {
			t.remove(i)
		}
	}
}
