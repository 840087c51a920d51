package waitgraph

import (
	"fmt"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv"
	"seqd/engine"
	"seqd/server/sql/query"
)

const (
	use   = "RowExclusiveLock"
	alter = "ShareRowExclusiveLock"
)

func holds(pid int32, relation engine.OID, mode string) query.Lock {
	return query.Lock{Type: "relation", PID: pid, Relation: relation, Mode: mode, Granted: true}
}

// wants returns a request. A lower process ID has waited longer.
func wants(pid int32, relation engine.OID, mode string) query.Lock {
	return query.Lock{Type: "relation", PID: pid, Relation: relation, Mode: mode, WaitStart: int64(pid)}
}

func wantsRow(pid int32, blockers ...int32) query.Lock {
	return query.Lock{Type: "transactionid", PID: pid, Mode: "ShareLock", WaitStart: int64(pid), Blockers: blockers}
}

func TestByRoot(t *testing.T) {
	for _, c := range []struct {
		name, want string
		locks      []query.Lock
	}{
		{"no waits", "", []query.Lock{holds(1, 1, use)}},
		{"a queue behind ALTER", "9: 2 3 4",
			[]query.Lock{wants(4, 1, use), wants(3, 1, use), wants(2, 1, alter), holds(9, 1, use)}},
		{"a chain", "9: 1 2",
			[]query.Lock{wants(1, 1, use), holds(2, 1, alter), wants(2, 2, use), holds(9, 2, alter)}},
		{"two roots", "9: 2 3; 8: 1",
			[]query.Lock{holds(8, 1, alter), wants(1, 1, use), holds(9, 2, alter), wants(2, 2, use), wants(3, 2, use)}},
		{"an upgrade", "9: 1", []query.Lock{holds(1, 1, use), wants(1, 1, alter), holds(9, 1, use)}},
		{"several holders", "8 shared: 1", []query.Lock{holds(8, 1, use), holds(9, 1, use), wants(1, 1, alter)}},
		{"a holder in two modes", "9: 1", []query.Lock{holds(9, 1, use), holds(9, 1, alter), wants(1, 1, alter)}},
		{"a deadlock", "0 deadlock: 1 2 3", []query.Lock{
			holds(1, 1, alter), holds(2, 2, alter), wants(1, 2, use), wants(2, 1, use), wants(3, 1, use)}},
		{"no holder", "0: 1 2", []query.Lock{wants(1, 1, alter), wants(2, 1, use)}},
		{"rows", "9: 1 2 3", []query.Lock{wantsRow(1, 9), wantsRow(2, 1, 9), wantsRow(3, 2)}},
		{"a shared row", "8 shared: 1", []query.Lock{wantsRow(1, 8, 9)}},
		{"a row without a holder", "0: 1", []query.Lock{wantsRow(1)}},
	} {
		var got []string
		for _, g := range ByRoot(c.locks) {
			text := fmt.Sprint(g.Root)
			if g.Shared {
				text += " shared"
			}
			if g.Deadlock {
				text += " deadlock"
			}

			text += ":"
			for _, w := range g.Waits {
				text += fmt.Sprint(" ", w.PID)
			}
			got = append(got, text)
		}

		if got := strings.Join(got, "; "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestLongQueue has a billion pairs of a request and a lock that blocks it.
func TestLongQueue(t *testing.T) {
	const waiters = 50_000
	locks := []query.Lock{holds(-1, 1, alter)}
	for pid := range int32(waiters) {
		locks = append(locks, wants(pid+1, 1, alter))
	}

	if groups := ByRoot(locks); len(groups) != 1 || groups[0].Root != -1 || len(groups[0].Waits) != waiters {
		t.Errorf("%d groups", len(groups))
	}
}

func TestConfirm(t *testing.T) {
	const began = 5
	earlier := ByRoot([]query.Lock{holds(1, 7, alter), wants(2, 7, alter), wants(3, 7, alter)})
	for name, c := range map[string]struct {
		locks []query.Lock
		root  int32
	}{
		"the same holder":      {[]query.Lock{holds(1, 7, alter), wants(3, 7, alter)}, 1},
		"the next one's turn":  {[]query.Lock{holds(2, 7, alter), wants(3, 7, alter)}, 0},
		"its own second turn":  {[]query.Lock{holds(1, 7, alter), wants(began+1, 7, alter)}, 0},
		"another lock":         {[]query.Lock{holds(1, 8, alter), wants(3, 8, alter)}, 0},
		"an apparent deadlock": {[]query.Lock{wantsRow(2, 3), wantsRow(3, 2)}, 0},
	} {
		groups := ByRoot(c.locks)
		Confirm(groups, earlier, began)
		if g := groups[0]; g.Root != c.root || g.Deadlock {
			t.Errorf("%s: got %+v, want the root %d", name, g, c.root)
		}
	}
}
