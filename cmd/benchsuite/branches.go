package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/benchsuite/load"
)

// branchRows is the number of rows in the template database. They represent a test's fixtures.
const branchRows = 10_000

// branches measures the cost of creating a test database from a template that holds fixtures.
func (s *suite) branches() error {
	servers, err := s.start([]string{seqdDisk, postgres})
	if err != nil {
		return err
	}

	for _, v := range servers {
		if err := makeGolden(v); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
	}

	m, err := s.alternateEvery(longSlice, "Branch", servers, func(v *server) (client, error) {
		conn, err := pgx.Connect(context.Background(), v.dsn())
		return brancher{conn}, err
	})
	if err != nil {
		return err
	}

	s.compare(m, "µs to copy a template database with 10,000 rows", p50Unit)
	return nil
}

func makeGolden(v *server) error {
	if err := execute(v.dsn(), "CREATE DATABASE golden"); err != nil {
		return err
	}

	c, err := pgx.ParseConfig(v.dsn())
	if err != nil {
		return err
	}

	c.Database = "golden"
	conn, err := pgx.ConnectConfig(context.Background(), c)
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())

	_, err = conn.Exec(context.Background(), fmt.Sprintf(`CREATE TABLE fixtures (id serial PRIMARY KEY, name text NOT NULL UNIQUE, made timestamptz DEFAULT now());
		INSERT INTO fixtures (name) SELECT 'name ' || i FROM generate_series(1, %d) i`, branchRows))
	return err
}

// brancher is a client that creates databases repeatedly. The time to drop them is not included.
type brancher struct{ conn *pgx.Conn }

func (b brancher) Close() { _ = b.conn.Close(context.Background()) }

func (b brancher) Run(d time.Duration, t *load.Tally) error {
	ctx := context.Background()
	for end := time.Now().Add(d); time.Now().Before(end); {
		began := time.Now()
		if _, err := b.conn.Exec(ctx, "CREATE DATABASE branch TEMPLATE golden"); err != nil {
			return err
		}

		took := time.Since(began)
		t.Add(&load.Tally{Values: 1, Elapsed: took, Latencies: []time.Duration{took}})
		if _, err := b.conn.Exec(ctx, "DROP DATABASE branch"); err != nil {
			return err
		}
	}

	return nil
}
