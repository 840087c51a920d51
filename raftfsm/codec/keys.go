package codec

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// This file encodes the commands and results that involve keys. All of them require KindsFormat.
//
//	message Allocate   { repeated KeyCall calls = 1; bytes seed = 2; sint64 room = 3; }
//	message KeyCall    { uint32 database = 1; uint32 sequence = 2; repeated bytes keys = 3; bytes request = 4;
//	                     bool idempotent = 5; bool chained = 6; bool exempt = 7; }
//	message KeyResult  { repeated sint64 values = 1 /* packed */; Error error = 2; }
//	message ChangeKeys { uint32 sequence = 1; repeated KeyValue delete = 2; repeated KeyValue load = 3;
//	                     repeated KeyValue requests = 4; bool resume = 5; uint64 skip = 6; bool suspend = 7;
//	                     bool clear_offset = 8; uint64 min_offset = 9 /* since format 10 */; }
//	message KeyValue   { bytes key = 1; sint64 value = 2; bytes request = 3 /* only in requests */; }

// hasKeys reports whether an entry allocates from keys or changes them.
func hasKeys(e Entry) bool {
	switch c := e.Command.(type) {
	case *engine.Allocate, *engine.Tick:
		return true
	case *engine.Commit:
		return len(c.Keys) > 0 || c.ClearKeys || c.KeyRoom != 0 || c.KeySeed != counters.Seed{}
	}
	return e.Chunk != nil && len(e.Chunk.Keys) > 0
}

// changesKeyOffset reports whether an entry requires engine.SuspensionFormat.
func changesKeyOffset(e Entry) bool {
	return slices.ContainsFunc(keyChangesOf(e), func(c engine.ChangeKeys) bool { return c.ChangesOffset() })
}

// keyChangesOf returns the changes to keys in a commit or a chunk.
func keyChangesOf(e Entry) []engine.ChangeKeys {
	if e.Chunk != nil {
		return e.Chunk.Keys
	}
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Keys
	}
	return nil
}

// checkKeys rejects the keys that a decoder would reject, so that they never reach the Raft log.
func checkKeys(e Entry) error {
	if c, ok := e.Command.(*engine.Allocate); ok {
		for i := range c.Calls {
			if err := c.Calls[i].Check(); err != nil {
				return err
			}
		}
	}
	changes := keyChangesOf(e)
	for i := range changes {
		if err := checkChangeKeys(&changes[i]); err != nil {
			return err
		}
	}
	return nil
}

func checkChangeKeys(c *engine.ChangeKeys) error {
	for _, list := range [][]engine.KeyValue{c.Delete, c.Load} {
		for i := range list {
			if err := engine.CheckKey(list[i].Key, ""); err != nil {
				return err
			}
		}
	}
	for i := range c.Requests {
		if err := engine.CheckKey(c.Requests[i].Key, c.Requests[i].ID); err != nil {
			return err
		}
	}
	return nil
}

func appendSeed(b []byte, number protowire.Number, seed counters.Seed) []byte {
	if seed == (counters.Seed{}) {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), seed[:])
}

func decodeSeed(x field, seed *counters.Seed) error {
	b, err := x.message()
	if err == nil && len(b) != len(seed) {
		return errors.New("the seed for hashing keys has the wrong length")
	}
	copy(seed[:], b)
	return err
}

func appendAllocate(b []byte, c *engine.Allocate) []byte {
	return appendSint(appendSeed(appendAll(b, 1, c.Calls, appendKeyCall), 2, c.Seed), 3, c.Room)
}

func decodeAllocate(b []byte) (engine.Command, error) {
	c := &engine.Allocate{}
	return c, eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return repeated(x, &c.Calls, decodeKeyCall)
		case 2:
			return decodeSeed(x, &c.Seed)
		case 3:
			return x.sint(&c.Room)
		}
		return errUnknownField
	})
}

func appendKeyCall(b []byte, c *engine.KeyCall) []byte {
	b = appendUint(appendUint(b, 1, uint64(c.ID.Database)), 2, uint64(c.ID.Sequence))
	for _, key := range c.Keys { // appendString would omit the empty key
		b = protowire.AppendString(protowire.AppendTag(b, 3, protowire.BytesType), key)
	}
	b = appendBool(appendString(b, 4, c.Request), 5, c.Idempotent)
	return appendBool(appendBool(b, 6, c.Chained), 7, c.Exempt)
}

func decodeKeyCall(b []byte, c *engine.KeyCall) error {
	// The keys share one string, so that an array does not need a heap allocation per key.
	var text strings.Builder
	count, size := 0, 0
	_ = eachField(b, func(x field) error { // The second pass reports any error.
		if x.number == 3 {
			count, size = count+1, size+len(x.bytes)
		}
		return nil
	})
	text.Grow(size)
	c.Keys = slices.Grow(c.Keys, min(count, engine.MaxAllocate))
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.ID.Database)
		case 2:
			return into(x, &c.ID.Sequence)
		case 3:
			key, err := x.message()
			text.Write(key)
			c.Keys = append(c.Keys, text.String()[text.Len()-len(key):])
			return err
		case 4:
			return x.string(&c.Request)
		case 5:
			return x.bool(&c.Idempotent)
		case 6:
			return x.bool(&c.Chained)
		case 7:
			return x.bool(&c.Exempt)
		}
		return errUnknownField
	})
	if invalid := c.Check(); err == nil && invalid != nil {
		return invalid
	}
	return err
}

func appendKeyResult(b []byte, r *engine.KeyResult) []byte {
	if len(r.Values) > 0 {
		b = appendMessage(b, 1, func(b []byte) []byte {
			for _, v := range r.Values {
				b = protowire.AppendVarint(b, protowire.EncodeZigZag(v))
			}
			return b
		})
	}
	if r.Err != nil {
		b = appendMessage(b, 2, func(b []byte) []byte { return appendError(b, r.Err) })
	}
	return b
}

func decodeKeyResult(b []byte, r *engine.KeyResult) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return embedded(x, func(b []byte) error {
				for len(b) > 0 {
					v, n := protowire.ConsumeVarint(b)
					if n < 0 {
						return errMalformed
					}
					r.Values, b = append(r.Values, protowire.DecodeZigZag(v)), b[n:]
				}
				return nil
			})
		case 2:
			r.Err = &sqlstate.Error{}
			return embedded(x, func(b []byte) error { return decodeError(b, r.Err) })
		}
		return errUnknownField
	})
}

func appendChangeKeys(b []byte, c *engine.ChangeKeys) []byte {
	b = appendUint(b, 1, uint64(c.Sequence))
	b = appendAll(appendAll(b, 2, c.Delete, appendKeyValue), 3, c.Load, appendKeyValue)
	b = appendAll(b, 4, c.Requests, func(b []byte, q *counters.Request) []byte {
		return appendString(appendSint(appendString(b, 1, q.Key), 2, q.Value), 3, q.ID)
	})
	b = appendBool(appendUint(appendBool(b, 5, c.Resume), 6, c.Skip), 7, c.Suspend)
	return appendUint(appendBool(b, 8, c.ClearOffset), 9, c.MinOffset)
}

func decodeChangeKeys(b []byte, c *engine.ChangeKeys) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.Sequence)
		case 2:
			return repeated(x, &c.Delete, decodeKeyValue)
		case 3:
			return repeated(x, &c.Load, decodeKeyValue)
		case 4:
			return repeated(x, &c.Requests, func(b []byte, q *counters.Request) error { return decodeKeyed(b, &q.Key, &q.Value, &q.ID) })
		case 5:
			return x.bool(&c.Resume)
		case 6:
			return x.uint(&c.Skip)
		case 7:
			return x.bool(&c.Suspend)
		case 8:
			return x.bool(&c.ClearOffset)
		case 9:
			return x.uint(&c.MinOffset)
		}
		return errUnknownField
	})
	if err != nil {
		return err
	}
	return checkChangeKeys(c)
}

func appendKeyValue(b []byte, k *engine.KeyValue) []byte {
	return appendSint(appendString(b, 1, k.Key), 2, k.Value)
}

func decodeKeyValue(b []byte, k *engine.KeyValue) error { return decodeKeyed(b, &k.Key, &k.Value, nil) }

// decodeKeyed decodes a KeyValue message. The last argument is nil if the message must not have a request ID.
func decodeKeyed(b []byte, key *string, value *int64, request *string) error {
	return eachField(b, func(x field) error {
		switch {
		case x.number == 1:
			return x.string(key)
		case x.number == 2:
			return x.sint(value)
		case x.number == 3 && request != nil:
			return x.string(request)
		}
		return errUnknownField
	})
}
