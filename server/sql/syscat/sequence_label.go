package syscat

import (
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"seqd/engine"
)

// SequenceLabel returns the text of a sequence's security label, or "" if all label options have their defaults.
// The secret of a shuffled sequence is included only if showSecret is set.
func SequenceLabel(s *engine.Sequence, audited, showSecret bool) string {
	var words []string
	if s.Order != engine.OrderStrict {
		words = append(words, "order="+s.Order.String())
	}
	if s.Offline() != 0 {
		words = append(words, "offline="+engine.FormatOffline(s.Offline()))
	}
	if audited {
		words = append(words, "audit=blocks")
	}

	switch o := s.Options; s.Values() {
	case engine.TimeValues:
		words = append(words, "values=time", "epoch="+formatEpoch(o.TimeEpoch), "shift="+strconv.Itoa(int(o.Shift)))
	case engine.ShuffledValues:
		secret := engine.HiddenSecret
		if showSecret {
			secret = hex.EncodeToString(o.Secret[:])
		}
		words = append(words, "values=shuffled", "secret="+secret)
	}

	if s.Retain() != engine.DefaultRetain {
		words = append(words, "retain="+engine.FormatRetain(s.Retain()))
	}

	return strings.Join(words, " ")
}

// formatEpoch formats a time in milliseconds since 1970 as a date if it is midnight UTC, and as a number otherwise.
func formatEpoch(millis int64) string {
	const day = 24 * 60 * 60 * 1000
	if date := time.UnixMilli(millis).UTC(); millis >= 0 && millis%day == 0 && date.Year() <= 9999 {
		return date.Format(time.DateOnly)
	}
	return strconv.FormatInt(millis, 10)
}
