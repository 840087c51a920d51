package config

import (
	"errors"
	"fmt"
	"time"
)

// Feed holds the arguments of seqd feed.
type Feed struct {
	From string   `placeholder:"DSN" help:"Connection string of the seqd server. For a cluster, list all nodes as hosts."`
	To   []string `sep:"none" placeholder:"DSN" help:"Connection string of a PostgreSQL database whose sequences should get their ranges of values (blocks) from seqd. The role must be allowed to alter the database's sequences. Repeat the flag for each database."`

	Only   []string `placeholder:"PATTERN" help:"Start managing only the sequences that match one of these patterns. This includes sequences that seqd feed skips by default, such as those of type smallint. A pattern is a sequence name with an optional schema, such as \"sales.orders_id_seq\". In a pattern, * matches any text. The flag does not affect sequences that seqd feed already manages."`
	Except []string `placeholder:"PATTERN" help:"Do not start managing the sequences that match one of these patterns. The flag does not affect sequences that seqd feed already manages."`
	DryRun bool     `help:"Print what would be done to each sequence, and exit without changing anything."`

	Block       uint64        `placeholder:"N" help:"Minimum number of values in each range (block) that seqd feed assigns to a sequence (default: 1000000, or 20000 for the type integer). Make the block large enough that it cannot run out between two checks (--every), even at peak load. A block must also have more values than your largest batch insert has rows. If a sequence has too few values left for one such block, seqd feed does not start managing it."`
	Ahead       time.Duration `default:"24h" placeholder:"TIME" help:"How long each block of values should last at the sequence's current rate (default: ${default}). The databases can keep inserting for this long while the seqd server or seqd feed is down."`
	Every       time.Duration `default:"10s" placeholder:"TIME" help:"How often to check whether a sequence in the --to databases needs a new block of values (default: ${default})."`
	Metrics     string        `placeholder:"HOST:PORT" help:"Address on which to serve Prometheus metrics, which show failures and how long each block of values will last."`
	Once        bool          `help:"Check the databases once, assign new blocks of values where needed, and exit. The exit status is 1 if anything failed."`
	Scan        Bytes         `default:"64MiB" placeholder:"SIZE" help:"Size limit for tables that are scanned in full to find the largest value of a column without a suitable index (default: ${default}). The column's largest value determines where a sequence's first block of values can start."`
	PrintGrants string        `name:"print-grants" aliases:"rights" placeholder:"ROLE" help:"Print the SQL that grants this role the privileges needed for this command in each --from and --to database, and exit. A superuser must run the SQL."`
}

func (f *Feed) validate() error {
	switch {
	case f.PrintGrants != "":
		return requireDatabase(f.From, f.To)
	case f.From == "" || len(f.To) == 0:
		return errors.New("both --from (the seqd server) and --to (a PostgreSQL database) are required")
	case f.Block != 0 && f.Block < 10 || f.Block > 1<<40:
		return fmt.Errorf("--block %d: must be between 10 and %d", f.Block, uint64(1)<<40)
	case f.Every < 10*time.Millisecond || f.Every > time.Hour:
		return fmt.Errorf("--every %v: must be between 10ms and 1h", f.Every)
	case f.Ahead < 0:
		return fmt.Errorf("--ahead %v: must not be negative", f.Ahead)
	}
	return nil
}

// Return holds the arguments of seqd return.
type Return struct {
	From  string   `placeholder:"DSN" help:"Connection string of the seqd server. It is required with --shard. Also pass it if you have replaced the comment on a sequence. Without this flag, the command relies on those comments to tell which sequences seqd feed manages; with it, the command asks the server."`
	To    string   `placeholder:"DSN" help:"Connection string of the PostgreSQL database to detach from seqd feed."`
	Only  []string `env:"SEQD_RETURN_ONLY" placeholder:"PATTERN" help:"Detach only the sequences that match one of these patterns. A pattern is a sequence name with an optional schema, such as \"sales.orders_id_seq\". In a pattern, * matches any text."`
	Scan  Bytes    `default:"64MiB" placeholder:"SIZE" help:"Size limit for tables that are scanned in full to find the largest value of a column without a suitable index (default: ${default})."`
	Shard string   `placeholder:"K/N" help:"Keep IDs unique across N databases after they are detached from seqd feed. Give each database a different number K, from 1 to N. Each database then uses every Nth value, starting after the last value that seqd allocated. After you detach the first database with --shard, the other databases get no new blocks of values for the same sequences. Detach them too before their current blocks run out."`

	PrintGrants string `name:"print-grants" aliases:"rights" placeholder:"ROLE" help:"Print the SQL that grants this role the privileges needed for this command in the --from and --to databases, and exit. A superuser must run the SQL."`

	Number int64 `kong:"-"` // K in --shard K/N.
	Of     int64 `kong:"-"` // N in --shard K/N.
}

// requireDatabase returns an error if neither --from nor --to is set. The flag --print-grants needs at least one of
// them.
func requireDatabase(from string, to []string) error {
	if from == "" && len(to) == 0 {
		return errors.New("--print-grants: requires --to or --from")
	}
	return nil
}

func (r *Return) validate() error {
	if r.PrintGrants != "" {
		return requireDatabase(r.From, r.Databases())
	}
	if r.To == "" {
		return errors.New("--to (the database to detach) is required")
	}
	if r.Shard == "" {
		return nil
	}
	if n, err := fmt.Sscanf(r.Shard+" ", "%d/%d ", &r.Number, &r.Of); err != nil || n != 2 || r.Number < 1 || r.Number > r.Of || r.Of < 2 || r.Of > 1000 {
		return fmt.Errorf("--shard %s: expected K/N with N between 2 and 1000, such as 1/2 for the first of two databases", r.Shard)
	}
	if r.From == "" {
		return errors.New("--shard: requires --from (the seqd server), because each shard must start after the last value that seqd allocated to any database")
	}
	return nil
}

// Databases returns --to as a list of zero or one connection strings.
func (r *Return) Databases() []string {
	if r.To == "" {
		return nil
	}
	return []string{r.To}
}
