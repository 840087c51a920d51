// Package advance tests seqd advance, the move to seqd and the restore procedure on real PostgreSQL and seqd servers.
package advance

import (
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }
