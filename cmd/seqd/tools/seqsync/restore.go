package seqsync

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pgclient"
)

// Until the restore of a seqd cluster is finished, its positions are only estimates. They do not show which values a
// source has returned, nor which values a target may return. Only seqd advance compares them with all the IDs in use.
// The command therefore rejects such a server as a whole, whichever sequences are selected or have been resumed.

// readRestore sets db.unfinished. It must run before the positions are read, because seqd advance may be moving them.
func (db *database) readRestore(ctx context.Context) error {
	if !db.isSeqd {
		return nil
	}

	// seqd.restored is on during a hold too. It comes second, because only seqd.on_hold makes a follower catch up.
	// Without a hold, only the node that was restored knows it.
	for _, state := range []struct{ setting, text string }{
		{"seqd.on_hold", "is on hold after a restore or a recovery; " +
			"finish that with seqd advance --resume (docs/backup-and-recovery.md#restore-procedure), and run the command again"},
		{"seqd.restored", "was restored by release 1.x without a hold, so its positions may be only estimates; " +
			"move them past the IDs in use with seqd advance --resume, delete checklist.tsv from the node's data directory, and restart the node"},
	} {
		var on bool
		if err := db.conn.QueryRow(ctx, "SELECT current_setting($1)::bool", state.setting).Scan(&on); err != nil {
			return err
		}
		if on {
			db.unfinished = state.text
			break
		}
	}

	return nil
}

// checkRestores returns an error if the restore of either server is unfinished.
func checkRestores(source, target *database) error {
	switch {
	case target.unfinished != "":
		return fmt.Errorf("the target, %s, %s", pgclient.Where(target.conn), target.unfinished)
	case source.unfinished != "":
		return fmt.Errorf("the source, %s, %s", pgclient.Where(source.conn), source.unfinished)
	}

	return nil
}

// recheckRestores is like checkRestores, for the end of a run. A restore closes every session, but a connection to a
// pooler can outlast it.
func recheckRestores(ctx context.Context, source, target *database) error {
	for _, db := range []*database{source, target} {
		if err := db.readRestore(ctx); err != nil {
			return db.wrap(err)
		}
	}

	return checkRestores(source, target)
}
