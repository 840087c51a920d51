package daemon

import (
	"fmt"
	"log/slog"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/pgstore"
)

// archiveOptions converts the flags for the archive. It does not connect to PostgreSQL.
func archiveOptions(f config.ArchiveFlags, logger *slog.Logger) (archive.Options, error) {
	if f.Archive == "" {
		return archive.Options{Complete: f.ArchiveComplete}, nil // An empty node still rejects that leftover.
	}

	store, err := pgstore.New(f.Archive)
	if err != nil {
		return archive.Options{}, &config.UsageError{Err: fmt.Errorf("--archive: %w", err)}
	}
	if warning := store.Warning(); warning != "" {
		logger.Warn("the archive does not connect as psql would", "archive", store.Target(), "hint", warning)
	}

	return archive.Options{
		Store:    store,
		Margin:   f.ArchiveMargin,
		Restore:  f.ArchiveRestore,
		Complete: f.ArchiveComplete,
	}, nil
}
