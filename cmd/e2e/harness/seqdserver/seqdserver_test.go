package seqdserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testenv"
)

func TestMain(m *testing.M) { Main(m) }

// TestStatusMatchesCommand checks that the harness sees the cluster as the command shows it.
func TestStatusMatchesCommand(t *testing.T) {
	c := ClusterForTest(t, ClusterOptions{Nodes: 2})
	sqltest.Eventually(t, "the command shows the same leader and term, and a second voter", func() bool {
		leader, err := c.Leader()
		must.OK(t, err)
		term, err := c.Term(leader)
		must.OK(t, err)
		out, err := c.Command(1-leader, "status")
		must.OK(t, err)
		out = strings.Join(strings.Fields(out), " ")
		return strings.Contains(out, fmt.Sprintf("leader: %s term: %d ", NodeID(leader), term)) &&
			strings.Contains(out, " voter ")
	})
}

func TestOnlyCompleteResultsAreCached(t *testing.T) {
	t.Setenv(testenv.CacheVariable, t.TempDir())

	for _, c := range []struct {
		key, writes string
		err         error
		want        string
	}{
		{"a", "partial", os.ErrInvalid, ""},
		{"a", "first", nil, "first"},
		{"a", "second", nil, "first"},
		{"b", "other", nil, "other"},
	} {
		dir, err := Cached("test", c.key, func(dir string) error {
			return errors.Join(os.WriteFile(filepath.Join(dir, "file"), []byte(c.writes), 0o600), c.err)
		})
		if got, _ := os.ReadFile(filepath.Join(dir, "file")); string(got) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
