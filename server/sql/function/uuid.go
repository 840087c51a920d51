package function

import (
	"crypto/rand"
	"encoding/binary"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"gen_random_uuid": randomUUID,
		"pg_random_uuid":  randomUUID, // From the extension pgcrypto.
		"uuidv7":          timeOrderedUUID,
	})

	registerPure(map[string]Pure{
		"uuid_extract_version":   func(a []Value) (Value, error) { return uuidVersion(a[0].Text()), nil },
		"uuid_extract_timestamp": uuidTimestamp,
	})
}

// randomUUID returns a version 4 UUID.
func randomUUID(Session, *Call, []Value) (Value, error) {
	var b [16]byte
	rand.Read(b[:])
	return newUUID(b, 4), nil
}

// newUUID sets the version and the RFC 9562 variant of a UUID.
func newUUID(b [16]byte, version byte) Value {
	b[6], b[8] = b[6]&0x0f|version<<4, b[8]&0x3f|0x80
	return pgtypes.NewBytes(b[:])
}

// A version 7 UUID starts with 48 bits of Unix time in milliseconds. Like PostgreSQL, seqd stores the fraction of the
// millisecond in 12 more bits.
const (
	uuidFractions = 1 << 12
	// uuidStep is the smallest number of nanoseconds that always changes the fraction.
	uuidStep      = 1_000_000/uuidFractions + 1
	uuidMaxMillis = 1<<48 - 1
)

// lastUUIDTime is the Unix time in nanoseconds of the last version 7 UUID that this process generated.
var lastUUIDTime atomic.Int64

// nextUUIDTime returns now, or a later time if that is necessary to keep the UUIDs in ascending order.
func nextUUIDTime(now int64) int64 {
	for {
		last := lastUUIDTime.Load()
		if next := max(now, last+uuidStep); lastUUIDTime.CompareAndSwap(last, next) {
			return next
		}
	}
}

// timeOrderedUUID implements uuidv7. The optional argument is an interval that is added to the current time.
func timeOrderedUUID(s Session, _ *Call, a []Value) (Value, error) {
	nanos := nextUUIDTime(time.Now().UnixNano())
	micros := nanos / 1000
	if len(a) > 0 {
		shifted, err := shiftZoned(s, pgtypes.FromUnixMicros(micros), a[0], 1)
		if err != nil {
			return Value{}, err
		}

		epoch := pgtypes.FromUnixMicros(0).Int()
		if shifted.Int() < epoch || shifted.Int() >= epoch+(uuidMaxMillis+1)*1000 {
			return Value{}, sqlstate.New("22008", "timestamp out of range for UUID version 7").
				WithDetail("UUID version 7 supports timestamps from 1970-01-01 to approximately year 10889.")
		}

		micros = shifted.Int() - epoch
	}

	fraction := (micros%1000*1000 + nanos%1000) * uuidFractions / 1_000_000
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], uint64(micros/1000)<<16|uint64(fraction))
	rand.Read(b[8:])

	return newUUID(b, 7), nil
}

// uuidVersion returns the version of a UUID, or NULL if the UUID is not of the RFC 9562 variant.
func uuidVersion(u string) Value {
	if u[8]&0xc0 != 0x80 {
		return Value{}
	}
	return pgtypes.NewInt(int64(u[6] >> 4))
}

// uuidTimestamp returns the time in a UUID of version 1 or 7, and NULL for any other UUID.
func uuidTimestamp(a []Value) (Value, error) {
	// Version 1 counts intervals of 100 ns since 1582-10-15, which is this many microseconds before 1970.
	const gregorianMicros = 12_219_292_800_000_000
	head := binary.BigEndian.Uint64([]byte(a[0].Text()))
	switch uuidVersion(a[0].Text()).Int() {
	case 1:
		ticks := head&0x0fff<<48 | head>>16&0xffff<<32 | head>>32
		return pgtypes.FromUnixMicros(int64(ticks/10) - gregorianMicros), nil
	case 7:
		return pgtypes.FromUnixMicros(int64(head>>16) * 1000), nil
	}

	return Value{}, nil
}
