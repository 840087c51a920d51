package engine

import "slices"

// parent identifies an object that has other objects attached to it, such as comments and memberships. Attached
// objects are dropped silently together with their parent, as in PostgreSQL.
type whole struct {
	class Class
	oid   OID
}

// parentsOf returns the objects that the object with key k is attached to. There are at most two.
func wholes(k Key) [2]whole {
	switch k.Class {
	case ClassComment, ClassSharedComment, ClassSecurityLabel, ClassSharedSecurityLabel:
		return [2]whole{{Class(k.Second), k.OID}}
	case ClassMembership:
		return [2]whole{{ClassRole, k.OID}, {ClassRole, k.Second}}
	case ClassSetting:
		return [2]whole{{ClassRole, k.Second}, {ClassDatabase, k.OID}}
	case ClassDefaultACL:
		return [2]whole{{ClassSchema, k.Second}}
	}
	return [2]whole{}
}

// attachedTo reports whether the object with key k is attached to the object with key gone.
func goesWith(k, gone Key) bool {
	w := wholes(k)
	return slices.Contains(w[:], whole{gone.Class, gone.OID})
}

// discardAttached discards the transaction's pending writes of objects attached to k, which is being dropped.
// Attached objects that are already committed need no write, because applying the drop removes them.
func (t *Tx) forget(k Key) {
	for _, i := range t.attached[whole{k.Class, k.OID}] {
		if i < len(t.writes) && t.writes[i] != nil && goesWith(t.writes[i].key(), k) {
			t.remove(i)
		}
	}
}
