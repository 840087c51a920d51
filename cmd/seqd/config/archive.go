package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"seqd/protocol/connstring"
)

// ArchiveFlags are the server's flags for the archive.
type ArchiveFlags struct {
	Archive       string  `placeholder:"URL" help:"PostgreSQL database of the archive, which holds a copy of the Raft log. See docs/archive.md."`
	ArchiveMargin *uint64 `type:"optional-number" placeholder:"N" rare:"" help:"Values by which a sequence may be ahead of the archive (default: 10000000). It is fixed when attaching."`
}

// maxArchiveMargin is the largest --archive-margin, in values.
const maxArchiveMargin uint64 = 1 << 40

var clusterID = regexp.MustCompile(`^[\w-]*$`)

func (f *ArchiveFlags) validate() error {
	if f.ArchiveMargin != nil && *f.ArchiveMargin > maxArchiveMargin {
		return fmt.Errorf("--archive-margin %d: must be at most %d", *f.ArchiveMargin, maxArchiveMargin)
	}
	return nil
}

// isURL reports whether an argument that should name a file is a PostgreSQL URL.
func isURL(file string) bool {
	return strings.HasPrefix(file, "postgres://") || strings.HasPrefix(file, "postgresql://")
}

func (b *Backup) validate() error {
	if isURL(b.File) {
		return errors.New(`expected a file, not a URL; to back up an archive, run "seqd backup --archive URL FILE"`)
	}
	return b.AnyNode.validate()
}

func (r *Restore) validate() error {
	switch fromFile := r.FromArchive == ""; {
	case isURL(r.File):
		return errors.New("expected a file, not a URL; to restore an archive, pass --from-archive (see docs/backup-and-recovery.md#restore-procedure)")
	case !clusterID.MatchString(r.FromArchive): // The value may be a misplaced URL, so do not quote it.
		return errors.New("--from-archive: expected the cluster ID that an empty server with --archive shows")
	case fromFile && r.File == "":
		return errors.New(`expected "<file>" or --from-archive`)
	case fromFile && r.Complete:
		return errors.New("--complete: requires --from-archive, because a backup lacks the values that were returned after it")
	case !fromFile && r.File != "":
		return errors.New("--from-archive: cannot be combined with a file")
	case !fromFile && r.DryRun:
		return errors.New(`--from-archive: has no dry run; to check an archive, run "seqd backup --archive URL FILE"`)
	case !fromFile && (r.Skip != nil || r.Detach):
		return errors.New("--from-archive: cannot be combined with --skip or --detach, which apply to a file")
	case r.Complete && r.Hold:
		return errors.New("--complete: cannot be combined with --hold")
	}

	return cmp.Or(validateNodeID(r.NodeID), r.ArchiveFlags.validate())
}

// exposedPassword returns a warning if other OS users can read a password in the server's --archive.
func exposedPassword(ctx *kong.Context, s *Serve, f *file) []Warning {
	const message, remedy = "other users may be able to read the archive's password",
		"; move the password to a file, and name it with passfile= in the URL"
	if !connstring.HasPassword(s.Archive) {
		return nil
	}
	if onCommandLine(ctx, "archive") {
		return []Warning{{message, "archive", "ps shows the command line" + remedy}}
	}

	info, err := os.Stat(kong.ExpandPath(s.ConfigFile))
	if err == nil && f.used["archive"] && info.Mode().Perm()&0o004 != 0 {
		return []Warning{{message, "archive", f.name + " is world-readable" + remedy}}
	}

	return nil
}
