// Package reserve defines the reserve for small consumers, which every limit on stored data has: --table-memory,
// --catalog-memory and --key-memory. The reserve ensures that a role that fills a limit does not block other roles. It
// is in addition to the limit, so a single role can still store as much as the limit says.
//
// Whether a consumer is small depends only on the stored data, so it is the same on all nodes and after a restart.
package reserve

// Limit is a limit on stored data, in bytes.
type Limit int64

// Size returns the number of bytes by which small consumers may exceed the limit.
func (l Limit) Size() int64 { return int64(l) / 8 }

// Share returns the size in bytes up to which a role or an object is a small consumer.
func (l Limit) Share() int64 { return int64(l) / 64 }

// ForLargeOwner returns the part of the reserve that a small object may use if its owner is large. Such objects must
// work, because applications often write to objects that one role owns. But that role must not be able to use up the
// reserve with many small objects.
func (l Limit) ForLargeOwner() int64 { return l.Size() / 2 }
