package target

import "sync"

// pool holds the servers that no case is using.
type pool[T any] struct {
	mu   sync.Mutex
	list []T
}

// take removes and returns an idle server. It returns false if there is none.
func (p *pool[T]) take() (x T, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.list) == 0 {
		return x, false
	}
	x = p.list[len(p.list)-1]
	p.list = p.list[:len(p.list)-1]
	return x, true
}

func (p *pool[T]) put(x T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = append(p.list, x)
}
