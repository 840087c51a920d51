package main

import (
	"io"
	"log/slog"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/detach"
)

// returnSequences runs seqd return.
func returnSequences(c *config.Return, out, errOut io.Writer) error {
	if c.PrintGrants != "" {
		return printGrants(c.PrintGrants, returnGrants(c), out)
	}

	ctx, stop := untilSignal()
	defer stop()

	return detach.Return(ctx, detach.Options{
		From:  c.From,
		To:    c.To,
		Only:  c.Only,
		Shard: detach.Shard{Number: c.Number, Of: c.Of},
		Scan:  int64(c.Scan),
		Log:   slog.New(slog.NewTextHandler(errOut, nil)),
	})
}

// returnGrants lists the databases in which seqd return needs privileges. In the database to detach, it needs the same
// ones as seqd doctor --fix.
func returnGrants(c *config.Return) (all []grantTarget) {
	if c.From != "" {
		all = append(all, grantTarget{c.From, detach.SourcePrivileges})
	}
	if c.To != "" {
		all = append(all, grantTarget{c.To, doctorGrants(true)})
	}

	return all
}
