package main

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"seqd/cmd/benchsuite/load"
)

const (
	tenants = 10_000
	// tenantsPerCommit keeps a transaction within PostgreSQL's default lock table.
	tenantsPerCommit = 500
)

func randomTenant(b []byte, _ load.Call) []byte { return appendKey(b, rand.Int64N(tenants)) }

// tenants measures a sequence for each tenant. Redis increments a key for each, and syncs every call. Afterward, it
// checks that the counters have advanced by exactly the number of calls.
func (s *suite) tenants() error {
	names := []string{seqdDisk, before, postgres, redisDurable}
	s.restart(names)
	defer s.restart(names)

	servers, err := s.start(names)
	if err != nil {
		return err
	}
	for _, v := range servers {
		if err := createTenants(v); err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
	}

	calls := workload(func(v *server) load.Workload {
		if v.name == redisDurable {
			return load.Redis{Addr: v.addr, Command: []string{"INCR"}, Argument: randomTenant}
		}
		return script(load.Simple, load.Statement{SQL: "SELECT nextval('t$1')", Argument: randomTenant})(v)
	})

	m, err := s.alternate("Tenants32", servers, calls.from(kindClients))
	if err != nil {
		return err
	}
	for _, v := range servers {
		if err := checkCounters(v, "pg_sequences WHERE sequencename <> 's'", tenants+v.received); err != nil {
			return err
		}
	}

	const name = "a sequence for each of 10,000 tenants: "
	s.rows = append(s.rows, compared(m, name+"values/s", rateUnit, seqdDisk, redisDurable),
		compared(m, name+"CPU µs per value", cpuUnit, seqdDisk, redisDurable))
	return nil
}

// createTenants creates the counter of each tenant, and allocates its first value.
func createTenants(v *server) error {
	if v.name == redisDurable {
		return loadRedisKeys(v, tenants)
	}

	for first := firstKey; first < firstKey+tenants; first += tenantsPerCommit {
		var b strings.Builder
		for n := first; n < first+tenantsPerCommit; n++ {
			fmt.Fprintf(&b, "CREATE SEQUENCE t%d; SELECT nextval('t%[1]d');", n)
		}
		if err := execute(v.dsn(), b.String()); err != nil {
			return err
		}
	}

	return nil
}
