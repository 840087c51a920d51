package engine

import "slices"

// parent identifies an object that has other objects attached to it, such as comments and memberships. Attached
// objects are dropped silently together with their parent, as in PostgreSQL.
type parent struct {
	class Class
	oid   OID
}

// parentsOf returns the objects that the object with key k is attached to. There are at most two.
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

// attachedTo reports whether dropping the object with the second key also drops the object with key k, as dropping
// a table drops its comments.
func attachedTo(k, gone Key) bool {
	w := parentsOf(k)
	return slices.Contains(w[:], parent{gone.Class, gone.OID})
}

// discardAttached is called when the object with key k is dropped. It discards the transaction's pending writes of
// the objects attached to it, such as comments. Attached objects that are already committed need no write, because
// applying the drop removes them.
func (t *Tx) discardAttached(k Key) {
	for _, i := range t.attached[parent{k.Class, k.OID}] {
		if i < len(t.writes) && t.writes[i] != nil && attachedTo(t.writes[i].key(), k) {
			t.remove(i)
		}
	}
}
