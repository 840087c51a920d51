package config

import (
	"errors"
	"fmt"
	"strings"

	"seqd/protocol/phrase"
)

// Advance holds the arguments of seqd advance.
type Advance struct {
	File string `arg:"" optional:"" help:"YAML or JSON file that says where the IDs are stored, or - for standard input."`

	Resume bool    `help:"Also resume the file's sequences after a restore, unless a warning says that their IDs may repeat. End the hold if no other is left."`
	Margin *uint64 `placeholder:"N" help:"With --resume, values to skip for IDs that were never stored (default: 1000000, but at most 1% of the values that still fit the queried columns). Keys and counters in rows skip none, and no sequence skips more than 1% of its remaining values."`
	Check  bool    `help:"Change nothing, and exit with status 1 if a stored ID is ahead of seqd."`
	DryRun bool    `help:"Show what a run would do, with each gapless number that it would assign, and change nothing."`
	Draft  string  `placeholder:"DSN" help:"Print a first draft of the file, with every sequence of the seqd server at this connection string."`

	Gaps            *string `enum:"keep,fill" placeholder:"keep|fill" help:"What to do with gapless numbers that no document has. Use keep when you move a numbering to seqd, and fill after seqd has lost data (default: fill after a restore, and otherwise stop)."`
	MaxGap          *uint64 `placeholder:"N" help:"Largest gap between IDs to advance over (default: any, unless a few IDs would use up most of the range)."`
	IgnoreKeyMemory bool    `help:"Load keys and request IDs even if they seem not to fit in the server's --key-memory."`

	JSON           bool   `name:"json" help:"Print the result as JSON."`
	PrometheusFile string `name:"prometheus-file" placeholder:"FILE" help:"With --check, write metrics to this file atomically, for node_exporter's textfile collector."`
}

// Help returns the detailed description of the command.
func (*Advance) Help() string {
	return `The file names seqd, the PostgreSQL, MySQL or MariaDB databases that store IDs, and queries for each sequence. Start with --draft, and see docs/moving.md or docs/advance.md. The command only reads those databases, never moves a sequence backward, and is safe to repeat or interrupt.

It exits with status 0 on success, 1 if --check finds seqd behind, if IDs may repeat or if a sequence cannot be resumed yet, and 2 if it could not finish.`
}

// ResumeCommand returns the command line that repeats a run with --resume. It returns "" if the file is a stream, which
// cannot be read again.
func (a *Advance) ResumeCommand() string {
	if a.File == "-" || !IsReusableFile(a.File) {
		return ""
	}

	file := a.File
	if strings.HasPrefix(file, "-") {
		file = "./" + file
	}

	command := Sudo() + "seqd advance " + phrase.ShellPath(file) + " --resume"
	if a.Margin != nil {
		command += fmt.Sprintf(" --margin %d", *a.Margin)
	}
	if a.Gaps != nil {
		command += " --gaps " + *a.Gaps
	}
	if a.MaxGap != nil {
		command += fmt.Sprintf(" --max-gap %d", *a.MaxGap)
	}

	return command
}

func (a *Advance) validate() error {
	switch {
	case a.Draft != "" && *a != Advance{Draft: a.Draft}:
		return errors.New("--draft: takes no file and no other flag; to save the draft, add > FILE")
	case a.Draft == "" && a.File == "":
		return errors.New("expected the file that says where the IDs are stored; seqd advance --draft DSN prints a first draft")
	case a.Check && a.Resume:
		return errors.New("--check and --resume cannot be combined")
	case a.Check && a.DryRun:
		return errors.New("--check and --dry-run cannot be combined")
	case a.Check && (a.Gaps != nil || a.MaxGap != nil || a.IgnoreKeyMemory):
		return errors.New("--check changes nothing, and so takes none of --gaps, --max-gap and --ignore-key-memory; to preview a run, use --dry-run")
	case a.Margin != nil && !a.Resume:
		return errors.New("--margin: requires --resume")
	case a.PrometheusFile != "" && !a.Check:
		return errors.New("--prometheus-file: requires --check")
	case a.PrometheusFile != "" && a.JSON:
		return errors.New("--json and --prometheus-file cannot be combined")
	}

	return nil
}
