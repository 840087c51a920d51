package namespace

import "seqd/engine"

// CatalogSource provides the catalog in which names are looked up. On a follower, that catalog can
// lag behind the leader's.
type CatalogSource interface {
	// Catalog returns the catalog as the current transaction sees it.
	Catalog() *engine.Catalog
	// LookAgain is called when a lookup in the catalog seen failed with the error missing. It catches
	// up with the leader, at most once per statement, and reports whether the catalog has changed. If
	// it has not, err is the error to report.
	LookAgain(seen *engine.Catalog, missing error) (again bool, err error)
}

// WithRetry calls find. If find fails because a name is unknown and the leader has a newer catalog,
// WithRetry calls it a second time: the object may just have been created through another node.
func WithRetry[T any](s CatalogSource, find func() (T, error)) (T, error) {
	seen := s.Catalog()
	v, err := find()
	if err == nil {
		return v, nil
	}
	if again, err := s.LookAgain(seen, err); !again {
		return v, err
	}
	return find()
}
