package seqsync

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/tooltest"
	"seqd/cmd/seqd/tools/pgclient"
)

// PostgreSQL stands in for the releases, because it lets a client set seqd.version.
func TestCheckRelease(t *testing.T) {
	t.Parallel()

	db := tooltest.InPostgres(t, "SELECT")
	for version, supported := range map[string]bool{"": false, "0.9.0": false, "1.1.0": false, "2.0.0": true, "10.0.0": true} {
		conn, err := pgclient.Connect(t.Context(), db.DSN()+" options=-cseqd.version="+version)
		must.OK(t, err)
		if err := conn.CheckRelease(t.Context()); (err == nil) != supported {
			t.Errorf("version %q: got the error %v", version, err)
		}
		conn.Close()
	}
}
