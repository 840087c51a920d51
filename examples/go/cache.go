// This file caches blocks of IDs from seqd. It needs pool.go. See docs/applications.md.
package main

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"
)

// blockSQL returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
const blockSQL = `SELECT first, last FROM seqd.nextval_range((
	SELECT seqrelid FROM pg_sequence WHERE seqrelid = $1::regclass AND seqincrement = 1
	AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)`

// Sequence holds cached values of a seqd sequence.
type Sequence struct {
	Name string

	mu       sync.Mutex
	cache    []int64
	uncached bool    // The sequence has no blocks, so each ID needs a call.
	filling  *refill // Request in progress, or nil.
}

type refill struct {
	done chan struct{}
	err  error
}

// Next returns the next value. Only callers that find the cache empty see an error.
func (s *Sequence) Next(ctx context.Context) (int64, error) {
	for {
		s.mu.Lock()
		if len(s.cache) <= 500 && s.filling == nil && !s.uncached {
			s.filling = &refill{done: make(chan struct{})}
			go s.fill(s.filling)
		}

		if len(s.cache) > 0 {
			id := s.cache[0]
			s.cache = s.cache[1:]
			s.mu.Unlock()
			return id, nil
		}

		filling, uncached := s.filling, s.uncached
		s.mu.Unlock()

		if uncached {
			return nextval(ctx, s.Name)
		}

		select {
		case <-filling.done:
			if filling.err != nil {
				return 0, filling.err
			}
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func (s *Sequence) fill(r *refill) {
	defer close(r.done)

	var first, last *int64
	r.err = query(context.Background(), blockSQL, []any{s.Name}, &first, &last)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.filling = nil
	if r.err != nil {
		return
	}
	if first == nil {
		s.uncached = true
		return
	}

	for i := range *last - *first + 1 {
		s.cache = append(s.cache, *first+i)
	}
}

var orders = &Sequence{Name: "orders"}

func addOrder(ctx context.Context, shop *pgxpool.Pool, item string) error {
	id, err := orders.Next(ctx)
	if err != nil {
		return err
	}
	_, err = shop.Exec(ctx, "INSERT INTO orders (id, item) VALUES ($1, $2)", id, item)
	return err
}
