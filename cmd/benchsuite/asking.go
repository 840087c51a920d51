package main

import "fmt"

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
		bench, protocol, script, row string
	}{
		{"Parsed32", "extended", "SELECT nextval('s');\n", "values/s, the statement parsed each time (-M extended), 32 clients"},
		{"Named32", "simple", randomScript("n", askedSequences),
			fmt.Sprintf("values/s, one of %d sequences by name (-M simple), 32 clients", askedSequences)},
		{"Transaction32", "prepared", "BEGIN;\nSELECT nextval('s');\nCOMMIT;\n", "values/s, each in a transaction (BEGIN, COMMIT; -M prepared), 32 clients"},
	} {
		m, err := s.inTurn(way.bench, append(names, nullRaw), func(v *server) (map[string]float64, error) {
			return s.script(v, clients, way.protocol, way.script, 1)
		})
		if err != nil {
			return err
		}
		s.compare(m, way.row, rateUnit)
	}
	return nil
}
