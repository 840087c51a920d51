package report

import (
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/bench/result"
	"seqd/cmd/seqd/tools/pgsql"
)

// printable returns a copy of r in which all control characters are written as escapes. Reports start from such
// a copy, because the text in a run comes from users, servers and saved files.
func printable(r *result.Run) *result.Run {
	escape := func(texts ...*string) {
		for _, text := range texts {
			*text = pgsql.Printable(*text)
		}
	}

	c := *r
	c.Command = slices.Clone(c.Command)
	c.Targets = slices.Clone(c.Targets)
	c.Points = slices.Clone(c.Points)
	c.Samples = slices.Clone(c.Samples)
	escape(&c.Seqd, &c.Settings.Preset, &c.Machine.Model, &c.Machine.Kernel, &c.Machine.OS, &c.Machine.Go)

	for i := range c.Command {
		escape(&c.Command[i])
	}

	for i := range c.Targets {
		t := &c.Targets[i]
		escape(&t.Name, &t.DSN, &t.Kind, &t.Version, &t.Role, &t.CPUUnknown, &t.LogUnknown, &t.Problem)
	}

	for i := range c.Points {
		escape(&c.Points[i].Protocol, &c.Points[i].Session)
	}

	for i := range c.Samples {
		s := &c.Samples[i]
		s.Errors = slices.Clone(s.Errors)
		for j := range s.Errors {
			escape(&s.Errors[j].SQLState, &s.Errors[j].Message)
		}
	}

	return &c
}

// withoutFormula puts an apostrophe before a CSV field that a spreadsheet would evaluate as a formula. No numeric
// field is affected, because none is negative.
func withoutFormula(field string) string {
	if strings.IndexAny(strings.TrimSpace(field), "=+-@") == 0 {
		return "'" + field
	}
	return field
}
