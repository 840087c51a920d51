package engine

import (
	"fmt"
	"hash/crc32"
)

// Extension is a row of pg_extension. It is stored as a security label on the extension's OID rather than as a
// record type of its own. This lets nodes that run older seqd releases store and replicate it.
type Extension struct {
	OID     OID // see ExtensionOID
	Name    string
	Version string
	Schema  OID
	Owner   OID
	stored  uint64 // Version of the label that the extension was read from
}

// Extensions and their functions get their OIDs from a separate range. An extension is stored as a security label,
// and storing a label does not advance the OID counter (Catalog.NextOID). If an extension used an OID from that
// counter, another object could later receive the same OID.
const (
	firstExtensionOID OID = 0xe0000000
	extensionOIDs         = FirstTemporaryOID - firstExtensionOID
)

// extensionLabel is the provider name of the security labels that store extensions.
const extensionLabel = "extension"

// ExtensionOID returns the OID of the extension or extension function with the given name. The OID is a hash of the
// name. The hash function must never change, because these OIDs are persisted.
func ExtensionOID(name string) OID {
	return firstExtensionOID + OID(crc32.ChecksumIEEE([]byte(name)))%extensionOIDs
}

// extensionKey returns the key under which an extension is stored.
func extensionKey(oid OID) Key {
	return (&SecurityLabel{Class: ClassExtension, OID: oid, Provider: extensionLabel}).Key()
}

// Object returns the security label that stores the extension.
func (x *Extension) Object() *SecurityLabel {
	return &SecurityLabel{
		Class:    ClassExtension,
		OID:      x.OID,
		Provider: extensionLabel,
		Version:  x.stored,
		Label:    fmt.Sprintf("%s %s %d %d", x.Name, x.Version, x.Schema, x.Owner),
	}
}

// Extension returns the extension stored in the label, or nil if the label does not store one.
func (l *SecurityLabel) Extension() *Extension {
	if l.Class != ClassExtension || l.Provider != extensionLabel {
		return nil
	}

	x := &Extension{OID: l.OID, stored: l.Version}
	if _, err := fmt.Sscanf(l.Label, "%s %s %d %d", &x.Name, &x.Version, &x.Schema, &x.Owner); err != nil {
		return nil
	}

	return x
}

// Extension returns the extension with the given name.
func (d *Database) Extension(name string) (*Extension, bool) {
	return d.ExtensionByOID(ExtensionOID(name))
}

// Extensions yields all extensions in OID order.
func (d *Database) Extensions(yield func(*Extension) bool) {
	d.internalLabels(func(l *SecurityLabel) bool {
		x := l.Extension()
		return x == nil || yield(x)
	})
}

// internalLabels yields the security labels that store extensions and worker IDs, in OID order. It finds them by
// scanning the OID range that is set aside for them.
func (d *Database) internalLabels(yield func(*SecurityLabel) bool) {
	if d.notes.root == nil {
		return
	}

	for next := firstExtensionOID; ; {
		batch := nodeBatch(d.notes.root, next)
		if len(batch) == 0 {
			return
		}

		for _, list := range batch {
			next = list[0].Key().OID + 1
			for _, o := range list {
				if l, ok := o.(*SecurityLabel); ok && !yield(l) {
					return
				}
			}
		}
	}
}

// ExtensionByOID returns the extension with the given OID.
func (d *Database) ExtensionByOID(oid OID) (*Extension, bool) {
	if l, ok := d.notes.find(extensionKey(oid)).(*SecurityLabel); ok {
		x := l.Extension()
		return x, x != nil
	}
	return nil, false
}

// OIDs of the types that extensions provide. Package server/sql/pgtypes has the same numbers, and explains why
// citext has two.
const (
	hstoreType        OID = 0x2ffffff0
	citextType        OID = 0x2ffffff1
	citextUnicodeType OID = 0x2ffffff2
)

// IsExtensionType reports whether oid is a type that an extension provides, or an array of such a type.
func IsExtensionType(oid OID) bool {
	return oid&^ArrayTypes >= hstoreType && oid&^ArrayTypes <= citextUnicodeType
}

// ExtensionType returns the type that the named extension provides in this database, or InvalidOID if it provides
// none. The type has the same name and schema as the extension.
func (d *DatabaseInfo) ExtensionType(name string) OID {
	switch {
	case name == "hstore":
		return hstoreType
	case name != "citext":
		return InvalidOID
	case d.UnicodeCase():
		return citextUnicodeType
	}

	return citextType
}
