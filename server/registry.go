package server

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"math"
	"sync"

	"seqd/protocol/sqlstate"
)

// registry assigns a process ID to each session, limits the number of sessions, and finds the target of a
// CancelRequest. The session list that is visible to SQL is kept separately, in session.Directory.
type registry struct {
	mu       sync.Mutex
	max      int // see Config.MaxConnections
	reserved int // see Config.ReservedConnections
	internal int // number of clients of class Internal
	closed   bool
	clients  map[uint32]*Client
	users    map[string]int        // number of sessions for each user
	pid      func(n uint32) uint32 // see Cluster.PID
	serial   uint32                // the next argument of pid
}

// newRegistry returns a registry whose process IDs start at a random number, so that they are unlikely to collide with
// IDs from before a restart.
func newRegistry(limit, reserved int) *registry {
	var seed [4]byte
	rand.Read(seed[:]) // never fails

	return &registry{
		max:      limit,
		reserved: reserved,
		clients:  map[uint32]*Client{},
		users:    map[string]int{},
		pid:      func(n uint32) uint32 { return n%math.MaxInt32 + 1 },
		serial:   binary.BigEndian.Uint32(seed[:]) >> 10,
	}
}

func (r *registry) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.clients)
}

// add assigns a process ID to c and returns the number of sessions that c's user has, including this one. It
// returns an error if the session limit is reached or the server is closing.
func (r *registry) add(c *Client) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.closed {
		return 0, sqlstate.Fatalf(sqlstate.CannotConnectNow, "the database system is shutting down")
	}
	if err := r.checkRoom(c.class); err != nil {
		return 0, err
	}

	if c.class == Internal {
		r.internal++
	}

	c.PID = r.nextPID()
	r.clients[c.PID] = c
	r.users[c.user]++
	return r.users[c.user], nil
}

// checkRoom returns an error if there is no room for a session of the given class. The caller must hold r.mu.
func (r *registry) checkRoom(class Class) error {
	used := len(r.clients) - r.internal
	if class == Internal {
		used = r.internal
	}

	switch {
	case used >= r.max+r.reserved:
		return sqlstate.Fatalf(sqlstate.TooManyConnections, "sorry, too many clients already")
	case used >= r.max && class == Ordinary:
		return sqlstate.Fatalf(sqlstate.TooManyConnections,
			"remaining connection slots are reserved for non-replication superuser connections").
			WithHint("Close unused connections, or increase --max-connections. A superuser can list the sessions in pg_stat_activity.")
	}

	return nil
}

// nextPID returns an unused process ID. It fits in a positive int4, because clients read it as that type.
func (r *registry) nextPID() uint32 {
	for {
		pid := r.pid(r.serial)
		r.serial++
		if _, taken := r.clients[pid]; !taken {
			return pid
		}
	}
}

func (r *registry) remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.clients, c.PID)
	if c.class == Internal {
		r.internal--
	}

	if r.users[c.user] > 1 {
		r.users[c.user]--
	} else {
		delete(r.users, c.user)
	}
}

// authorize returns the target of a CancelRequest, or nil if the process ID is unknown or the key is wrong.
func (r *registry) authorize(pid uint32, key []byte) *Client {
	r.mu.Lock()
	c := r.clients[pid]
	r.mu.Unlock()

	if c == nil || subtle.ConstantTimeCompare(c.Secret, key) != 1 {
		return nil
	}

	return c
}

// close returns the registered clients, and prevents further clients from being registered.
func (r *registry) close() []*Client {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.closed = true
	all := make([]*Client, 0, len(r.clients))
	for _, c := range r.clients {
		all = append(all, c)
	}

	return all
}
