package target

import (
	"errors"
	"sync"

	"seqd/cmd/e2e/harness/seqdserver"
)

// instance is a seqd server or cluster that a pool can reuse.
type instance struct {
	nodes   []*seqdserver.Server
	cluster *seqdserver.Cluster // Nil for a single server.
	looks   string              // Result of renew in the initial state.
	term    int                 // Initial Raft term; 0 if there is only one voter.
}

// renew removes all sessions and objects, and waits until every node has applied the changes.
func (x *instance) renew() (looks string, err error) {
	if looks, err = renew(x.nodes[0].DSN()); err != nil || x.cluster == nil {
		return looks, err
	}
	return looks, x.cluster.AwaitApplied()
}

func (x *instance) each(f func(*seqdserver.Server) error) (err error) {
	for _, s := range x.nodes {
		err = errors.Join(err, f(s))
	}
	return err
}

func (x *instance) close() error { return x.each((*seqdserver.Server).Close) }

// pool holds the instances that no case is using. The objects of the previous case are dropped when an instance is
// reused, and the instance is replaced if that does not restore its initial state.
type pool struct {
	mu   sync.Mutex
	idle []*instance
}

// take removes and returns an idle instance, or nil if there is none.
func (p *pool) take() (x *instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.idle); n > 0 {
		x = p.idle[n-1]
		p.idle = p.idle[:n-1]
	}
	return x
}

// get returns an instance in its initial state. It calls start if none can be reused.
func (p *pool) get(start func() (*instance, error)) (*instance, error) {
	for x := p.take(); x != nil; x = p.take() {
		if looks, err := x.renew(); err == nil && looks == x.looks {
			return x, nil
		}
		if err := x.close(); err != nil {
			return nil, err
		}
	}

	x, err := start()
	if err != nil {
		return nil, err
	}
	if x.looks, err = x.renew(); err != nil {
		return nil, errors.Join(err, x.close())
	}

	return x, nil
}

// release keeps an instance for the next case if reuse is true, and otherwise closes it. It returns an error if a node
// has exited unexpectedly, because a case must never cause that.
func (p *pool) release(x *instance, reuse bool) error {
	if died := x.each((*seqdserver.Server).CheckRunning); died != nil || !reuse {
		return errors.Join(died, x.close())
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.idle = append(p.idle, x)
	return nil
}

// Close implements Target. All Envs must be closed first.
func (p *pool) Close() (err error) {
	for x := p.take(); x != nil; x = p.take() {
		err = errors.Join(err, x.close())
	}
	return err
}
