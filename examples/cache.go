//go:build ignore

// This file caches blocks of IDs from seqd. It uses seqdConfig from pool.go. See docs/applications.md.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Sequence holds cached values of a seqd sequence.
type Sequence chan int64

// NewSequence fills a cache in the background until ctx is done.
func NewSequence(ctx context.Context, name string) Sequence {
	s := make(Sequence, 500)
	go func() {
		for ctx.Err() == nil {
			if err := s.fill(ctx, name); err != nil {
				log.Printf("could not get IDs from seqd: %v", err)
				time.Sleep(100 * time.Millisecond)
			}
		}
	}()
	return s
}

// fill connects, and keeps the cache full until an error occurs.
func (s Sequence) fill(ctx context.Context, name string) error {
	conn, err := pgx.ConnectConfig(ctx, seqdConfig().ConnConfig)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for {
		var first, last int64
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := conn.QueryRow(attempt, "SELECT first, last FROM seqd.nextval_range($1, 1000)", name).Scan(&first, &last)
		cancel()
		if err != nil {
			return err
		}
		for i := range last - first + 1 {
			select {
			case s <- first + i:
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// Next returns the next cached value.
func (s Sequence) Next(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	select {
	case id := <-s:
		return id, nil
	case <-ctx.Done():
		return 0, fmt.Errorf("could not get an ID from seqd: %w", ctx.Err())
	}
}

func addOrder(ctx context.Context, shop *pgxpool.Pool, orders Sequence, item string) error {
	id, err := orders.Next(ctx)
	if err != nil {
		return err
	}
	_, err = shop.Exec(ctx, "INSERT INTO orders (id, item) VALUES ($1, $2)", id, item)
	return err
}
