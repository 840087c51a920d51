package result

import (
	"encoding/json"
	"fmt"
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies are recorded between one microsecond and one minute, with three significant digits. Values outside this
// range are clamped.
const (
	LatencyMin = time.Microsecond
	LatencyMax = time.Minute
	digits     = 3
)

// Latency is a histogram of latencies in nanoseconds.
type Latency struct{ *hdr.Histogram }

// NewLatency returns an empty histogram.
func NewLatency() *Latency {
	return &Latency{hdr.New(int64(LatencyMin), int64(LatencyMax), digits)}
}

// Record adds n statements that each took d. It does not allocate.
func (l *Latency) Record(d time.Duration, n int64) {
	// The value is clamped to the histogram's range, so this cannot fail.
	_ = l.RecordValues(int64(min(max(d, LatencyMin), LatencyMax)), n)
}

// Quantile returns the latency at quantile q, which is between 0 and 1.
func (l *Latency) Quantile(q float64) time.Duration {
	return time.Duration(l.ValueAtQuantile(q * 100))
}

// Slowest returns the maximum latency.
func (l *Latency) Slowest() time.Duration { return time.Duration(l.Max()) }

// MarshalJSON encodes the histogram in the standard HdrHistogram format (V2, compressed, base64), which
// HdrHistogram libraries for other languages can read.
func (l *Latency) MarshalJSON() ([]byte, error) {
	text, err := l.Encode(hdr.V2CompressedEncodingCookieBase)
	if err != nil {
		return nil, err
	}
	return json.Marshal(string(text))
}

// UnmarshalJSON decodes the output of MarshalJSON.
func (l *Latency) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}

	h, err := hdr.Decode([]byte(text))
	if err != nil {
		return fmt.Errorf("latency histogram: %w", err)
	}

	l.Histogram = h
	return nil
}
