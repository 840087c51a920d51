package server

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"math"
	"sync"

	"seqd/protocol/sqlstate"
)

// registry gives each session its process ID, bounds how many there are, and finds the one that a
// CancelRequest is for. What SQL sees of the sessions is in session.Directory.
type registry struct {
	mu      sync.Mutex
	max     int
	closed  bool
	clients map[uint32]*Client
	users   map[string]int // number of sessions by user
	lastPID uint32
}

// newRegistry starts counting process IDs at a random number below 2^20. So a process ID of an
// earlier run is unlikely to be one of this run.
func newRegistry(limit int) *registry {
	var seed [4]byte
	rand.Read(seed[:]) // never fails
	return &registry{
		max: limit, clients: map[uint32]*Client{}, users: map[string]int{},
		lastPID: binary.BigEndian.Uint32(seed[:]) >> 12,
	}
}

func (r *registry) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.clients)
}

// add gives c a process ID, and returns how many sessions c's user has now. It refuses c if there
// are too many sessions or the server is closing.
func (r *registry) add(c *Client) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, sqlstate.Fatalf(sqlstate.CannotConnectNow, "the database system is shutting down")
	}
	if len(r.clients) >= r.max {
		return 0, sqlstate.Fatalf(sqlstate.TooManyConnections, "sorry, too many clients already")
	}
	c.PID = r.nextPID()
	r.clients[c.PID] = c
	r.users[c.user]++
	return r.users[c.user], nil
}

// nextPID returns a free process ID. It is positive as an int4, because clients read it as one.
func (r *registry) nextPID() uint32 {
	for {
		r.lastPID = r.lastPID%math.MaxInt32 + 1
		if _, taken := r.clients[r.lastPID]; !taken {
			return r.lastPID
		}
	}
}

func (r *registry) remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.clients, c.PID)
	if user := c.user; r.users[user] > 1 {
		r.users[user]--
	} else {
		delete(r.users, user)
	}
}

// authorize returns the client that a CancelRequest is for. It returns nil if there is none with
// this process ID, or the key is wrong.
func (r *registry) authorize(pid uint32, key []byte) *Client {
	r.mu.Lock()
	c := r.clients[pid]
	r.mu.Unlock()
	if c == nil || subtle.ConstantTimeCompare(c.Secret, key) != 1 {
		return nil
	}
	return c
}

// close makes add refuse everybody from now on, and returns the clients that have sessions.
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
