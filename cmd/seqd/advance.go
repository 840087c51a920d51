package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/advance"
)

// advanceWaits holds the durations of seqd advance. The timeout exceeds that of a statement in seqd, whose error says
// more.
var advanceWaits = advance.Waits{Commit: 10 * time.Second, Settle: time.Second, Timeout: 45 * time.Second}

// runAdvance runs seqd advance. Its exit codes mean the same as those of seqd doctor.
func runAdvance(c *config.Advance, in io.Reader, out, errOut io.Writer) int {
	var report *advance.Report
	var err error
	if c.Draft != "" {
		err = printDraft(c.Draft, out, errOut)
	} else {
		report = advanceSequences(c, in, errOut)
		err = writeAdvanceReport(c, report, out, errOut)
	}

	switch {
	case err != nil:
		fmt.Fprintf(errOut, "seqd: %v\n", err)
		return exitNotChecked
	case report == nil: // A draft has no report.
		return exitOK
	case report.Found():
		return exitFound
	case !report.Complete():
		return exitNotChecked
	}

	return exitOK
}

func printDraft(dsn string, out, errOut io.Writer) error {
	text, warnings, err := advance.Draft(context.Background(), dsn, advanceWaits)
	for _, warning := range warnings {
		fmt.Fprintf(errOut, "seqd: warning: %s\n", warning)
	}

	if err != nil {
		return err
	}

	_, err = io.WriteString(out, text)
	return err
}

// advanceSequences returns a report even for an invalid file, so that the metrics of an earlier check are replaced.
func advanceSequences(c *config.Advance, in io.Reader, errOut io.Writer) *advance.Report {
	text, err := readInput(c.File, in)
	if err != nil {
		return &advance.Report{Error: err.Error()}
	}

	file, err := advance.Parse(text)
	if err != nil {
		return &advance.Report{Error: c.File + ": " + err.Error()}
	}

	ctx, stop := untilSignal()
	defer stop()

	progress := newCounter(errOut, true)
	defer progress.end()

	progress.next = time.Now().Add(time.Second) // A short run prints no progress to a log.

	options := advance.Options{
		Check:           c.Check,
		DryRun:          c.DryRun,
		Resume:          c.Resume,
		Margin:          c.Margin,
		Command:         c.ResumeCommand(),
		MaxGap:          c.MaxGap,
		IgnoreKeyMemory: c.IgnoreKeyMemory,
		Waits:           advanceWaits,
	}
	if c.File != stdio && config.IsReusableFile(c.File) {
		options.Dir = filepath.Dir(c.File)
	}
	if c.Gaps != nil {
		options.Gaps = advance.Gaps(*c.Gaps)
	}
	if c.PrometheusFile == "" { // cron would mail the progress.
		options.Progress = progress.update
	}

	return advance.Run(ctx, file, options)
}

// readInput returns the contents of a file, or of stdin if the name is stdio.
func readInput(name string, stdin io.Reader) ([]byte, error) {
	if name == stdio {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(name)
}

// writeAdvanceReport writes the report in the format that the flags select. With --prometheus-file, it prints only
// problems.
func writeAdvanceReport(c *config.Advance, r *advance.Report, out, errOut io.Writer) error {
	if c.PrometheusFile != "" {
		if err := prometheus.WriteToTextfile(c.PrometheusFile, r.Metrics(time.Now())); err != nil {
			return fmt.Errorf("--prometheus-file %s: %w", c.PrometheusFile, err)
		}
		if r.Complete() && !r.Found() {
			return nil
		}

		out = errOut
	}

	switch {
	case c.JSON:
		return r.WriteJSON(out)
	case len(r.Results) == 0:
		_, err := fmt.Fprintf(errOut, "seqd: %s\n", r.Error)
		return err
	}

	return r.Print(out)
}
