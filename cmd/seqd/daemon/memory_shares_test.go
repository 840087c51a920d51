package daemon

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
	"seqd/server/sql/budget"
)

var defaultMemoryOptions = &config.Serve{MemoryFlags: config.MemoryFlags{TableMemory: 64 << 20}}

// roomForSessions returns the limit that the backstop sets for all sessions if other data uses the given bytes.
func roomForSessions(memory, other int64) int64 {
	n := budget.NewNode(memory, memory, 1)
	n.WatchHeap(budget.Heap{
		Limit:       heapLimit(memory),
		Live:        func() int64 { return other },
		Pinned:      func() {},
		DropCaches:  func() {},
		ShedSuspect: func(budget.Shortage, bool) budget.Outcome { return budget.Spared },
	})
	n.Collected()
	return n.Stats().Limit
}

func TestDefaultSharesAddUp(t *testing.T) {
	cfg := defaultMemoryOptions
	for _, memory := range []int64{1 << 30, 3 << 29, 2 << 30, 8 << 30, 256 << 30} {
		stored := maxStoredData(cfg, memory)
		indexes := indexLimit(memory, int64(cfg.TableMemory))
		if sessions, _ := defaultQueryMemory(memory); roomForSessions(memory, stored) < sessions {
			t.Errorf("%d MiB: stored data leaves less than --query-memory", memory>>20)
		}
		if room := roomForSessions(memory, stored+indexes); room < memory/16 {
			t.Errorf("%d MiB: stored data and indexes leave only %d MiB for sessions", memory>>20, room>>20)
		}
		if 2*stored > memory/4*3 {
			t.Errorf("%d MiB: two copies of the stored data need %d MiB", memory>>20, 2*stored>>20)
		}
	}
}

func TestStoredDataFits(t *testing.T) {
	for _, x := range []struct {
		cfg    *config.Serve
		memory int64
		want   bool
	}{
		{defaultMemoryOptions, 512 << 20, true},
		{defaultMemoryOptions, 256 << 20, false},
		{&config.Serve{MemoryFlags: config.MemoryFlags{TableMemory: 16 << 20}}, 256 << 20, true},
		{&config.Serve{MemoryFlags: config.MemoryFlags{KeyMemory: 512 << 20}}, 1 << 30, false},
		{&config.Serve{MemoryFlags: config.MemoryFlags{TableMemory: 1<<62 - 1, CatalogMemory: 1<<62 - 1}},
			1 << 30, false},
	} {
		if got := storedDataFits(x.cfg, x.memory); got != x.want {
			t.Errorf("%d bytes of stored data in %d MiB: got %t", maxStoredData(x.cfg, x.memory), x.memory>>20, got)
		}
	}
}

// docs/install.md says to add five times --key-memory to the gibibyte of a node. That must not cause a warning.
func TestPlannedMemoryFits(t *testing.T) {
	for _, keys := range []config.Bytes{64 << 20, 1 << 30, 100 << 30} {
		cfg := *defaultMemoryOptions
		cfg.KeyMemory = keys
		if !storedDataFits(&cfg, 1<<30+5*int64(keys)) {
			t.Errorf("%d MiB of key memory do not fit", keys>>20)
		}
	}
}

func TestMemoryBudgetIsDocumented(t *testing.T) {
	const memory = 1 << 30
	page, err := os.ReadFile("../../../server/sql/budget/doc.go")
	if err != nil {
		t.Fatal(err)
	}

	stored := maxStoredData(defaultMemoryOptions, memory)
	for name, bytes := range map[string]int64{
		"Object definitions (": catalogMemory(defaultMemoryOptions, memory),
		"Keys and requests (":  keyMemory(defaultMemoryOptions, memory),
		"Stored data, total":   stored,
		"Sessions (":           roomForSessions(memory, stored),
	} {
		_, row, _ := strings.Cut(string(page), "\n//\t"+name)
		row, _, _ = strings.Cut(row, "\n")
		if want := fmt.Sprintf("%d MiB", bytes>>20); !strings.Contains(row, want) {
			t.Errorf("the row %q of server/sql/budget/doc.go does not say %s", name+row, want)
		}
	}
}
