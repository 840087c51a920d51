package daemon

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/engine/fairshare"
	"seqd/server/sql/budget"
)

var defaultMemoryOptions = &config.Serve{TableMemory: 64 << 20}

// advisedMemoryOptions are those that docs/reference.md advises for 512 MiB.
var advisedMemoryOptions = &config.Serve{TableMemory: 32 << 20}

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

// TestSequencesFitBesideStoredData adds the state of all sequences to full limits. The backstop may then have to lower
// the limit for sessions, and to discard indexes, but the largest statement must still fit.
func TestSequencesFitBesideStoredData(t *testing.T) {
	for memory, cfg := range map[int64]*config.Serve{
		512 << 20: advisedMemoryOptions,
		1 << 30:   defaultMemoryOptions,
		2 << 30:   defaultMemoryOptions,
		256 << 30: defaultMemoryOptions,
	} {
		kept := maxStoredData(cfg, memory) + maxSequenceState(cfg, memory)
		if _, statement := defaultQueryMemory(memory); roomForSessions(memory, kept) < statement {
			t.Errorf("%d MiB: only %d MiB are left for sessions", memory>>20, roomForSessions(memory, kept)>>20)
		}
		if all := kept + indexLimit(memory, int64(cfg.TableMemory)); all > heapLimit(memory)/8*7 {
			t.Errorf("%d MiB: with indexes, the node keeps %d MiB", memory>>20, all>>20)
		}
	}
}

// TestCopiesOfTestDatabaseFit checks that a thousand copies of 60 tables cause no warning on a machine with 2 GiB, of
// which the kernel keeps a part. An ephemeral server, such as that of seqd run, has the lowest limit.
func TestCopiesOfTestDatabaseFit(t *testing.T) {
	limit := catalogMemory(&config.Serve{Ephemeral: true}, 1800<<20)
	if used := engine.SequenceStateBytes(1001 * 60); 100*used/limit >= fairshare.WarnPercent {
		t.Errorf("the sequences take %d of %d bytes", used, limit)
	}
}

func TestSequenceLimitIsDocumented(t *testing.T) {
	thousands := func(memory int64) int64 {
		return engine.SequencesThatFit(catalogMemory(defaultMemoryOptions, memory)) / 1000
	}
	each := engine.SequenceStateBytes(engine.MaxSequenceUses+1) - engine.SequenceStateBytes(engine.MaxSequenceUses)

	page, err := os.ReadFile("../../../docs/reference.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		fmt.Sprintf("%d,000 sequences with 512 MiB, and %d,000 with 1 GiB", thousands(512<<20), thousands(1<<30)),
		fmt.Sprintf("%d bytes for each sequence, and another %d for each of the first %d,000",
			each, engine.SequenceStateBytes(1)-each, engine.MaxSequenceUses/1000),
	} {
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), want) {
			t.Errorf("docs/reference.md does not say %q", want)
		}
	}
}

func TestStoredDataFits(t *testing.T) {
	for _, x := range []struct {
		cfg    *config.Serve
		memory int64
		want   bool
	}{
		{defaultMemoryOptions, 1 << 30, true},
		{defaultMemoryOptions, 512 << 20, false}, // The stored data would fit without the state of the sequences.
		{advisedMemoryOptions, 512 << 20, true},
		{defaultMemoryOptions, 256 << 20, false},
		{&config.Serve{TableMemory: 16 << 20}, 256 << 20, true},
		{&config.Serve{KeyMemory: 512 << 20}, 1 << 30, false},
		{&config.Serve{TableMemory: 1<<62 - 1, CatalogMemory: 1<<62 - 1},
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
	sequences := maxSequenceState(defaultMemoryOptions, memory)
	for name, bytes := range map[string]int64{
		"Object definitions (": catalogMemory(defaultMemoryOptions, memory),
		"Keys and requests (":  keyMemory(defaultMemoryOptions, memory),
		"Stored data, total":   stored,
		"State of sequences":   sequences,
		"Sessions (":           roomForSessions(memory, stored+sequences),
	} {
		_, row, _ := strings.Cut(string(page), "\n//\t"+name)
		row, _, _ = strings.Cut(row, "\n")
		if want := fmt.Sprintf("%d MiB", bytes>>20); !strings.Contains(row, want) {
			t.Errorf("the row %q of server/sql/budget/doc.go does not say %s", name+row, want)
		}
	}
}
