package seqlabel

import (
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"seqd/engine"
	"seqd/engine/sequence/timeorder"
)

// This file has the parsers and printers of the options' values. A parser reports whether the text is valid.

func parseAudit(text string) (audited, ok bool) {
	return text == "blocks", text == "blocks" || text == "none"
}

func formatAudit(audited bool) string {
	if audited {
		return "blocks"
	}
	return "none"
}

// minNumericEpoch is the smallest epoch other than 0 that can be written as a number. A smaller number would be a time
// in early 1970, and is almost certainly meant as a year, a date such as 20250101, or a number of seconds.
const minNumericEpoch = 10_000_000_000

func parseEpoch(text string) (millis int64, ok bool) {
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return date.UnixMilli(), date.UnixMilli() >= 0
	}

	n, err := strconv.ParseUint(text, 10, 63)
	return int64(n), err == nil && (n == 0 || n >= minNumericEpoch)
}

// formatEpoch formats a time in milliseconds since 1970 as a date if it is midnight UTC, and as a number otherwise.
func formatEpoch(millis int64) string {
	const day = 24 * 60 * 60 * 1000
	if date := time.UnixMilli(millis).UTC(); millis >= 0 && millis%day == 0 && date.Year() <= 9999 {
		return date.Format(time.DateOnly)
	}
	return formatMillis(millis)
}

func formatMillis(millis int64) string { return strconv.FormatInt(millis, 10) }

func parseShift(text string) (bits uint8, ok bool) {
	n, err := strconv.ParseUint(text, 10, 8)
	return uint8(n), err == nil && n >= timeorder.MinShift && n <= timeorder.MaxShift
}

func formatShift(bits uint8) string { return strconv.Itoa(int(bits)) }

func parseSecret(text string) (secret [16]byte, ok bool) {
	decoded, err := hex.DecodeString(text)
	copy(secret[:], decoded)
	return secret, err == nil && len(decoded) == len(secret)
}

func formatSecret(secret [16]byte) string { return hex.EncodeToString(secret[:]) }

// durationUnits maps the units of the options "retain" and "offline" to seconds.
var durationUnits = map[string]uint64{"s": 1, "min": 60, "m": 60, "h": 60 * 60, "d": 24 * 60 * 60}

// parseDuration parses a whole number that is followed by a unit. It returns the number and the length of the unit in
// seconds. At least one of them is 0 if the text is invalid.
func parseDuration(text string) (n, unitSeconds uint64) {
	unit := strings.TrimLeft(text, "0123456789")
	n, err := strconv.ParseUint(strings.TrimSuffix(text, unit), 10, 32)
	if err != nil {
		return 0, 0
	}
	return n, durationUnits[unit]
}

func parseOffline(text string) (uint32, bool) {
	n, unit := parseDuration(text)
	seconds := n * unit
	return uint32(seconds), seconds >= engine.MinOffline && seconds <= engine.MaxOffline
}

func parseRetain(text string) (uint32, bool) {
	if text == "forever" {
		return engine.RetainForever, true
	}

	n, unit := parseDuration(text)
	minutes := n * (unit / 60) // The unit "s" is invalid here.
	if minutes == uint64(engine.DefaultRetain) {
		return 0, true // The default has only one stored form.
	}

	return uint32(minutes), minutes > 0 && minutes < uint64(engine.RetainForever)
}
