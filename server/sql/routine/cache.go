package routine

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// The cache is emptied when it reaches one of these limits.
const (
	maxBodies     = 256
	maxCacheBytes = 4 << 20
)

// body is a compiled function in any language.
type body interface {
	Run(s spi.Session, call *spi.Call) (pgtypes.Value, error)
	Size() int
	Close()
}

// cache holds the compiled functions for one version of the catalog.
type cache struct {
	database *engine.Database
	entries  map[cacheKey][]*entry // a polymorphic function has one entry for each set of types
	count    int
}

// cacheKey identifies a function. A trigger function is compiled once for each table.
type cacheKey struct{ function, table engine.OID }

// entry is a compiled function.
type entry struct {
	body  body
	call  spi.Call // the function and the types for which the body was compiled
	users int      // the cache and each running call
}

// fits reports whether the entry can run a call. The function must be compared, because a running statement keeps
// calling the version that it started with, even if that version has been replaced.
func (e *entry) fits(call *spi.Call) bool {
	a, b := e.call.Function, call.Function
	return (a == b ||
		(a.Body == b.Body && a.Standard == b.Standard && a.Language == b.Language && a.Volatility == b.Volatility &&
			slices.Equal(a.Params, b.Params))) &&
		e.call.Result.Equal(&call.Result) &&
		slices.EqualFunc(e.call.Params, call.Params, func(a, b spi.Type) bool { return a.Equal(&b) })
}

// compiled returns the compiled function for a call. The caller must release it.
func (r *Runner) compiled(call *spi.Call) (*entry, error) {
	c := &r.cache
	key := cacheKey{function: call.Function.OID}
	if call.Trigger != nil {
		key.table = call.Trigger.Table.OID
	}

	db := r.session.Database()
	if db != c.database {
		r.DropCache()
	}

	for _, e := range c.entries[key] {
		if e.fits(call) {
			e.users++
			return e, nil
		}
	}

	if c.count >= maxBodies || r.bytes > maxCacheBytes {
		r.DropCache()
	}

	b, err := r.compile(call)
	if err != nil {
		return nil, err
	}

	e := &entry{body: b, call: spi.Call{Function: call.Function, Params: call.Params, Result: call.Result}, users: 1}
	r.bytes += int64(b.Size())
	if err := r.host.Reserve(); err != nil {
		r.release(e)
		return nil, err
	}
	if c.entries == nil {
		c.entries = map[cacheKey][]*entry{}
	}

	c.database = db
	c.entries[key] = append(c.entries[key], e)
	c.count++
	e.users++
	return e, nil
}

func (r *Runner) release(e *entry) {
	e.users--
	if e.users == 0 {
		e.body.Close()
		r.bytes -= int64(e.body.Size())
	}
}

// DropCache discards the compiled functions. A running function is discarded when it returns. r may be nil.
func (r *Runner) DropCache() {
	if r == nil {
		return
	}

	for _, list := range r.cache.entries {
		for _, e := range list {
			r.release(e)
		}
	}

	r.cache = cache{}
}
