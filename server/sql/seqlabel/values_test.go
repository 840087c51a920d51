package seqlabel

import "testing"

func TestFormatEpoch(t *testing.T) {
	for millis, want := range map[int64]string{
		0:               "1970-01-01",
		951782400000:    "2000-02-29",
		1288834974657:   "1288834974657",
		-86400000:       "-86400000",
		253402300800000: "253402300800000",
	} {
		if got := formatEpoch(millis); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
