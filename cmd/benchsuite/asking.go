package main

import (
	"fmt"

	"seqd/cmd/benchsuite/load"
)

// askedSequences is the number of sequences in the workload that selects a sequence by name.
const askedSequences = 100

// asking measures other ways to request one value, such as unprepared statements. The null server, which sends canned
// responses, shows the limit that the round trips alone impose.
func (s *suite) asking() error {
	const clients = 32
	names := []string{seqdDisk, before, postgres}
	servers, err := s.start(names)
	if err != nil {
		return err
	}

	for _, v := range servers {
		if err := createSequences(v, "n", askedSequences); err != nil {
			return err
		}
	}

	for _, way := range []struct {
		bench, row string
		calls      workload
	}{
		{"Parsed32", "values/s, the statement parsed each time (extended protocol), 32 clients", nextval(load.Extended, 1)},
		{"Named32", fmt.Sprintf("values/s, one of %d sequences by name (simple protocol), 32 clients", askedSequences),
			randomSequence("n", askedSequences)},
		{"Transaction32", "values/s, each in a transaction (BEGIN, COMMIT; prepared), 32 clients", transaction(load.Statement{SQL: nextPlain})},
	} {
		m, err := s.inTurn(way.bench, append(names, nullRaw), way.calls.from(clients))
		if err != nil {
			return err
		}
		s.compare(m, way.row, rateUnit)
	}

	return nil
}
