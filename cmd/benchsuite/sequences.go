package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"seqd/cmd/benchsuite/load"
)

// createSequences creates the sequences prefix1 to prefixN in one transaction.
func createSequences(v *server, prefix string, n int) error {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "CREATE SEQUENCE %s%d;", prefix, i+1)
	}
	return execute(v.dsn(), b.String())
}

// randomSequence is a workload that calls nextval for one of the sequences prefix1 to prefixN, by name.
func randomSequence(prefix string, n int) workload {
	return script(load.Simple, load.Statement{
		SQL:      "SELECT nextval('" + prefix + "$1')",
		Argument: func(b []byte, _ load.Call) []byte { return strconv.AppendInt(b, 1+rand.Int64N(int64(n)), 10) },
	})
}

// sequences measures workloads that use many sequences.
func (s *suite) sequences() error {
	if err := s.randomSequences(); err != nil {
		return err
	}
	return s.coldSequences()
}

const manyName, oneName = "10,000 sequences", "one sequence"

// randomSequences compares calls for many sequences with calls for one. Each workload has its own server, so that
// background work for the many sequences does not count as CPU time of the single sequence.
func (s *suite) randomSequences() error {
	const clients, many, one = 32, manyName, oneName
	counts := map[string]int{many: 10_000, one: 1, earlier(many): 10_000, earlier(one): 1}
	open := func(v *server) (client, error) { return randomSequence("q", counts[v.name]).from(clients)(v) }
	var servers []*server
	for _, name := range withEarlier(many, one) {
		v, err := s.startNode(name)
		if err != nil {
			return err
		}
		defer v.stop()

		if err := createSequences(v, "q", counts[name]); err != nil {
			return err
		}
		if _, err := runFor(2*s.span, v, open); err != nil { // The warm-up makes the first reservations.
			return err
		}

		servers = append(servers, v)
	}

	m, err := s.alternateCounting("RandomSequences32", servers, servers[0], open)
	if err != nil {
		return err
	}

	for _, v := range servers {
		if err := checkCounters(v, "pg_sequences", v.received); err != nil {
			return err
		}
	}

	const name = many + ", 32 clients: "
	s.rows = append(s.rows, compared(m, name+"values/s", rateUnit, many, one), compared(m, name+"CPU µs per value", cpuUnit, many, one),
		row{name: name + "values per log entry", figure: m.of(many, perEntryUnit)})
	return nil
}

// coldSequences counts the log entries for one statement that calls nextval for sequences that were never used.
func (s *suite) coldSequences() error {
	const sequences = 200
	v, err := s.startNode(seqdDisk)
	if err != nil {
		return err
	}
	defer v.stop()

	statements := 0
	for _, form := range []struct {
		bench, row string
		sql        func(prefix string) string // Returns a statement that adds up the first values of the sequences.
	}{
		{"ColdByName", "200 calls", func(prefix string) string {
			calls := make([]string, sequences)
			for i := range calls {
				calls[i] = fmt.Sprintf("nextval('%s%d')", prefix, i+1)
			}
			return "SELECT " + strings.Join(calls, " + ")
		}},
		{"ColdByRow", "200 rows", func(prefix string) string {
			return fmt.Sprintf("SELECT sum(nextval('%s' || i)) FROM generate_series(1, %d) i", prefix, sequences)
		}},
	} {
		m, err := s.oncePerRound(form.bench, []*server{v}, func(v *server) (map[string]float64, error) {
			statements++
			prefix := fmt.Sprintf("cold%d_", statements)
			if err := createSequences(v, prefix, sequences); err != nil {
				return nil, err
			}

			entries, err := countEntries(v, func() error {
				sum, err := ask(v.dsn(), form.sql(prefix))
				if err == nil && sum != strconv.Itoa(sequences) {
					err = fmt.Errorf("the first values of %d sequences add up to %s", sequences, sum)
				}
				return err
			})

			return map[string]float64{entriesUnit: entries}, err
		})
		if err != nil {
			return err
		}

		s.rows = append(s.rows, row{name: "200 cold sequences, one statement with " + form.row + ": log entries",
			figure: m.of(seqdDisk, entriesUnit)})
	}

	return nil
}
