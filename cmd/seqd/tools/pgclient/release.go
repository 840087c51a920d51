package pgclient

import (
	"context"
	"fmt"
	"strings"
)

// CheckRelease returns an error if a seqd server is too old to report the state of its keys.
func (c *Conn) CheckRelease(ctx context.Context) error {
	var version string
	if err := c.QueryRow(ctx, "SELECT coalesce(current_setting('seqd.version', true), '')").Scan(&version); err != nil {
		return err
	}
	if version == "" || strings.HasPrefix(version, "0.") {
		return fmt.Errorf("%s runs a release of seqd before 1.0.0, which this command does not support; upgrade the server",
			Where(c))
	}

	return nil
}
