package tail

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// TestSalvageYieldsPrefix crashes random appends and checkpoints at every step, and then damages every sector.
func TestSalvageYieldsPrefix(t *testing.T) {
	testskip.Sequential(t)

	// A seed selects one of 40 steps and one of 4 workloads. The short form has each step once.
	short := testskip.Shortened(t, testskip.MoreCases)
	for seed := range uint64(160) {
		if short && seed%4 != seed/40 {
			continue
		}

		d, l, _ := start(t, 0, seed >= 80)
		d.rng = rand.New(rand.NewPCG(seed, 5))
		d.faults[d.steps+1+int(seed%40)] = powerLoss
		rng := rand.New(rand.NewPCG(seed/40, 6))
		for i := uint64(2); !d.crashed; i++ {
			err := l.StoreLog(entry(i, 1, rng.IntN([]int{100, 14000, 100, 100}[i%(2+seed/40%2*2)])))
			if !errors.Is(err, errCrashed) {
				must.OK(t, err)
			}
			runBackground()
		}

		l, err := d.open()
		must.OK(t, err)
		want := readAll(t, l)
		for at := 0; at < len(d.cache); at += sectorSize {
			flipped := bytes.Clone(d.cache)
			zeroed := bytes.Clone(d.cache)
			flipped[at+rng.IntN(sectorSize)] ^= 1
			clear(zeroed[at:min(at+BlockSize, len(zeroed))])

			for kind, file := range [][]byte{flipped, zeroed, d.cache[:at+7]} {
				s, complete, err := salvage(d, file, small)
				must.OK(t, err)
				got := readAll(t, s)
				least := len(d.entries)
				if complete || (!l.divided && at >= l.end*BlockSize) {
					least = len(want)
				}
				if len(got) < least || len(got) > len(want) || !sameEntries(got, want[:len(got)]) {
					t.Fatalf("seed %d, damage %d at offset %d: got %d of %d entries, want a prefix of at least %d",
						seed, kind, at, len(got), len(want), least)
				}
			}
		}
	}
}

// TestSalvageIsExact checks that a damaged sector loses no earlier record, and that an unused one causes no doubt.
func TestSalvageIsExact(t *testing.T) {
	testskip.Sequential(t)

	for i := range 2 * small.blocks {
		records := i % small.blocks
		d, _, entries := start(t, uint64(records), i >= small.blocks)
		for at := 0; at < len(d.cache); at += sectorSize {
			file := bytes.Clone(d.cache)
			want := entries
			file[at] ^= 1
			if block := at / BlockSize; 1 <= block && block <= records {
				want = entries[:block]
			}

			l, complete, err := salvage(d, file, small)
			must.OK(t, err)
			if got := readAll(t, l); !sameEntries(got, want) || complete != (at > 0 && len(want) == len(entries)) {
				t.Errorf("%d records, offset %d: got %d entries, want %d; complete is %v",
					records, at, len(got), len(want), complete)
			}
		}
	}
}

func TestSalvageIgnoresUnrelatedRecords(t *testing.T) {
	ignored := func(what string, body *disk, file []byte) {
		l, complete, err := salvage(body, file, small)
		must.OK(t, err)
		if complete || len(l.Pending()) > 0 {
			t.Errorf("%s: got %d entries; complete is %v", what, len(l.Pending()), complete)
		}
	}

	d, l, _ := started(t, 2)
	other, _, _ := started(t, 2)
	ignored("another log's file", d, other.cache)
	must.OK(t, l.DeleteRange(2, 3))
	clear(d.cache[:sectorSize])
	ignored("deleted entries without a header", d, d.cache)
	must.OK(t, l.Checkpoint())
	old := d.body()
	must.OK(t, errors.Join(l.StoreLog(entry(2, 2, 1<<16)), l.StoreLog(entry(3, 2, 1))))
	ignored("a body that lacks a large entry", old, d.cache)
}
