package interleave

import (
	"fmt"
	"slices"
	"strconv"
)

// lease is a lease of a worker ID. It lasts longer than a run, so only a release ends it.
type lease struct {
	event
	pool          string
	number, token int64
	releasing     int // The time at which the first release was generated, or never.
	released      int // The time at which a release was acknowledged, or never.
}

// checkLeases checks that a number has one holder at a time, and that tokens increase.
func checkLeases(leases []*lease) []violation {
	for i, a := range leases {
		for _, b := range leases[i+1:] {
			if a.pool == b.pool && a.number == b.number && b.end < a.releasing && a.end < b.releasing {
				return []violation{broken("two holders", "worker ID %d was leased at %d and at %d",
					a.number, a.start, b.start)}
			}
			if a.token == b.token || (a.before(b.event) && a.token > b.token) {
				return []violation{broken("token order", "the token %d from %d follows %d from %d",
					b.token, b.start, a.token, a.start)}
			}
		}
	}

	return nil
}

// checkListed checks that the rows of seqd.leases() have every lease that was held during the statement.
func checkListed(e *effect) {
	for _, l := range e.leases {
		row := []string{l.pool, strconv.FormatInt(l.number, 10), strconv.FormatInt(l.token, 10)}
		listed := slices.ContainsFunc(e.rows, func(r []string) bool { return slices.Equal(r, row) })
		if !listed && l.before(e.event) && l.releasing == never {
			e.violate(nil, "lost lease", "at %d, seqd.leases() lacks %v", e.start, row)
		}
	}
}

var leaseStatements = []generator{
	{"lease", leasing, 4, func(g *builder) {
		pool := pick(g.run, "p", "q")
		role := pick(g.run, "NONE", owners[0], owners[1])
		g.global("SET ROLE "+role, nil)
		g.global(fmt.Sprintf("SELECT number, token FROM seqd.lease('%s', '1 hour')", pool), func(e *effect) {
			e.leases = append(e.leases, &lease{e.event, pool, e.number(0, 0), e.number(0, 1), never, never})
		})
		g.global("RESET ROLE", nil)
	}},
	{"renew", leasing, 2, func(g *builder) {
		if len(g.leases) > 0 {
			l := pick(g.run, g.leases...)
			g.global(fmt.Sprintf("SELECT seqd.renew('%s', %d, %d)", l.pool, l.number, l.token), func(e *effect) {
				if l.released < e.start {
					e.violate(nil, "renewed after release", "at %d, the token %d was still valid", e.start, l.token)
				}
			})
		}
	}},
	{"release", leasing, 2, func(g *builder) {
		if len(g.leases) > 0 {
			l := pick(g.run, g.leases...)
			l.releasing = min(l.releasing, g.now)
			g.global(fmt.Sprintf("SELECT seqd.release('%s', %d, %d)", l.pool, l.number, l.token), func(e *effect) {
				l.released = min(l.released, e.end)
			})
		}
	}},
	{"leases", leasing, 1, listLeases},
}

func listLeases(g *builder) { g.global("SELECT pool, number, token FROM seqd.leases()", checkListed) }
