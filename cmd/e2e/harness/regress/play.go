package regress

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/scenario"
	"seqd/cmd/e2e/harness/target"
)

// Report is the result of comparing the two servers' responses to a script.
type Report struct {
	// By lists the statements by verdict. An entry under Different includes both responses.
	By map[Verdict][]string
	// Broken lists the statements that cause an internal error, close the session or hang in seqd, but not in
	// PostgreSQL. It must be empty.
	Broken []string
}

// String returns the number of statements for each verdict.
func (r Report) String() string {
	var parts []string
	total := 0
	for _, v := range Verdicts {
		total += len(r.By[v])
		parts = append(parts, fmt.Sprintf("%4d %s", len(r.By[v]), v))
	}

	return fmt.Sprintf("%4d statements: %s", total, strings.Join(parts, ","))
}

// passesMax limits how many times a script is run to find the statements that seqd does not support. Each pass omits
// the statements that were rejected before, because an error in a transaction block also makes the following statements
// fail.
const passesMax = 50

// Compare runs a script on both servers and compares the responses.
func Compare(s *Script, postgres, seqd target.Target) (Report, error) {
	r := Report{By: map[Verdict][]string{}}
	c := toCase(s.Statements)
	var answers [][]string
	took := map[*scenario.Step]time.Duration{}
	expected := map[*scenario.Step]time.Duration{}
	for pass := 1; ; pass++ {
		var err error
		if answers, err = s.play(c, seqd, true, took); err != nil {
			return r, fmt.Errorf("seqd: %w", err)
		}
		if !leaveOutRefused(c, answers) {
			break
		}
		if pass == passesMax {
			return r, fmt.Errorf("seqd goes on refusing other statements after %d passes", pass)
		}
	}

	wanted, err := s.play(c, postgres, false, expected)
	if err != nil {
		return r, fmt.Errorf("PostgreSQL: %w", err)
	}

	for i, step := range c.Steps {
		if why := broken(wanted[i], answers[i], expected[step], took[step]); why != "" {
			r.Broken = append(r.Broken, fmt.Sprintf("line %d: %s: %s", step.Line, why, step.SQL))
		}
		if step.Kind == scenario.Action {
			continue
		}

		verdict := NotServed
		text := fmt.Sprintf("line %d: %s", step.Line, step.SQL)
		if step.Runs(true) {
			verdict = s.judge(step.SQL, wanted[i], answers[i])
		}
		if verdict == Different {
			text += fmt.Sprintf("\n  PostgreSQL:\n    %s\n  seqd:\n    %s\n",
				strings.Join(wanted[i], "\n    "), strings.Join(answers[i], "\n    "))
		}

		r.By[verdict] = append(r.By[verdict], text)
	}

	return r, nil
}

// toCase converts a script to a case with one session, which reconnects wherever the script does.
func toCase(statements []Statement) *scenario.Case {
	c := &scenario.Case{}
	user := "postgres"
	connect := func(line int) {
		action := fmt.Sprintf("connect user=%s statement_timeout=%d", user, timeLimit.Milliseconds())
		c.Steps = append(c.Steps, &scenario.Step{Session: "A", Kind: scenario.Action, SQL: action, Line: line})
	}

	connect(1)
	for _, s := range statements {
		if s.Connect != "" {
			if s.Connect != "-" {
				user = s.Connect
			}
			c.Steps = append(c.Steps, &scenario.Step{
				Session: "A",
				Kind:    scenario.Action,
				SQL:     "disconnect",
				Line:    s.Line,
			})
			connect(s.Line)
			continue
		}

		c.Steps = append(c.Steps, toStep(s))
	}

	return c
}

// toStep converts a statement to a step. The rows for a COPY are sent in the same write as the statement. A server that
// rejects the statement ignores them.
func toStep(s Statement) *scenario.Step {
	step := &scenario.Step{Session: "A", Kind: scenario.Query, SQL: s.SQL, Line: s.Line}
	if s.Rows != "" {
		query, _ := json.Marshal(pgproto3.Query{String: s.SQL}) // Strings always marshal.
		rows, _ := json.Marshal(pgproto3.CopyData{Data: []byte(s.Rows)})
		step.Kind, step.SQL = scenario.Wire, fmt.Sprintf("Query %s\nCopyData %s\nCopyDone", query, rows)
	}

	return step
}

// withErrorLine appends an error line in the usual format if the response to a COPY contains an ErrorResponse.
func withErrorLine(answer []string) []string {
	for _, line := range answer {
		var e struct{ Severity, Code, Message string }
		if body, ok := strings.CutPrefix(line, "ErrorResponse "); ok && json.Unmarshal([]byte(body), &e) == nil {
			return append(answer, e.Severity+": "+e.Code+": "+e.Message)
		}
	}

	return answer
}

// timeLimit is the statement_timeout, which cancels a statement that hangs.
const timeLimit = patience + time.Second

// patience is how long a statement can take in seqd. A slower statement counts as broken if it also takes more than ten
// times as long as in PostgreSQL.
const patience = 3 * time.Second

// broken returns the reason why a statement belongs in Report.Broken, or "" if it does not.
func broken(wanted, got []string, expected, took time.Duration) string {
	begins := func(answer []string, with string) bool {
		return slices.ContainsFunc(answer, func(l string) bool { return strings.HasPrefix(l, with) })
	}
	for _, mark := range []string{"ERROR: XX", "FATAL: ", "(connection closed)"} {
		if begins(got, mark) && !begins(wanted, mark) {
			return mark
		}
	}

	if took > patience && took > 10*expected {
		return fmt.Sprintf("took %.1f s, PostgreSQL %.1f", took.Seconds(), expected.Seconds())
	}

	return ""
}

func (s *Script) play(
	c *scenario.Case, on target.Target, isSeqd bool, took map[*scenario.Step]time.Duration,
) ([][]string, error) {
	env, err := on.Fresh(false)
	if err != nil {
		return nil, err
	}
	if err := s.prepare(env.Addr(), isSeqd); err != nil {
		return nil, errors.Join(err, env.Close())
	}

	answers, err := scenario.Run(c, env, scenario.Mode{
		Seqd:   isSeqd,
		Record: true,
		Took:   func(s *scenario.Step, d time.Duration) { took[s] = d },
	})
	for i := range answers {
		answers[i] = withErrorLine(answers[i])
	}

	if closing := env.Close(); err == nil {
		err = closing
	}

	return answers, err
}

// leaveOutRefused marks the statements that seqd rejected as unsupported, so that neither server runs them, and reports
// whether it found any. It ignores 0A000 errors that do not mention seqd, because PostgreSQL returns those too.
func leaveOutRefused(c *scenario.Case, answers [][]string) (found bool) {
	for i, step := range c.Steps {
		if step.Kind != scenario.Action && step.Runs(true) && refused(answers[i]) {
			step.Postgres = []string{scenario.NotRun}
			found = true
		}
	}

	return found
}

func refused(answer []string) bool {
	return slices.ContainsFunc(answer, func(l string) bool { return strings.HasPrefix(l, "ERROR: 0A000: ") }) &&
		slices.ContainsFunc(answer, func(l string) bool { return strings.Contains(l, "seqd") })
}
