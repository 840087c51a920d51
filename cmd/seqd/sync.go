package main

import (
	"cmp"
	"fmt"
	"io"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/seqsync"
)

// Exit codes of seqd sync.
const (
	exitNotSynchronized = 1
	exitSyncIncomplete  = 2
)

// runSync runs seqd sync and returns its exit code.
func runSync(c *config.Sync, out, errOut io.Writer) int {
	exit := exitOK
	var err error
	if c.PrintGrants != "" {
		err = printGrants(c.PrintGrants, syncGrants(c), out)
	} else {
		exit, err = syncSequences(c, out)
	}

	if err != nil {
		fmt.Fprintf(errOut, "seqd: %v\n", err)
		return exitSyncIncomplete
	}

	return exit
}

func syncSequences(c *config.Sync, out io.Writer) (exit int, err error) {
	ctx, stop := untilSignal()
	defer stop()

	r, err := seqsync.Run(ctx, seqsync.Options{
		From:   c.From,
		To:     c.To,
		Only:   c.Only,
		Except: c.Except,
		Map:    c.Map,
		Margin: c.Margin,
		MaxGap: c.MaxGap,
		Scan:   int64(c.Scan),
		Wait:   c.Wait,
		DryRun: c.DryRun,
		Check:  c.Check,
	})
	if r == nil {
		return exitSyncIncomplete, err
	}

	printErr := r.Print(out) // A run that has failed can still have a report.
	err = cmp.Or(err, printErr)

	switch {
	case r.Count(seqsync.Failed) > 0, r.Count(seqsync.Behind) > 0 && !c.DryRun:
		return exitNotSynchronized, err
	case r.Count(seqsync.Unchecked) > 0:
		return exitSyncIncomplete, err
	}

	return exitOK, err
}

// syncGrants lists the databases in which "seqd sync" needs privileges. The command must be able to read the source
// database, and to read and alter the target database.
func syncGrants(c *config.Sync) (all []grantTarget) {
	if c.From != "" {
		all = append(all, grantTarget{c.From, doctorGrants(false)})
	}
	if c.To != "" {
		all = append(all, grantTarget{c.To, doctorGrants(!c.Check)})
	}

	return all
}
