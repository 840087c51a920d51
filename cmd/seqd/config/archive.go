package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"seqd/protocol/connstring"
)

// ArchiveFlags are the server's flags for the archive.
type ArchiveFlags struct {
	Archive         string  `placeholder:"URL" help:"PostgreSQL database to copy the Raft log to. See docs/archive.md."`
	ArchiveMargin   *uint64 `type:"optional-number" placeholder:"N" rare:"" help:"Values by which a sequence may be ahead of the archive (default: 10000000). It is fixed when attaching."`
	ArchiveRestore  string  `placeholder:"ID" help:"Let empty nodes restore this lost cluster from the archive."`
	ArchiveComplete string  `placeholder:"ID" rare:"" help:"Confirm that PostgreSQL has all of this cluster's records, so that the restore needs no hold."`
}

// maxArchiveMargin is the largest --archive-margin, in values.
const maxArchiveMargin uint64 = 1 << 40

var clusterID = regexp.MustCompile(`^[\w-]*$`)

func (f *ArchiveFlags) validate() error {
	switch {
	case !clusterID.MatchString(f.ArchiveRestore): // The value may be a misplaced URL, so do not quote it.
		return errors.New("--archive-restore: expected the cluster ID that an empty node with --archive logs")
	case !clusterID.MatchString(f.ArchiveComplete) ||
		slices.Contains([]string{"true", "yes", "on", "1"}, f.ArchiveComplete):
		return errors.New("--archive-complete: expected the cluster ID of --archive-restore")
	case f.Archive == "" && f.ArchiveRestore != "":
		return errors.New("--archive-restore: requires --archive")
	case f.Archive == "" && f.ArchiveMargin != nil:
		return errors.New("--archive-margin: requires --archive")
	case f.ArchiveMargin != nil && *f.ArchiveMargin > maxArchiveMargin:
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
	if isURL(r.File) {
		return errors.New("expected a file, not a URL; to restore from an archive, start empty nodes with --archive (see docs/backup-and-recovery.md#restore-procedure)")
	}
	return nil
}

// exposedPassword returns a warning if other OS users can read a password in the server's --archive.
func exposedPassword(ctx *kong.Context, cli *CLI, f *file) []Warning {
	const message, remedy = "other users may be able to read the archive's password",
		"; move the password to a file, and name it with passfile= in the URL"
	if !connstring.HasPassword(cli.Serve.Archive) {
		return nil
	}
	if onCommandLine(ctx, "archive") {
		return []Warning{{message, "archive", "ps shows the command line" + remedy}}
	}

	info, err := os.Stat(kong.ExpandPath(string(cli.Config)))
	if err == nil && f.used["archive"] && info.Mode().Perm()&0o004 != 0 {
		return []Warning{{message, "archive", f.name + " is world-readable" + remedy}}
	}

	return nil
}
