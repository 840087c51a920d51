package lease

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// check explores the model, and returns the shortest trace that ends in a violation.
func (m offlineModel) check(t *testing.T) []string {
	return exploreStates(t, m.begin(), &m, 100_000_000)
}

// The logs of the model. Each ends in a setval, which exposes a mistake in the entries before it.
var (
	setvalLog = []offlineEntry{doSetval}
	twiceLog  = []offlineEntry{doSetval, doSetval}
	raiseLog  = []offlineEntry{doLong, doSetval}
	reduceLog = []offlineEntry{doShort, doSetval}
	unsetLog  = []offlineEntry{doUnset, doSetval}
	removeLog = []offlineEntry{doRemove, doSetval}
	rejoinLog = []offlineEntry{doRemove, doJoin, doSetval}
)

// TestOfflineLeasesPreventStaleValues checks larger configurations too if SEQD_SCALE is above 1.
func TestOfflineLeasesPreventStaleValues(t *testing.T) {
	testskip.Sequential(t)

	models := map[string]offlineModel{
		"restarts":                  {period: shortPeriod, log: setvalLog, restarts: true, timed: true},
		"deposed leader":            {period: longPeriod, log: setvalLog, failovers: 1, zombies: true},
		"re-election":               {period: longPeriod, log: setvalLog, failovers: 2, timed: true},
		"two changes":               {period: longPeriod, log: twiceLog, timed: true},
		"option added":              {period: unset, log: []offlineEntry{doSetval, doLong, doSetval}},
		"period raised":             {period: shortPeriod, log: raiseLog, failovers: 1},
		"period reduced":            {period: longPeriod, log: reduceLog, failovers: 1},
		"option removed":            {period: longPeriod, log: unsetLog},
		"member removed":            {period: longPeriod, log: removeLog, failovers: 1},
		"reduced after a removal":   {period: longPeriod, log: []offlineEntry{doRemove, doShort, doSetval}},
		"raised after a removal":    {period: shortPeriod, log: []offlineEntry{doRemove, doLong, doSetval}},
		"removal after a reduction": {period: longPeriod, log: []offlineEntry{doUnset, doRemove, doSetval}},
		"node ID reused":            {period: shortPeriod, log: rejoinLog},
		// Records are needed only because changes can overlap, and because a wait can be abandoned.
		"no records, one change at a time": {period: longPeriod, log: reduceLog, sequential: true,
			offlineMistakes: offlineMistakes{noRecords: true}},
	}

	if scale, _ := testskip.Scale(t); scale > 1 {
		addFullModels(models)
	}

	for name, m := range models {
		t.Run(name, func(t *testing.T) {
			deferUnless(t, name, "two changes", "option added", "period raised", "period reduced",
				"option removed", "member removed")
			wantNoViolation(t, m.check(t))
		})
	}
}

// addFullModels adds every log of two entries and a setval, for every initial period. They take several minutes.
func addFullModels(models map[string]offlineModel) {
	entries := []offlineEntry{doSetval, doUnset, doShort, doLong, doRemove}
	for period, noChange := range []offlineEntry{doUnset, doShort, doLong} {
		for _, first := range entries {
			for _, second := range entries {
				if first != noChange && (first != second || first == doSetval) {
					models[fmt.Sprintf("period %d, %s, %s", period, first, second)] = offlineModel{
						period:    modelPeriod(period),
						log:       []offlineEntry{first, second, doSetval},
						failovers: 1,
						restarts:  true,
					}
				}
			}
		}
	}

	models["all faults"] = offlineModel{period: longPeriod, log: setvalLog, failovers: 2, zombies: true, restarts: true}
	models["reduced, re-election"] = offlineModel{
		period:    longPeriod,
		log:       reduceLog,
		failovers: 2,
		zombies:   true,
		timed:     true,
	}
	models["node ID reused, failover"] = offlineModel{period: longPeriod, log: rejoinLog, failovers: 1}
}

func TestOfflineMistakesAreFound(t *testing.T) {
	testskip.Sequential(t)

	const stale, prolonged = "a stale value is returned", "the wait is prolonged"
	type bug = offlineMistakes

	for _, x := range []struct {
		name  string
		bug   bug
		model offlineModel
		want  string
	}{
		{"a new leader waits only for the cache lease", bug{shortInherited: true},
			offlineModel{log: setvalLog, failovers: 1}, stale},
		{"a reduction waits for the new period", bug{newPeriod: true},
			offlineModel{log: reduceLog, sequential: true}, stale},
		{"a removed member is ignored", bug{ignoreRemoved: true}, offlineModel{log: removeLog}, stale},
		{"only the reduction waits for the old period", bug{noRecords: true}, offlineModel{log: reduceLog}, stale},
		{"only the removal of the option waits", bug{noRecords: true}, offlineModel{log: unsetLog}, stale},
		{"a report without a ticket", bug{noTicket: true}, offlineModel{log: setvalLog, restarts: true}, stale},
		{"a lease without a ticket", bug{grantNoTicket: true}, offlineModel{log: setvalLog, timed: true}, prolonged},
		{"a lease below Latest", bug{belowLatest: true}, offlineModel{log: setvalLog}, stale},
		{"a lease below Latest, used after catching up", bug{belowLatest: true},
			offlineModel{log: setvalLog, replyIndex: true, timed: true}, prolonged},
		{"a lease confirmed in a later term", bug{anyTerm: true},
			offlineModel{log: setvalLog, replyIndex: true, failovers: 2, zombies: true}, stale},
		{"a lease from a deposed leader", bug{grantUnchecked: true},
			offlineModel{log: setvalLog, failovers: 1, zombies: true}, stale},
		{"a wait on a deposed leader", bug{waitUnchecked: true},
			offlineModel{log: setvalLog, failovers: 1, zombies: true}, stale},
		{"a wait before the change is applied", bug{waitUnapplied: true}, offlineModel{log: setvalLog}, stale},
		{"a wait ends when its record is replaced", bug{ownRecord: true}, offlineModel{log: twiceLog}, stale},
		{"a new node reports for a removed member", bug{sharedID: true}, offlineModel{log: rejoinLog}, stale},
		{"a removed member is admitted again", bug{removalNotLast: true}, offlineModel{log: rejoinLog}, stale},
		{"a lease counted from the reply", bug{fromReply: true}, offlineModel{log: setvalLog}, stale},
		{"a lease used after its release", bug{serveAfterLeave: true},
			offlineModel{log: setvalLog, restarts: true}, stale},
		{"clocks drift by more than 10 percent", bug{excessiveDrift: true}, offlineModel{log: setvalLog}, stale},
	} {
		t.Run(x.name, func(t *testing.T) {
			if slices.Equal(x.model.log, rejoinLog) { // This log has far more states than the others.
				testskip.Slow(t, testskip.MoreCases)
			}

			x.model.offlineMistakes = x.bug
			x.model.period = longPeriod
			trace := x.model.check(t)
			if len(trace) == 0 || trace[len(trace)-1] != x.want {
				t.Errorf("the model does not find that %s", x.want)
			}

			t.Log("\n" + strings.Join(trace, "\n"))
		})
	}
}
