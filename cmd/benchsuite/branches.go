package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// branchRows is the number of rows in the template database. They represent a test's fixtures.
const branchRows = 10_000

// branches measures the cost of creating a test database from a template that holds fixtures.
func (s *suite) branches() error {
	names := []string{seqdDisk, postgres}
	servers, err := s.start(names)
	if err != nil {
		return err
	}
	for _, v := range servers {
		if err := makeGolden(v); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
	}
	m, err := s.inTurn("Branch", names, s.branch)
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

// branch creates databases repeatedly for one measurement. The time to drop them is not included.
func (s *suite) branch(v *server) (map[string]float64, error) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, v.dsn())
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	var times []float64
	for end := time.Now().Add(s.span); time.Now().Before(end); {
		began := time.Now()
		if _, err := conn.Exec(ctx, "CREATE DATABASE branch TEMPLATE golden"); err != nil {
			return nil, err
		}
		times = append(times, float64(time.Since(began).Microseconds()))
		if _, err := conn.Exec(ctx, "DROP DATABASE branch"); err != nil {
			return nil, err
		}
	}
	return map[string]float64{p50Unit: median(times)}, nil
}
