package fairshare

import (
	"maps"
	"slices"
	"testing"

	"seqd/engine"
)

const testLimit Limit = 1_000_000

// store is a limit whose roles grow in steps of 100 bytes.
type store struct {
	ledger Ledger
	owned  map[engine.OID]int64
	total  int64
}

func (s *store) grow(role engine.OID) bool {
	const step = 100
	if excess := s.total + step - int64(testLimit); excess > 0 {
		if s.ledger.Outdated(testLimit, s.total) {
			s.ledger.Record(testLimit, s.total, maps.Clone(s.owned))
		}
		if excess > testLimit.ForRole(s.ledger.Use(role, s.total), step) {
			return false
		}
	}

	s.owned[role] += step
	s.total += step
	return true
}

// fill lets the roles grow in turn until all are rejected, and returns their growth.
func (s *store) fill(roles ...engine.OID) int64 {
	start := s.total
	for before := int64(-1); before != s.total; {
		before = s.total
		for _, role := range roles {
			s.grow(role)
		}
	}

	return s.total - start
}

func TestCarelessRolesLeaveRoom(t *testing.T) {
	for name, careless := range map[string]func(*store){
		"one":          func(s *store) { s.fill(2) },
		"two together": func(s *store) { s.fill(2, 3) },
		"two in turn": func(s *store) {
			s.fill(2)
			s.fill(3)
			s.fill(2)
		},
		"five": func(s *store) { s.fill(2, 3, 4, 5, 6) },
		"with restart": func(s *store) {
			s.fill(2, 3)
			s.ledger = Ledger{}
			s.fill(2, 3)
		},
	} {
		for _, percent := range []int64{0, 2, 20, 40} {
			owned := int64(testLimit) * percent / 100
			s := &store{owned: map[engine.OID]int64{1: owned}, total: owned}
			careless(s)

			if s.total < int64(testLimit) {
				t.Errorf("%s: only %d bytes fit", name, s.total)
			}
			if got := s.fill(1); got < int64(testLimit)/200 || s.total > int64(testLimit)+testLimit.Size() {
				t.Errorf("%s: a role with %d%% could add %d bytes, to a total of %d", name, percent, got, s.total)
			}
		}
	}
}

func TestLargestUserIsRejectedFirst(t *testing.T) {
	s := &store{owned: map[engine.OID]int64{1: 200_000, 2: 450_000, 3: 350_000}, total: int64(testLimit)}
	for s.grow(1) && s.grow(3) && s.grow(2) {
	}
	if s.grow(2) || !s.grow(1) || !s.grow(3) || !s.ledger.Use(2, s.total).Largest || s.ledger.Use(1, s.total).Largest {
		t.Errorf("the first rejection came at %v", s.owned)
	}
}

func TestReserveIsForgottenBelowTheLimit(t *testing.T) {
	s := &store{owned: map[engine.OID]int64{1: 200_000}, total: 200_000}
	s.fill(2)
	first := s.fill(1)
	s.total = s.owned[1]
	s.owned[2] = 0
	s.fill(3)

	if second := s.fill(1); second < first*3/4 {
		t.Errorf("the role could add %d bytes, and the next time %d", first, second)
	}
}

func TestShed(t *testing.T) {
	for name, c := range map[string]struct {
		entries []Entry
		want    []int
	}{
		"below the limit":  {[]Entry{{1, 50}, {2, 100}}, nil},
		"a quiet role":     {[]Entry{{1, 30}, {2, 50}, {2, 50}, {2, 50}}, []int{1}},
		"two large roles":  {[]Entry{{1, 30}, {2, 50}, {3, 50}, {2, 50}, {3, 50}}, []int{1, 2}},
		"dropped objects":  {[]Entry{{1, 100}, {engine.InvalidOID, 100}}, []int{1}},
		"many equal roles": {[]Entry{{1, 50}, {2, 50}, {3, 50}, {4, 50}}, []int{0}},
	} {
		if got := Shed(c.entries, 160); !slices.Equal(got, c.want) {
			t.Errorf("%s: drops %v, want %v", name, got, c.want)
		}
	}
}

// Applications often write to small objects that one large role owns.
func TestSmallObjectWorksBesideMediumRoles(t *testing.T) {
	const l = Limit(64 << 20)
	var excess int64
	medium := [2]Use{{Owned: int64(l) / 10}, {Owned: int64(l) / 10}}
	for i := range 100_000 {
		if u := &medium[i%2]; excess+100 <= l.ForRole(*u, 100) {
			excess += 100
			u.Owned += 100
			u.Taken += 100
		}
	}

	if room := l.ForSmallObject(Use{Owned: int64(l) * 8 / 10}, 100); excess <= l.ForLargeOwner() || room < excess+100 {
		t.Errorf("the limit is exceeded by %d bytes, and a small object may exceed it by %d", excess, room)
	}
}
