package codec

import (
	"errors"
	"fmt"
	"math/bits"

	"seqd/engine"
)

// KindsFormat is the first format that supports time-ordered values, shuffled values, counters per key and
// idempotent requests. A node of an older release would return such a sequence's plain positions as values.
const KindsFormat = 7

// kindsSnapshot is the snapshot version that corresponds to KindsFormat.
const kindsSnapshot = 8

var errKinds = errors.New("the catalog contains objects that require snapshot version 8")

// needsKinds reports whether an object requires KindsFormat.
func needsKinds(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Sequence:
		return o.Options != nil
	case *engine.SecurityLabel:
		x := o.Extension()
		return x != nil && x.Name == engine.KeysExtension
	}
	return false
}

// usesKinds reports whether any object of a store requires KindsFormat.
func usesKinds(s *engine.Store) bool {
	for db := range s.Catalog().Databases {
		if db.HasKeysExtension() {
			return true
		}
	}
	return anyObject(s, engine.SequenceParts, needsKinds)
}

// anyObject reports whether match is true for an object in one kind of tree, in any database. It visits the objects
// that databases share only once.
func anyObject(s *engine.Store, kind engine.PartKind, match func(engine.Object) bool) (found bool) {
	seen := map[engine.Part]bool{nil: true}
	var visit func(engine.Part)
	visit = func(p engine.Part) {
		if found || seen[p] {
			return
		}
		seen[p] = true
		_, level := p.Range()
		for i := range bits.OnesCount64(p.Occupied()) {
			if level > 0 {
				visit(p.Child(i))
			} else {
				p.Objects(i, func(o engine.Object) { found = found || match(o) })
			}
		}
	}
	for db := range s.Catalog().Databases {
		visit(s.Parts(db)[kind])
	}
	return found
}

// writesKinds reports whether an entry writes an object that requires KindsFormat.
func writesKinds(e Entry) bool {
	for _, w := range writesOf(e) {
		if put, ok := w.(*engine.PutSequence); ok && needsKinds(&put.Sequence) {
			return true
		}
		if put, ok := w.(*engine.Put); ok && needsKinds(put.Object) {
			return true
		}
	}
	return false
}

// appendLabelOptions encodes this message:
//
//	message LabelOptions { uint32 values = 1; uint32 shift = 2; sint64 time_epoch = 3; bytes secret = 4;
//	                       uint32 retain = 5; uint32 offline = 6 /* since format 9 */; }
func appendLabelOptions(b []byte, o *engine.LabelOptions) []byte {
	b = appendUint(b, 1, uint64(o.Values))
	b = appendUint(b, 2, uint64(o.Shift))
	b = appendSint(b, 3, o.TimeEpoch)
	if o.Values == engine.ShuffledValues {
		b = appendString(b, 4, string(o.Secret[:]))
	}
	return appendUint(appendUint(b, 5, uint64(o.Retain)), 6, uint64(o.Offline))
}

func decodeLabelOptions(b []byte, o *engine.LabelOptions) error {
	var secret string
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &o.Values)
		case 2:
			return into(x, &o.Shift)
		case 3:
			return x.sint(&o.TimeEpoch)
		case 4:
			return x.string(&secret)
		case 5:
			return into(x, &o.Retain)
		case 6:
			return into(x, &o.Offline)
		}
		return errUnknownField
	})
	secretLength := 0
	if o.Values == engine.ShuffledValues {
		secretLength = len(o.Secret)
	}
	switch {
	case err != nil:
		return err
	case !o.Values.Valid():
		return fmt.Errorf("sequence has an unknown value (%d) for the \"values\" option", o.Values)
	case o.Shift > 32 || len(secret) != secretLength:
		return fmt.Errorf("sequence has an invalid value for the \"shift\" option (%d) or the \"secret\" option (%d bytes)", o.Shift, len(secret))
	case o.Offline != 0 && (o.Offline < engine.MinOffline || o.Offline > engine.MaxOffline):
		return fmt.Errorf("sequence has an invalid value (%d seconds) for the \"offline\" option", o.Offline)
	}
	copy(o.Secret[:], secret)
	return nil
}
