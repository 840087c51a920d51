package engine

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// randomKeyCalls returns calls of every kind, in runs on one sequence. The sequence keyedNew does not exist.
func randomKeyCalls(rng *rand.Rand) []KeyCall {
	key := func() string { return fmt.Sprint(rng.IntN(2) * rng.IntN(30)) } // The key "0" is soon exhausted.
	request := func() string { return fmt.Sprint(rng.IntN(20)) }

	oid := keyedA
	calls := make([]KeyCall, rng.IntN(80))
	for i := range calls {
		if rng.IntN(8) == 0 {
			oid = []OID{keyedA, keyedA, keyedB, keyedNew}[rng.IntN(4)]
		}

		call := keyCall(oid)
		switch kind := rng.IntN(4); kind {
		case 0:
			call = keyCall(oid, key())
		case 1:
			call = requestCall(oid, key(), request())
		default:
			for range rng.IntN(5) {
				call.Keys = append(call.Keys, key())
				if kind == 2 {
					call.Requests = append(call.Requests, request())
				}
			}
		}

		call.Chained = rng.IntN(2) == 0
		call.Exempt = rng.IntN(10) == 0
		calls[i] = call
	}

	return calls
}

// applySingly gives each call a command of its own, as a client without a pipeline would.
func (s *keyStore) applySingly(c *Allocate) []KeyResult {
	limit := s.KeyUsage().Bytes + c.Room
	results := make([]KeyResult, len(c.Calls))
	for i, call := range c.Calls {
		if call.Chained && i > 0 && results[i-1].Err != nil {
			results[i].Err = sqlstate.New(sqlstate.InFailedSQLTransaction, "an earlier call has failed")
			continue
		}

		single := &Allocate{Calls: []KeyCall{call}, Seed: c.Seed, Room: limit - s.KeyUsage().Bytes}
		results[i] = s.apply(single).Keys[0]
	}

	return results
}

// keyContents returns everything that the store knows about keys, in a comparable form.
func (s *keyStore) keyContents() []any {
	contents := []any{s.KeyUsage()}
	sets, _ := s.StoredKeys()
	for _, x := range sets {
		header := counters.Encode([]*counters.Set{x.Set}, func(n counters.Node) {
			contents = append(contents, n.Children, string(n.Entries))
		})
		contents = append(contents, x.ID, header)
	}

	return contents
}

// TestMergedCallsEqualSingleCalls checks that sharing a command changes no call's values, error or use of memory.
func TestMergedCallsEqualSingleCalls(t *testing.T) {
	const commands = 20
	seen := map[sqlstate.Code]bool{}

	for seed := range testskip.Seeds(t, testskip.Count(t, 10, 300)) {
		rng := rand.New(rand.NewPCG(seed, 1))
		merged := newKeyStore(t)
		single := newKeyStore(t)
		restoreAt := rng.IntN(commands)

		for i := range commands {
			if i == restoreAt { // This gives keyedA a key offset, and leaves keyedB suspended.
				for _, s := range []*keyStore{merged, single} {
					s.SuspendKeys()
					tx := s.begin()
					s.ok(tx.ResumeKeys(s.seq(keyedA), 5))
					s.commit(tx, "")
				}
			}

			c := &Allocate{Calls: randomKeyCalls(rng), Seed: counters.Seed{byte(i + 1)}, Room: rng.Int64N(700) - 100}
			got := merged.apply(c).Keys
			for j, want := range single.applySingly(c) {
				if !reflect.DeepEqual(got[j], want) {
					t.Fatalf("seed %d, command %d: call %+v returned %+v, want %+v", seed, i, c.Calls[j], got[j], want)
				}
				if want.Err != nil {
					seen[want.Err.Code] = true
				}
			}

			if got, want := merged.keyContents(), single.keyContents(); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, command %d: the store has\n%v\nwant\n%v", seed, i, got, want)
			}
		}
	}

	for _, code := range []sqlstate.Code{"2200H", "25P02", "42P01", "53200", "55000"} {
		if !seen[code] {
			t.Errorf("no call failed with %s", code)
		}
	}
}
