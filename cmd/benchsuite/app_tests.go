package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"seqd/cmd/benchsuite/load"
	"seqd/cmd/benchsuite/testapp"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ramdisk"
	"seqd/cmd/e2e/harness/seqdserver"
)

// appTest is a step of an application's test suite, which one client repeats.
type appTest struct {
	bench, row string
	options    testapp.Options
	step       func(*testapp.App, context.Context) error
}

var appTests = []appTest{
	{"TestsMigrate", "migrate 60 tables", testapp.Options{}, (*testapp.App).Migrate},
	{"TestsRollback", "a test that rolls back", testapp.Options{}, (*testapp.App).RollBack},
	{"TestsRollbackChecks", "a test that rolls back, with CHECK constraints",
		testapp.Options{Checks: true}, (*testapp.App).RollBack},
	{"TestsRollbackUnnamed", "a test that rolls back, with unnamed statements",
		testapp.Options{Protocol: testapp.Unnamed}, (*testapp.App).RollBack},
	{"TestsRollbackNamed", "a test that rolls back, with named statements",
		testapp.Options{Protocol: testapp.Named}, (*testapp.App).RollBack},
	{"TestsTruncate", "a test that truncates", testapp.Options{}, (*testapp.App).Truncate},
	{"TestsNewDatabase", "a test in a new database", testapp.Options{}, (*testapp.App).InNewDatabase},
	{"TestsIntrospect", "introspect 10 tables", testapp.Options{}, (*testapp.App).Introspect},
}

// appTests measures what the tests of an application do, on servers that write nothing to a disk.
func (s *suite) appTests() error {
	if _, err := os.Stat(ramdisk.Dir); err != nil {
		s.omit("There is no " + ramdisk.Dir + " for PostgreSQL's data, so the application's tests are omitted.")
		return nil
	}

	pg, err := pgserver.Start(pgserver.Options{
		TempDir:  ramdisk.Dir,
		Settings: map[string]string{"synchronous_commit": "off", "jit": "off"},
	})
	if err != nil {
		return err
	}

	servers := []*server{postgresServer(pg)}
	defer func() { stopEach(servers) }()

	for _, name := range withEarlier(seqdDisk) {
		v, err := startSeqd(seqdserver.Options{Binary: binaryOf(name)})
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		v.name = name
		servers = append(servers, v)
	}

	for _, t := range appTests {
		m, err := s.alternate(t.bench, servers, t.open)
		if err != nil {
			return err
		}
		s.compare(m, "µs: "+t.row, p50Unit)
		s.compare(m, "… CPU µs", cpuUnit)
	}

	return nil
}

// appClient runs an appTest.
type appClient struct {
	appTest
	app    *testapp.App
	vacuum bool // Dead rows would otherwise make each slice slower than the one before.
}

func (t appTest) open(v *server) (client, error) {
	app, err := testapp.Open(context.Background(), v.dsn(), t.options)
	return &appClient{t, app, v.name == postgres}, err
}

func (c *appClient) Close() { c.app.Close(context.Background()) }

func (c *appClient) Run(d time.Duration, t *load.Tally) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		began := time.Now()
		if err := c.step(c.app, context.Background()); err != nil {
			return err
		}
		took := time.Since(began)
		t.Add(&load.Tally{Values: 1, Elapsed: took, Latencies: []time.Duration{took}})
	}

	if c.vacuum {
		return c.app.Vacuum(context.Background())
	}

	return nil
}
