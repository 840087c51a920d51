package capacity

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"seqd/engine/fairshare"
	"seqd/server/sql/budget"
)

// fullPercent is the usage that counts as full. It is below 100, because a change that would exceed a limit fails.
const fullPercent = 99

// thresholds are the percentages at which a rising usage is logged.
var thresholds = [...]int64{fairshare.WarnPercent, 90, 95, fullPercent}

const (
	// quietPeriod is the time after a warning in which only a higher threshold is logged.
	quietPeriod = time.Hour
	// remindEvery is the interval between warnings while the usage stays high.
	remindEvery = 24 * time.Hour
)

// percent returns the used part of the limit, rounded down. It is 0 if there is no limit.
func (u Usage) percent() int64 {
	if u.Limit == 0 {
		return 0
	}
	return 100 * u.Used / u.Limit
}

// threshold returns the highest of the thresholds that u has reached, or 0.
func (u Usage) threshold() (reached int64) {
	percent := u.percent()
	for _, t := range thresholds {
		if percent >= t {
			reached = t
		}
	}

	return reached
}

// store describes one kind of stored data to the operator.
type store struct {
	name   string
	effect string // What happens at the limit.
	remedy string
}

const seeRunbook = " (see docs/runbook.md#memory-alerts)"

var (
	keyStore = store{
		name:   "key memory",
		effect: "new keys and request IDs will be rejected at the leader's --key-memory limit",
		remedy: "raise --key-memory on every node, or delete request IDs that no client will retry" + seeRunbook,
	}
	rowStore = store{
		name:   "table memory",
		effect: "new rows will be rejected at the --table-memory limit",
		remedy: "raise --table-memory on every node, or delete rows" + seeRunbook,
	}
	catalogStore = store{
		name:   "catalog memory",
		effect: "new objects will be rejected at the --catalog-memory limit",
		remedy: "raise --catalog-memory on every node, or drop unused objects and databases" + seeRunbook,
	}
	sequenceStore = store{
		name:   "catalog memory for sequences",
		effect: "new sequences and copies of databases will be rejected at the --catalog-memory limit",
		remedy: "raise --catalog-memory on every node, or drop unused sequences and databases" + seeRunbook,
	}
)

// message returns the log message for a usage of at least fairshare.WarnPercent.
func (s store) message(u Usage) string {
	if u.percent() >= fullPercent {
		return s.name + " is full; " + s.effect
	}
	return s.name + " is nearly full; " + s.effect
}

// warning returns the message with its figures and remedy, as one line.
func (s store) warning(u Usage) string {
	return fmt.Sprintf("%s (%d%% of %s is used); %s", s.message(u), u.percent(), budget.Size(u.Limit), s.remedy)
}

// alarm logs the warnings about one store. However the usage changes, it logs each threshold at most once per
// quietPeriod.
type alarm struct {
	store
	log *slog.Logger

	mu       sync.Mutex
	known    int64 // The threshold up to which no new warning is needed.
	loggedAt time.Time
}

// observe logs a warning if one is due.
func (a *alarm) observe(u Usage) {
	if a.due(u.threshold()) {
		a.log.Warn(a.message(u), "used", budget.Size(u.Used), "limit", budget.Size(u.Limit), "remedy", a.remedy)
	}
}

// due reports whether the current threshold must be logged, and assumes that the caller does so.
func (a *alarm) due(threshold int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	if threshold == 0 && a.known == 0 {
		return false // An ordinary commit need not read the clock.
	}

	switch elapsed := time.Since(a.loggedAt); {
	case elapsed >= remindEvery:
		a.known = 0
	case elapsed >= quietPeriod:
		a.known = min(a.known, threshold)
	}

	if threshold <= a.known {
		return false
	}

	a.known = threshold
	a.loggedAt = time.Now()
	return true
}
