package engine

import (
	"cmp"
	"slices"
)

// Comment is a row of pg_description, or of pg_shdescription for a shared object. It is dropped together with the
// object that it describes.
type Comment struct {
	Class   Class // kind of the commented object; can be the OID of any PostgreSQL system catalog
	OID     OID   // OID of the described object
	Column  int32 // column number, or 0 for the whole object; negative for a marker (see marker.go)
	Text    string
	Version uint64
}

// SecurityLabel is a row of pg_seclabel or pg_shseclabel.
type SecurityLabel struct {
	Class    Class
	OID      OID
	Column   int32
	Provider string
	Label    string
	Version  uint64
}

// CommentKey returns the key of the comment on an object or on one of its columns.
func CommentKey(class Class, oid OID, column int32) Key {
	k := Key{Class: ClassComment, OID: oid, Second: OID(class), Sub: column}
	if class.Shared() {
		k.Class = ClassSharedComment
	}
	return k
}

// Key implements Object.
func (c *Comment) Key() Key { return CommentKey(c.Class, c.OID, c.Column) }

// Key implements Object.
func (l *SecurityLabel) Key() Key {
	k := Key{Class: ClassSecurityLabel, OID: l.OID, Second: OID(l.Class), Sub: l.Column, Provider: l.Provider}
	if l.Class.Shared() {
		k.Class = ClassSharedSecurityLabel
	}
	return k
}

func (c *Comment) version() uint64       { return c.Version }
func (l *SecurityLabel) version() uint64 { return l.Version }
func (c *Comment) size() int             { return len(c.Text) }
func (l *SecurityLabel) size() int       { return len(l.Provider) + len(l.Label) }

func (c *Comment) at(version uint64) Object {
	next := *c
	next.Version = version
	return &next
}

func (l *SecurityLabel) at(version uint64) Object {
	next := *l
	next.Version = version
	return &next
}

// notes maps an object's OID to the list of its comments and security labels, which this package calls notes. Each
// list is sorted by compareNotes.
//
// Invariant: copies of the map share the lists, so a list is always replaced and never modified in place.
type notes struct {
	dense[[]Object]
	leaseBytes int64 // sum of leaseFootprint over all notes
}

func (n *notes) fork() notes { return notes{denseFork(n.dense), n.leaseBytes} }

// compareNotes compares the key of a comment or security label with k, for sorting. The entries for one OID are
// ordered by class, column and provider. Comments have no provider, so they sort before security labels.
func compareNotes(o Object, k Key) int {
	x := o.Key()
	return cmp.Or(cmp.Compare(x.Second, k.Second), cmp.Compare(uint32(x.Sub), uint32(k.Sub)),
		cmp.Compare(x.Provider, k.Provider))
}

// find returns the comment or security label with key k, or nil if there is none.
func (n *notes) find(k Key) Object {
	list, _ := denseGet(n.dense, k.OID)
	if i, found := slices.BinarySearchFunc(list, k, compareNotes); found {
		return list[i]
	}
	return nil
}

func (n *notes) add(o Object) {
	k := o.Key()
	list, _ := denseGet(n.dense, k.OID)
	i, found := slices.BinarySearchFunc(list, k, compareNotes)

	list = slices.Clone(list)
	n.leaseBytes += leaseFootprint(o)
	if found {
		n.leaseBytes -= leaseFootprint(list[i])
		list[i] = o
	} else {
		list = slices.Insert(list, i, o)
	}

	densePut(&n.dense, k.OID, list)
}

func (n *notes) remove(k Key) {
	n.filter(k.OID, func(o Object) bool { return compareNotes(o, k) != 0 })
}

// filter calls keep() for each comment and security label on the given OID. It removes an entry if the result is
// false.
func (n *notes) filter(oid OID, keep func(Object) bool) {
	var kept []Object
	list, _ := denseGet(n.dense, oid)
	for _, o := range list {
		if keep(o) {
			kept = append(kept, o)
		} else {
			n.leaseBytes -= leaseFootprint(o)
		}
	}

	switch {
	case len(kept) == len(list):
	case len(kept) == 0:
		denseDelete(&n.dense, oid)
	default:
		densePut(&n.dense, oid, kept)
	}
}

// removeAbout removes all comments and security labels on an object. If column > 0, it removes only the ones on
// that column.
func (n *notes) removeAbout(class Class, oid OID, column int32) {
	n.filter(oid, func(o Object) bool { return !isAbout(o, class, column) })
}

func isAbout(o Object, class Class, column int32) bool {
	k := o.Key()
	return k.Second == OID(class) && (column <= 0 || k.Sub == column)
}

func (n *notes) comment(class Class, oid OID, column int32) (string, bool) {
	c, ok := n.find(CommentKey(class, oid, column)).(*Comment)
	if !ok {
		return "", false
	}
	return c.Text, true
}

// each yields all comments and security labels, ordered by class, OID, column and provider. The map itself is
// ordered by OID only, so the method scans it once per class. This is cheap, because there are few classes.
func (n *notes) each(yield func(Object) bool) {
	more := true
	for _, class := range n.classes() {
		denseAll(n.dense, func(_ OID, list []Object) bool {
			for _, o := range list {
				more = more && (o.Key().Second != class || yield(o))
				if !more {
					return false
				}
			}
			return true
		})
	}
}

// classes returns the sorted classes of all objects that have a comment or security label.
func (n *notes) classes() (list []OID) {
	denseAll(n.dense, func(_ OID, notes []Object) bool {
		for _, o := range notes {
			class := o.Key().Second
			if i, found := slices.BinarySearch(list, class); !found {
				list = slices.Insert(list, i, class)
			}
		}
		return true
	})

	return list
}

// comments yields the user-defined comments, and omits markers.
func (n *notes) comments(yield func(*Comment) bool) {
	n.each(func(o Object) bool {
		c, ok := o.(*Comment)
		return !ok || c.Column < 0 || yield(c)
	})
}

func (n *notes) labels(yield func(*SecurityLabel) bool) {
	n.each(func(o Object) bool {
		l, ok := o.(*SecurityLabel)
		return !ok || yield(l)
	})
}

// SecurityLabelsOn returns the security labels on the objects with the given OID, ordered by class, column and
// provider.
func (d *Database) SecurityLabelsOn(oid OID) (labels []*SecurityLabel) {
	list, _ := denseGet(d.notes.dense, oid)
	for _, o := range list {
		if l, ok := o.(*SecurityLabel); ok {
			labels = append(labels, l)
		}
	}

	return labels
}

// CommentsAbout yields the user-defined comments on an object and its columns.
func (d *Database) CommentsAbout(class Class, oid OID, yield func(*Comment) bool) {
	list, _ := denseGet(d.notes.dense, oid)
	for _, o := range list {
		if c, ok := o.(*Comment); ok && c.Column >= 0 && isAbout(o, class, 0) && !yield(c) {
			return
		}
	}
}
