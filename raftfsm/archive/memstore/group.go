package memstore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"seqd/raftfsm/archive"
)

// Group is a store with several servers, like a URL with several hosts. Its members must have no Alias.
type Group []*Faulty

// Target implements archive.Store.
func (g Group) Target() string {
	var names []string
	for _, f := range g {
		names = append(names, f.Target())
	}
	return strings.Join(names, ",")
}

// Survey implements archive.Store. A member whose Delay exceeds the patience is silent.
func (g Group) Survey(ctx context.Context, patience time.Duration) (all archive.Survey, _ error) {
	for _, f := range g {
		limited, cancel := context.WithTimeout(ctx, patience)
		s, err := f.Survey(limited, patience)
		cancel()

		if err != nil {
			all.Silent = append(all.Silent, f.Target())
			all.Failure = errors.Join(all.Failure, err)
		}
		if errors.Is(err, ErrRejected) {
			all.Rejected = append(all.Rejected, f.Target())
		}

		all.Copies = append(all.Copies, s.Copies...)
	}

	if !slices.ContainsFunc(all.Copies, func(c archive.Copy) bool { return !c.Standby }) {
		return archive.Survey{}, ErrDown
	}

	return all, nil
}

func (g Group) at(p archive.Place) *Faulty {
	i := slices.IndexFunc(g, func(f *Faulty) bool { return f.Target() == p.Server })
	return g[i]
}

// Append implements archive.Store.
func (g Group) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	return g.at(at).Append(ctx, at, previous, row)
}

// Read implements archive.Store.
func (g Group) Read(ctx context.Context, at archive.Place, first, last uint64, each func(archive.Row) error) error {
	return g.at(at).Read(ctx, at, first, last, each)
}

// Count implements archive.Store.
func (g Group) Count(ctx context.Context, at archive.Place, first, last uint64) (uint64, error) {
	return g.at(at).Count(ctx, at, first, last)
}

// Prune implements archive.Store.
func (g Group) Prune(ctx context.Context, at archive.Place, first uint64, witness archive.Link) error {
	return g.at(at).Prune(ctx, at, first, witness)
}

// Disconnect implements archive.Store.
func (Group) Disconnect() {}
