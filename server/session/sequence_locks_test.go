package session_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/server/session"
)

// lockLog is a backend that grants every lock, and records the requests for table and sequence locks. On a follower,
// each would be a round trip to the leader.
type lockLog struct {
	session.Backend
	mu       sync.Mutex
	requests []string
}

// note records one request. A lock is written as the name of its relation, and the initials of its mode.
func (b *lockLog) note(locks ...engine.Lock) {
	var names []string
	for _, l := range locks {
		db, _ := b.Catalog().DatabaseByOID(l.Tag.Database)
		if r, ok := db.RelationByOID(engine.OID(l.Tag.Number)); ok && l.Tag.Class == engine.LockTable {
			_, name := r.Where()
			initials := strings.Map(func(r rune) rune {
				if r >= 'a' {
					return -1
				}
				return r
			}, strings.TrimSuffix(l.Modes.String(), "Lock"))
			names = append(names, fmt.Sprintf("%s:%s", name, initials))
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if names != nil {
		b.requests = append(b.requests, strings.Join(names, "+"))
	}
}

func (b *lockLog) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer func() { b.requests = nil }()
	return strings.Join(b.requests, " ")
}

func (b *lockLog) LockRows(_ context.Context, _ uint64, tag engine.LockTag, m engine.LockModes, _ bool) (bool, error) {
	b.note(engine.Lock{Tag: tag, Modes: m})
	return true, nil
}

func (b *lockLog) TryLocks(_ context.Context, _ uint64, locks []engine.Lock) (int, error) {
	b.note(locks...)
	return len(locks), nil
}

// TestLockRequests checks which statements lock a sequence or a table, in which order, and with how many requests.
func TestLockRequests(t *testing.T) {
	b := new(lockLog)
	c := connect(t, startWrapped(t, func(inner session.Backend) session.Backend {
		b.Backend = inner
		return b
	}).Addr())

	c.exec(`CREATE SEQUENCE s; CREATE SEQUENCE d; CREATE ROLE joe;
		CREATE TABLE t (id int DEFAULT nextval('d'), v int); INSERT INTO t DEFAULT VALUES; GRANT INSERT ON t TO joe;
		CREATE TABLE i (id int GENERATED ALWAYS AS IDENTITY); GRANT INSERT ON i TO joe;
		CREATE FUNCTION highest() RETURNS int LANGUAGE sql AS 'SELECT max(id) FROM t'`)

	for sql, want := range map[string]string{
		"SELECT nextval('s')":                                      "",
		"BEGIN; SELECT nextval('s'), currval('s'); COMMIT":         "",
		"SELECT setval('s', nextval('s') + 9)":                     "",
		"SELECT setval('s', 1000)":                                 "",
		"SELECT max(id), highest(), nextval('s') FROM t":           "",
		"DO 'BEGIN PERFORM nextval(''s'') FROM t; END'":            "",
		"CREATE TEMP TABLE x AS SELECT nextval('s'); DROP TABLE x": "",

		"INSERT INTO t DEFAULT VALUES":                               "t:RE+d:RE",
		"INSERT INTO t (v) VALUES (1), (nextval('s'))":               "t:RE+d:RE+s:RE",
		"INSERT INTO t (v) SELECT generate_series(1, 3)":             "t:RE+d:RE",
		"INSERT INTO t VALUES (nextval('s'), currval('s'))":          "t:RE+s:RE",
		"INSERT INTO t VALUES (7)":                                   "t:RE",
		"INSERT INTO t DEFAULT VALUES; INSERT INTO t DEFAULT VALUES": "t:RE+d:RE",
		"SELECT nextval('s'); INSERT INTO t DEFAULT VALUES":          "s:RE+t:RE+d:RE",
		"SELECT nextval('d'); INSERT INTO t DEFAULT VALUES":          "d:RE+t:RE",
		"SELECT nextval('s'); UPDATE t SET v = 1":                    "s:RE+t:RE",
		"UPDATE t SET v = nextval('s')":                              "t:RE s:RE",
		"INSERT INTO t (v) SELECT v FROM t FOR SHARE":                "t:RE d:RE",
		"INSERT INTO t (v) SELECT highest()":                         "t:RE d:RE",
		"INSERT INTO t (v) SELECT 1 FROM pg_advisory_xact_lock(1)":   "t:RE d:RE",
		"SET LOCAL ROLE joe; INSERT INTO i DEFAULT VALUES":           "i:RE+i_id_seq:RE",
		"SET LOCAL ROLE joe; INSERT INTO t (v) SELECT 1 WHERE false": "t:RE",

		"SELECT nextval('s'), nextval('d'); ALTER SEQUENCE s CACHE 1": "d:RE s:SRE s:RE",
		"SELECT nextval('s'); SELECT setval('s', 5000)":               "s:RE",

		"SELECT setval('d', max(id)) FROM t":                               "t:AS d:RE",
		"SELECT seqd.advance('d', highest())":                              "t:AS d:RE",
		"DO 'BEGIN PERFORM highest(); ALTER SEQUENCE s RESTART 9000; END'": "t:AS s:SRE",
	} {
		b.take()
		c.exec(sql)
		if got := b.take(); got != want {
			t.Errorf("%s: got the requests %q, want %q", sql, got, want)
		}
	}

	// The commit of a pipeline writes rows if it must run the query of a cursor, even after a fast-path statement.
	c.exec("CREATE FUNCTION store() RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (7) RETURNING id'")
	c.must(messages{&pgproto3.Parse{Name: "next", Query: "SELECT nextval('s')"}, &pgproto3.Sync{}})
	next := messages{&pgproto3.Bind{PreparedStatement: "next"}, &pgproto3.Execute{}, &pgproto3.Sync{}}
	for range 3 {
		c.must(next)
	}

	b.take()
	c.must(append(messages{
		&pgproto3.Parse{Query: "DECLARE held CURSOR WITH HOLD FOR SELECT store()"}, &pgproto3.Bind{}, &pgproto3.Execute{},
	}, next...))
	if got, want := b.take(), "s:RE+t:RE"; got != want {
		t.Errorf("a cursor WITH HOLD: got the requests %q, want %q", got, want)
	}
}
