package engine

import (
	"testing"
	"time"
)

func TestFormatEpoch(t *testing.T) {
	for date := time.Unix(0, 0).UTC(); date.Year() < 2105; date = date.AddDate(0, 0, 1) {
		if got, want := formatEpoch(date.UnixMilli()), date.Format(time.DateOnly); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	if got := formatEpoch(1288834974657); got != "1288834974657" {
		t.Errorf("a time after midnight is formatted as %s", got)
	}
}
