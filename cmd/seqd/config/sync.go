package config

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Sync holds the arguments of seqd sync.
type Sync struct {
	From string `env:"SEQD_SYNC_FROM" placeholder:"DSN" help:"Connection string of the source database, in PostgreSQL or seqd. The command only reads it."`
	To   string `env:"SEQD_SYNC_TO" placeholder:"DSN" help:"Connection string of the target database, in PostgreSQL or seqd. The role must be allowed to alter the database's sequences."`

	Margin uint64 `placeholder:"N" help:"Skip this many additional values of each sequence (default: 0). Use this flag if the source is still allocating values."`
	DryRun bool   `env:"SEQD_SYNC_DRY_RUN" help:"Show what the command would do, and change nothing."`
	Check  bool   `help:"Change nothing, and exit with status 1 if any sequence in the target database needs to be advanced."`

	Only   []string `env:"SEQD_SYNC_ONLY" placeholder:"PATTERN" help:"Synchronize only the sequences that match one of these patterns. A pattern is a sequence name with an optional schema, such as \"sales.orders_id_seq\". In a pattern, * matches any text."`
	Except []string `env:"SEQD_SYNC_EXCEPT" placeholder:"PATTERN" help:"Omit the sequences that match one of these patterns."`
	Map    []string `placeholder:"SOURCE=TARGET" help:"Pair two sequences that have different names. Repeat the flag for each pair."`

	MaxGap uint64        `default:"10000" placeholder:"N" help:"Maximum gap between consecutive IDs in a table (default: ${default}). The command normally advances a sequence past all IDs in its table. If a gap exceeds this maximum, the IDs after it may come from another database, so the command stops before them and reports the sequence as failed."`
	Scan   Bytes         `default:"64MiB" placeholder:"SIZE" help:"Size limit for tables that are scanned in full to find the largest value of a column without a suitable index (default: ${default})."`
	Wait   time.Duration `default:"10s" placeholder:"TIME" help:"How long to keep trying if an open transaction has locked a sequence in the target database (default: ${default})."`

	PrintGrants string `name:"print-grants" placeholder:"ROLE" help:"Print the SQL that grants this role the privileges needed for this command in the --from and --to databases, and exit. A superuser must run the SQL. With --check, the SQL grants only the privileges to read."`
}

// Help returns the detailed description of the command.
func (*Sync) Help() string {
	return `The command pairs the sequences of the two databases by name. It advances each sequence in the target database past the last value of the source's sequence, and past the IDs in the table that uses the sequence. It never moves a sequence backward, and it is safe while applications write to the target. It needs no seqd server.

It exits with status 0 if all sequences are synchronized, and with 1 if some are not. The status is 2 if the command could not run, or could not check a sequence or column. On a restored seqd server, this includes every sequence that was not compared with the IDs in use.`
}

func (s *Sync) validate() error {
	switch {
	case s.PrintGrants != "" && s.To == "":
		return requireDatabase(s.From, nil)
	case s.PrintGrants != "":
		return nil
	case s.From == "" || s.To == "":
		return errors.New("both --from (the source database) and --to (the target database) are required")
	case s.DryRun && s.Check:
		return errors.New("--dry-run and --check cannot be combined")
	case s.Wait < 0:
		return fmt.Errorf("--wait %v: must not be negative", s.Wait)
	}
	for _, entry := range s.Map {
		if from, to, _ := strings.Cut(entry, "="); from == "" || to == "" {
			return fmt.Errorf("--map %q: expected SOURCE=TARGET, such as orders_id_seq=orders", entry)
		}
	}
	return nil
}
