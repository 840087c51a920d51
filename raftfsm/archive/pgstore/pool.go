package pgstore

import "sync"

// pool holds at most one idle connection for each server. It passes a survey's connection to the call that acts on the
// result, which thus reaches the same server, and keeps a leader's connection between its appends. The zero value is
// empty.
type pool struct {
	mu    sync.Mutex
	conns map[string]*conn
}

// takeSpare removes the server's idle connection from the pool, and returns it. It returns nil if there is none, or if
// the connection is kept for the next append.
func (p *pool) takeSpare(server string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()

	c := p.conns[server]
	if c == nil || c.appends {
		return nil
	}

	delete(p.conns, server)
	return c
}

// takeForAppend returns a connection or nil, and closes those to other servers.
func (p *pool) takeForAppend(server string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()

	c := p.conns[server]
	delete(p.conns, server)

	for _, other := range p.conns {
		go other.close()
	}
	clear(p.conns)

	return c
}

// put keeps c for the next call, or closes it if its last call has failed. If the server already has an idle
// connection, one of the two is closed (see exchange). The caller must not use c afterward.
func (p *pool) put(server string, c *conn, failure error) {
	if failure == nil {
		c = p.exchange(server, c)
	}
	if c != nil {
		c.close()
	}
}

// exchange offers c to the pool, and returns the connection that is left over, if any, which the caller must close. An
// idle connection to the same server is replaced only if c has appended.
func (p *pool) exchange(server string, c *conn) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()

	old := p.conns[server]
	if old != nil && !c.appends {
		return c
	}

	if p.conns == nil {
		p.conns = map[string]*conn{}
	}
	p.conns[server] = c
	return old
}

func (p *pool) closeAll() {
	p.mu.Lock()
	conns := p.conns
	p.conns = nil
	p.mu.Unlock()

	for _, c := range conns {
		c.close()
	}
}
