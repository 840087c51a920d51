package config

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Bench holds the arguments of the command "seqd bench".
type Bench struct {
	Targets []string `arg:"" optional:"" name:"target" help:"Servers to benchmark, as psql connection strings. Prefix a string with NAME= to label it in the report. The special target \"own\" is a temporary seqd server that the benchmark starts itself (default: own). Put passwords in PGPASSWORD or ~/.pgpass, because other users of the machine can read command lines."`

	Preset   string   `default:"default" placeholder:"NAME" group:"Workload:" help:"Predefined workload (default: ${default}). The presets are \"default\" (three CACHE sizes, with one client and under load), \"cache\" (CACHE from 1 to 1000), \"clients\" (1 to 64 clients), \"pooler\" (short-lived sessions) and \"cluster\" (one node and three nodes). The other workload flags override parts of the preset. Each of those flags takes a list, and every combination of their values is measured."`
	Cache    []int64  `placeholder:"N" group:"Workload:" help:"CACHE sizes to measure."`
	Clients  []int    `placeholder:"N" group:"Workload:" help:"Client counts to measure: how many clients run at the same time."`
	Protocol []string `placeholder:"NAME" group:"Workload:" help:"Query protocols: simple, extended, prepared or pipelined."`
	Depth    []int    `placeholder:"N" group:"Workload:" help:"Pipeline depths to measure: how many statements each pipelined client has in flight (default: 50)."`
	Batch    []int    `placeholder:"N" group:"Workload:" help:"Batch sizes to measure: how many values each statement requests (default: 1)."`
	Session  []string `placeholder:"STYLE" group:"Workload:" help:"Session styles to measure: \"long\", \"reconnect:N\" or \"discard:N\". With \"long\", each client keeps one session for the whole measurement. With \"reconnect:N\", it reconnects every N statements on average. With \"discard:N\", it keeps the connection and runs DISCARD ALL every N statements on average."`
	Prelog   []uint64 `placeholder:"N" group:"Workload:" help:"Values of --prelog-max for the server that the benchmark starts (the \"own\" target)."`
	Nodes    []int    `placeholder:"N" group:"Workload:" help:"Cluster sizes to measure: how many seqd nodes the benchmark starts (the \"own\" target)."`

	TimeLimit *time.Duration `placeholder:"TIME" group:"Measurement:" help:"Stop starting new rounds of measurements after this time, even if it is not yet clear which CACHE to recommend. The default is at least 50s, and grows with the number of targets and workloads. With --rounds, there is no limit by default."`
	Rounds    *int           `placeholder:"N" group:"Measurement:" help:"Measure every workload exactly this many times on every target (default: measure until the recommendation is clear). A recommendation usually needs at least 15 rounds."`
	Duration  time.Duration  `placeholder:"TIME" group:"Measurement:" help:"Duration of each measurement (default: 80ms). If you pass --rounds without this flag, the duration is chosen so that the whole run takes about 100s, but no measurement is longer than 1s."`
	Kill      bool           `group:"Measurement:" help:"Also measure how many values a crash skips, by killing the server with SIGKILL under load. Only the server that the benchmark starts (the \"own\" target) is killed."`
	OwnDir    string         `placeholder:"DIR" group:"Measurement:" help:"Directory for the data of the server that the benchmark starts (default: the system's temporary directory). Choose a directory on the disk that you want to measure."`
	Yes       bool           `group:"Measurement:" help:"Allow benchmarking servers on other machines."`

	Details   bool   `group:"Output:" help:"Print all results, including latency and CPU time, before the recommendation. Presets other than \"default\" always print them."`
	JSON      string `env:"SEQD_BENCH_JSON" name:"json" placeholder:"FILE" group:"Output:" help:"Save the run as JSON, for --show and --compare."`
	CSV       string `name:"csv" placeholder:"FILE" group:"Output:" help:"Write every individual measurement as CSV."`
	Benchstat string `placeholder:"FILE" group:"Output:" help:"Write every individual measurement in the Go benchmark format, for benchstat."`
	HTML      string `name:"html" placeholder:"FILE" group:"Output:" help:"Write a self-contained HTML report with the recommendation and plots."`
	PNG       string `name:"png" placeholder:"DIR" group:"Output:" help:"Write the plots to this directory as PNG images."`
	SVG       string `name:"svg" placeholder:"DIR" group:"Output:" help:"Write the plots to this directory as SVG images that adapt to light and dark themes."`
	Show      bool   `group:"Output:" help:"Report a saved run instead of measuring. Instead of a server, pass a file that an earlier run wrote with --json."`
	Compare   bool   `group:"Output:" help:"Compare two saved runs instead of measuring. Instead of servers, pass two files that earlier runs wrote with --json."`
}

// OwnTarget is the argument of "seqd bench" that selects a temporary server, which the benchmark starts itself.
const OwnTarget = "own"

func (b *Bench) validate() error {
	switch {
	case b.Compare && b.Show:
		return errors.New("--compare and --show cannot be combined")
	case b.Compare && len(b.Targets) != 2:
		return fmt.Errorf("--compare: expected two files saved with --json, got %d", len(b.Targets))
	case b.Compare && b.JSON+b.CSV+b.Benchstat+b.HTML+b.PNG+b.SVG != "":
		return errors.New("--compare only prints its results and cannot be combined with flags that write files")
	case b.Show && len(b.Targets) != 1:
		return fmt.Errorf("--show: expected one file saved with --json, got %d", len(b.Targets))
	case b.Compare:
		return nil
	case b.Show:
		return b.validateFiles()
	}
	own := len(b.Targets) == 0
	for _, t := range b.Targets {
		if strings.TrimSpace(t) == "" {
			return errors.New("empty target: expected a connection string, or \"own\" for a server that the benchmark starts itself")
		}
		own = own || t == OwnTarget
	}
	switch {
	case b.Rounds != nil && (*b.Rounds < 1 || *b.Rounds > 1000):
		return fmt.Errorf("--rounds %d: must be between 1 and 1000", *b.Rounds)
	case b.TimeLimit != nil && *b.TimeLimit < time.Second:
		return fmt.Errorf("--time-limit %v: must be at least 1s", *b.TimeLimit)
	case b.Duration < 0 || (b.Duration > 0 && b.Duration < 10*time.Millisecond) || b.Duration > time.Hour:
		return fmt.Errorf("--duration %v: must be between 10ms and 1h", b.Duration)
	case !own && b.Kill:
		return errors.New("--kill: only servers that the benchmark starts can be killed; add \"own\" to the list of targets")
	case !own && (len(b.Prelog) > 0 || len(b.Nodes) > 0 || b.OwnDir != ""):
		return errors.New("--prelog, --nodes and --own-dir apply only to servers that the benchmark starts; add \"own\" to the list of targets")
	}
	return b.validateFiles()
}

// validateFiles rejects writing more than one report to standard output.
func (b *Bench) validateFiles() error {
	n := 0
	for _, name := range []string{b.JSON, b.CSV, b.Benchstat, b.HTML} {
		if name == "-" {
			n++
		}
	}
	if n > 1 {
		return errors.New("only one of --json, --csv, --benchstat and --html can write to standard output (-)")
	}
	return nil
}

// Help returns the detailed description of the command.
func (*Bench) Help() string {
	return `The benchmark ends with a recommendation for each target: the CACHE to use, its gain in throughput, and its cost
in lost values and ordering. If the measurements are too noisy, it says "Inconclusive" and what to change.

To compare a temporary seqd server ("own") with a local PostgreSQL server and write an HTML report, run:

  seqd bench own pg=postgres://postgres@127.0.0.1:5432/postgres --html report.html

To show a run that was saved with --json, or to compare two saved runs, run:

  seqd bench --show a.json --html report.html
  seqd bench --compare a.json b.json

The benchmark creates its sequences in a separate schema and drops that schema when it exits, also after Ctrl-C.`
}
