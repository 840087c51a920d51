package config

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Doctor holds the arguments of seqd doctor.
type Doctor struct {
	Databases []string `arg:"" optional:"" name:"database" help:"Databases to check, as psql connection strings. If you name none, the command uses PGHOST, PGDATABASE and the other libpq environment variables. Put passwords in PGPASSWORD or ~/.pgpass, because other users of the machine can read command lines."`

	Notes  bool          `help:"List every finding. By default, similar warnings are summarized, and findings of the lowest level (\"note\") are only counted."`
	FailOn string        `name:"fail-on" enum:"critical,warning,note" default:"note" placeholder:"LEVEL" help:"Exit with status 1 if there is a finding of this level or higher: \"critical\", \"warning\" or \"note\" (default: ${default})."`
	Skip   []string      `env:"SEQD_DOCTOR_SKIP" enum:"behind,ends,block,denied,pooled,unlogged,cycles,reference,narrower,wider,shared,unowned" placeholder:"KIND" help:"Omit findings of these kinds. The kinds about duplicate IDs are behind (the table has values that the sequence has yet to return), pooled (the table has IDs that a pooled ID generator such as Hibernate's would use next), unlogged (unlogged sequence of a logged table) and cycles (CYCLE on a unique column). The kinds about running out of values are ends (the sequence is nearly exhausted), block (the range of values assigned by seqd feed is nearly used up), reference (a foreign key has a smaller type than the column it references), narrower (the sequence's type is smaller than the column's) and wider (the sequence's type is larger than the column's). The other kinds are denied (missing privilege), shared (several columns use the sequence) and unowned (no column owns the sequence)."`
	Soon   time.Duration `default:"8760h" placeholder:"TIME" help:"Report sequences that will be exhausted within this time (default: ${default}). A sequence that has used 80% of its values is always reported, however slowly it advances."`
	Scan   Bytes         `default:"64MiB" placeholder:"SIZE" help:"Size limit for tables that are scanned in full to find the largest value of a column without a suitable index (default: ${default})."`

	Fix     bool     `help:"Run the fixes that are safe, and ask for confirmation before each one. A safe fix either grants USAGE on a sequence, or advances a sequence that will soon return a value that its table already contains."`
	Include []string `enum:"behind,ends,denied,pooled,unlogged,cycles,reference,narrower,wider,shared,unowned" placeholder:"KIND" help:"With --fix, also run risky fixes for findings of these kinds. The kinds are described under --skip."`
	Yes     bool     `env:"SEQD_DOCTOR_YES" help:"With --fix, do not ask for confirmation."`

	JSON           bool   `name:"json" help:"Print all findings as JSON."`
	Prometheus     bool   `help:"Print metrics in the text format of Prometheus: the number of findings, and the fraction of each sequence's values that has been used."`
	PrometheusFile string `name:"prometheus-file" placeholder:"FILE" help:"Write the Prometheus metrics to this file instead of printing them. The file is replaced atomically. Use this flag with the textfile collector of node_exporter."`
	Widen          string `placeholder:"SEQUENCE" help:"Print a psql script that converts to bigint every column that uses this sequence, while the tables stay in use. The script also converts the foreign key columns that reference those columns. The command does not run the script."`

	PrintGrants string `name:"print-grants" aliases:"rights" placeholder:"ROLE" help:"Print the SQL that grants this role the privileges needed for this command, and exit. A superuser must run the SQL. Add --fix to include the privileges needed for fixes."`
}

func (d *Doctor) validate() error {
	var modes []string
	for i, set := range []bool{d.Fix, d.JSON, d.Prometheus && d.PrometheusFile == "", d.PrometheusFile != "", d.Widen != ""} {
		if set {
			modes = append(modes, []string{"--fix", "--json", "--prometheus", "--prometheus-file", "--widen"}[i])
		}
	}
	switch {
	case d.Yes && !d.Fix:
		return errors.New("--yes: requires --fix")
	case len(d.Include) > 0 && !d.Fix:
		return errors.New("--include: requires --fix")
	case len(modes) > 1:
		return fmt.Errorf("%s and %s cannot be combined", modes[0], modes[1])
	case d.PrintGrants != "" && len(modes) > 0 && !d.Fix && !d.JSON:
		return fmt.Errorf("--print-grants and %s cannot be combined", modes[0])
	case d.Widen != "" && len(d.Databases) > 1:
		return errors.New("--widen: accepts only one database, because the script differs between databases")
	case d.Soon < 0:
		return fmt.Errorf("--soon %v: must not be negative", d.Soon)
	}
	for _, kind := range d.Include {
		if slices.Contains(d.Skip, kind) {
			return fmt.Errorf("--include %s and --skip %[1]s cannot be combined", kind)
		}
	}
	return nil
}
