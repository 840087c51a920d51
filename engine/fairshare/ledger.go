package fairshare

import (
	"fmt"
	"sync"

	"seqd/engine"
)

// Use is a role's use of a limit.
type Use struct {
	Owned   int64 // Size of the role's data, in bytes.
	Taken   int64 // The part of Owned that the role has added while the limit was exceeded, in bytes.
	Largest bool  // No role owns more.
}

// Describe returns text for the detail of an error, about a role that cannot add growth bytes.
func (l Limit) Describe(c *engine.Catalog, role engine.OID, u Use, growth int64) string {
	who := "Objects without an owner use"
	rank := ""
	if r, ok := c.RoleByOID(role); ok {
		who = fmt.Sprintf("The objects of role \"%s\" use", r.Name)
		if u.Largest {
			rank = ", more than those of any other role"
		}
	}

	percent := func(bytes int64) float64 { return 100 * float64(bytes) / float64(l) }
	text := fmt.Sprintf("%s about %.0f%% of the limit%s.", who, percent(u.Owned), rank)
	if percent(growth) >= 1 {
		text += fmt.Sprintf(" This session needs another %.0f%%.", percent(growth))
	}

	return text
}

// Ledger holds the last measurement of what each role owns, and derives from successive measurements which roles have
// used the reserve. It is not replicated, so after a restart the roles divide the rest of the reserve again. The zero
// value is ready for use. A Ledger is safe for concurrent use.
type Ledger struct {
	mu             sync.Mutex
	owned, taken   map[engine.OID]int64
	total, largest int64
}

// Record stores a measurement of the total and of each role's data, in bytes. It keeps the map.
func (g *Ledger) Record(l Limit, total int64, owned map[engine.OID]int64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	taken := map[engine.OID]int64{}
	excess := max(0, total-int64(l))
	var sum, largest int64
	for role, bytes := range owned {
		largest = max(largest, bytes)
		if n := g.taken[role] + bytes - g.owned[role]; n > 0 && g.owned != nil {
			taken[role] = n
			sum += n
		}
	}

	if sum > excess { // The rest of the growth has fitted below the limit.
		for role, n := range taken {
			taken[role] = int64(float64(n) * float64(excess) / float64(sum))
		}
	}

	g.owned = owned
	g.taken = taken
	g.total = total
	g.largest = largest
}

// Outdated reports whether the total has changed so much that the roles must be measured again. A measurement is slow,
// but only 64 are needed while the reserve fills.
func (g *Ledger) Outdated(l Limit, total int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.owned == nil || max(total-g.total, g.total-total) > l.Size()/64
}

// Use estimates a role's use at the given total. All growth since the last measurement is attributed to the role.
func (g *Ledger) Use(role engine.OID, total int64) Use {
	g.mu.Lock()
	defer g.mu.Unlock()
	growth := max(0, total-g.total)
	return Use{
		Owned:   g.owned[role] + growth,
		Taken:   g.taken[role] + growth,
		Largest: g.largest > 0 && g.owned[role] == g.largest,
	}
}
