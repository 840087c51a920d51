package config

import (
	"errors"
	"fmt"
)

// Return holds the arguments of seqd return.
type Return struct {
	From  string   `placeholder:"DSN" help:"Connection string of the seqd server that fed the database. It is optional only with --shard 1/1. Without it, the command misses sequences whose comment you have replaced."`
	To    string   `placeholder:"DSN" help:"Connection string of the database to detach."`
	Only  []string `placeholder:"PATTERN" help:"Detach only the sequences that match these patterns."`
	Scan  Bytes    `default:"64MiB" placeholder:"SIZE" help:"Largest table to scan if its column has no suitable index (default: ${default})."`
	Shard string   `placeholder:"K/N" help:"Keep IDs unique across N databases: database K uses every Nth value. Run the command on each of them. Pass 1/1 if the other databases are no longer in use."`

	PrintGrants string `name:"print-grants" placeholder:"ROLE" help:"Print the SQL that grants this role the privileges for this command, and exit."`

	Number int64 `kong:"-"` // K in --shard K/N.
	Of     int64 `kong:"-"` // N in --shard K/N.
}

// requireDatabase returns an error if neither --from nor --to is set. The flag --print-grants needs at least one of
// them.
func requireDatabase(from, to string) error {
	if from == "" && to == "" {
		return errors.New("--print-grants: requires --to or --from")
	}
	return nil
}

func (r *Return) validate() error {
	if r.PrintGrants != "" {
		return requireDatabase(r.From, r.To)
	}
	if r.To == "" {
		return errors.New("--to (the database to detach) is required")
	}
	if r.Shard == "" {
		return nil
	}

	n, err := fmt.Sscanf(r.Shard+" ", "%d/%d ", &r.Number, &r.Of)
	if err != nil || n != 2 || r.Number < 1 || r.Number > r.Of || r.Of > 1000 {
		return fmt.Errorf("--shard %s: expected K/N with N between 1 and 1000, such as 1/2 for the first of two databases", r.Shard)
	}
	if r.From == "" && r.Of > 1 {
		return errors.New("--shard: requires --from (the seqd server), because each shard must start after the last value that seqd allocated to any database")
	}

	return nil
}
