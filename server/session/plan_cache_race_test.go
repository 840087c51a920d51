package session_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
)

// TestCachesOfConcurrentSessions is for the race detector. The sessions share syntax trees, and indexes whose keys come
// from their caches.
func TestCachesOfConcurrentSessions(t *testing.T) {
	server := startServer(t)
	admin := connect(t, server.Addr())
	admin.exec("CREATE TABLE t (id serial PRIMARY KEY, up int REFERENCES t, a text CHECK (a <> '')); CREATE INDEX ON t (lower(a)); INSERT INTO t VALUES (0, 0, 'A')")
	var group sync.WaitGroup
	for range 3 {
		c := connect(t, server.Addr())
		group.Go(func() {
			for i := range 30 {
				got := c.exec("SELECT count(*) FROM t JOIN t u ON u.id = t.up WHERE lower(t.a) = 'a'")
				if !slices.Equal(got, []string{"1"}) {
					t.Errorf("got %v", got)
				}
				c.exec(fmt.Sprintf("INSERT INTO t (up, a) VALUES (0, 'b%d')", i))
			}
		})
	}

	for i := range 10 {
		admin.exec(fmt.Sprintf("CREATE TABLE u%d (t int)", i))
	}

	group.Wait()
}
