package target

import "sync"

// pool has the servers that no case uses at the moment.
type pool[T any] struct {
	mu   sync.Mutex
	list []T
}

// take returns one of them, and false if there is none.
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
