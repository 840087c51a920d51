package query

import (
	"seqd/engine"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/tuple"
)

// Many sessions can work on the same large row at once, so a session must not copy the row without being charged.
// Package tuple charges for decoding and encoding the row, and this file charges for building a key from it.

// decodeValues decodes all columns of a row, including dropped ones.
func (r *heapRelation) decodeValues(s Session, row engine.Row, into []value) error {
	if err := tuple.Decode(s, row.Values, r.types, into); err != nil || (r.enums == nil && r.named == nil) {
		return err
	}
	if err := r.showNames(s, into); err != nil {
		return err
	}

	return r.showEnums(s.TimeSlice().Meter(), into)
}

// showNames gives the values of the reg… types in a row that has just been decoded the names of their objects.
func (r *heapRelation) showNames(s Session, row []value) error {
	for _, i := range r.named {
		typ, values := r.types[i], row[i:i+1]
		if a := row[i].Array(); a != nil {
			typ, values = a.Elem, a.Elems
		}

		for k, v := range values {
			if err := s.TimeSlice().Meter().Check(meter.Step); err != nil {
				return err
			}
			if !v.IsNull() {
				values[k] = namespace.RegValue(s, typ, v.OID())
			}
		}
	}

	return nil
}

// encodeValues encodes all columns of a row. The caller must count the result against the table memory limit.
func (r *heapRelation) encodeValues(s Session, row []value) (string, error) {
	return tuple.Encode(s, r.types, r.storeEnums(row))
}

// keyEncoder appends a value to a key. It must count its work with m, which is nil for a small key.
type keyEncoder func(m *meter.Meter, key []byte, typ pgtypes.OID, v value) []byte

// appendKey appends v to the key of an index, a lock or a hash table. It fails if the statement is canceled or has
// no room for the key.
func (r *execution) appendKey(key []byte, typ pgtypes.OID, v value, encode keyEncoder) ([]byte, error) {
	if v.Size()+len(key) < budget.Long {
		return encode(nil, key, typ, v), nil
	}
	return r.appendLargeKey(key, typ, v, encode)
}

func (r *execution) appendLargeKey(key []byte, typ pgtypes.OID, v value, encode keyEncoder) (_ []byte, err error) {
	if key, err = r.growKey(key, typ, v); err != nil {
		return nil, err
	}
	defer meter.Catch(&err)
	return encode(r.Meter(), key, typ, v), nil
}

// appendIndexColumn appends the value of an index's column i to a key.
func (r *execution) appendIndexColumn(key []byte, k *indexKey, i int, v value) ([]byte, error) {
	return r.appendKey(key, k.types[i], v, columnEncoder(&k.index.Columns[i], v))
}

// growKey makes room for appending v to the key of an index, a lock or a hash table. A large key is charged to the
// statement until it is garbage collected.
func (r *execution) growKey(key []byte, typ pgtypes.OID, v value) ([]byte, error) {
	size := v.Size()
	if size+len(key) < budget.Long {
		return key, nil
	}

	if typ == pgtypes.Bytea { // Zero bytes are escaped, and a lock key is in hexadecimal.
		size *= 2
	} else if a := v.Array(); a != nil { // The key has the text of each element.
		size += len(a.Elems) * budget.ValueSize / 2
	}

	const framing = 128 // Room for tags, lengths, terminators and the row's number.
	size += framing
	if size <= cap(key)-len(key) {
		return key, nil
	}

	r.timeSlice.BeforeCopy(len(key) + size)
	if err := r.Meter().Check(len(key) + size); err != nil {
		return nil, err
	}

	return r.memory.Grow(key, max(size, len(key)/2)) // A key with many columns must not be copied for each one.
}

// appendHashKey appends v to the key of a hash table. Like a Meter, it panics if the statement has no room for the key.
func (r *execution) appendHashKey(key []byte, typ pgtypes.OID, v value) []byte {
	key, err := r.appendKey(key, typ, v, pgtypes.AppendKeyMetered)
	if err != nil {
		meter.Throw(err)
	}
	return key
}
