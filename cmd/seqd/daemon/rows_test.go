package daemon

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// keyed is a client with two populated tables, one of which has a foreign key to the other.
type keyed struct {
	*wireClient
	next int // The next unused key.
}

func connectKeyed(t testing.TB, rows int) *keyed {
	c := &keyed{connect(t, startPlain(t)), rows + 1}
	for _, sql := range []string{
		"CREATE TABLE parent (id int PRIMARY KEY, n int)",
		"CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent)",
		fmt.Sprintf("INSERT INTO parent SELECT i, i FROM generate_series(1, %d) i", rows),
		fmt.Sprintf("INSERT INTO child SELECT i, i FROM generate_series(1, %d) i", rows),
	} {
		c.query(sql)
	}

	return c
}

func (c *keyed) query(sql string) {
	c.t.Helper()
	if got := c.ask(encode(c.t, &pgproto3.Query{String: sql}), 1); bytes.Contains(got, []byte("SERROR")) {
		c.t.Fatalf("%s: %q", sql, got)
	}
}

// run executes the prepared statement with a key.
func (c *keyed) run(name string, key int) {
	got := c.ask(encode(c.t, &pgproto3.Bind{PreparedStatement: name, Parameters: [][]byte{[]byte(strconv.Itoa(key))}},
		&pgproto3.Execute{}, &pgproto3.Sync{}), 1)
	if bytes.Contains(got, []byte("SERROR")) {
		c.t.Fatalf("%s of %d: %q", name, key, got)
	}
}

// BenchmarkKeys measures statements that access one row by its key, for three table sizes. Each statement is its
// own transaction, and nothing is written to disk.
func BenchmarkKeys(b *testing.B) {
	for _, rows := range []int{10, 10_000, 100_000} {
		c := connectKeyed(b, rows)
		for _, x := range []struct {
			name, sql string
			fresh     bool // Each execution needs an unused key.
		}{
			{"select", "SELECT n FROM parent WHERE id = $1", false},
			{"update", "UPDATE parent SET n = n + 1 WHERE id = $1", false},
			{"insert", "INSERT INTO parent VALUES ($1, 0)", true},
			{"reference", "INSERT INTO child VALUES ($1, 7)", true},
		} {
			c.ask(encode(b, &pgproto3.Parse{Name: x.name, Query: x.sql}, &pgproto3.Sync{}), 1)
			b.Run(fmt.Sprintf("%s/%d", x.name, rows), func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					key := 1 + i*7919%rows
					if x.fresh {
						key = c.next
						c.next++
					}
					c.run(x.name, key)
				}
			})
		}
	}
}
