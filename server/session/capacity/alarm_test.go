package capacity

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

func TestAlarmRate(t *testing.T) {
	for name, c := range map[string]struct {
		percents []int64
		every    time.Duration
		want     int
	}{
		"below the threshold": {[]int64{0, 79, 79}, remindEvery, 0},
		"rising":              {[]int64{80, 89, 90, 94, 95, 98, 99, 100, 112}, time.Second, 4},
		"burst":               {[]int64{70, 99}, time.Second, 1},
		"falling":             {[]int64{99, 95, 90, 80, 0}, quietPeriod, 1},
		"steady for two days": {slices.Repeat([]int64{85}, 48), time.Hour, 2},
		"oscillating":         {slices.Repeat([]int64{80, 79}, 90), time.Minute, 3},
		"filled and emptied":  {slices.Repeat([]int64{80, 90, 95, 99, 0}, 100), time.Second, 4},
		"full again later":    {[]int64{99, 85, 99}, quietPeriod, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			a := alarm{store: keyStore, log: slog.New(slog.NewTextHandler(&log, nil))}
			for _, percent := range c.percents {
				a.observe(Usage{percent, 100})
				time.Sleep(c.every)
			}

			if got := strings.Count(log.String(), "\n"); got != c.want {
				t.Errorf("%s: %d warnings, want %d:\n%s", name, got, c.want, &log)
			}
		})
	}
}

func TestCheck(t *testing.T) {
	contents := engine.NewStore().Contents()
	definitions := new(engine.CatalogSizer).Measure(contents.Catalog)

	for name, c := range map[string]struct {
		rows, catalog, private int64
		keys                   Usage
		want                   string
	}{
		"no limits":        {keys: Usage{Used: 100}},
		"huge limit":       {keys: Usage{1 << 40, math.MaxInt64}},
		"commit in flight": {rows: 100, private: 90},
		"room for keys":    {keys: Usage{799, 1000}},
		"many keys":        {keys: Usage{800, 1000}, want: "key memory is nearly full"},
		"no room for keys": {keys: Usage{999, 1000}, want: "key memory is full"},
		"catalog":          {catalog: definitions, want: "catalog memory is full"},
	} {
		var log bytes.Buffer
		l := New(c.rows, c.catalog, slog.New(slog.NewTextHandler(&log, nil)))
		l.rows.private.Store(c.private)

		l.Check(contents, c.keys)
		warnings := l.Check(contents, c.keys) // The rate limit applies only to the server log.

		for _, got := range []string{log.String(), strings.Join(warnings, "\n")} {
			if !strings.Contains(got, c.want) || strings.Count(got, seeRunbook) != min(len(c.want), 1) {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}

func TestCheckWaitsAfterDropMeters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		contents := engine.NewStore().Contents()
		l := New(0, 1, slog.New(slog.DiscardHandler))
		l.Check(contents, Usage{})
		l.DropMeters()

		for _, wantMeasured := range []bool{false, true} {
			warnings := l.Check(contents, Usage{})

			l.catalog.mu.Lock()
			measured := l.catalog.sizer != nil
			l.catalog.mu.Unlock()

			if measured != wantMeasured || len(warnings) != 1 {
				t.Errorf("measured is %v, want %v; the warnings are %q", measured, wantMeasured, warnings)
			}
			time.Sleep(keepSizer + time.Second)
		}
	})
}
