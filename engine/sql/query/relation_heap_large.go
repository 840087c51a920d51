package query

import (
	"seqd/engine"
	"seqd/engine/sql/budget"
	"seqd/engine/sql/meter"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/tuple"
)

// Many sessions can work on the same large row at once, so a session must not copy the row without being charged.
// This file has the three places where that could happen: decoding the row, encoding it, and building a key from it.

// decodeValues decodes all columns of a row, including dropped ones. If s is nil, no session is charged.
func (r *heapRelation) decodeValues(s Session, row engine.Row, into []value) error {
	if len(row.Values) < budget.Long {
		return tuple.Decode(row.Values, r.types, nil, into)
	}
	if s == nil {
		return tuple.DecodeLarge(new(budget.Account), row.Values, r.types, into)
	}
	s.TimeSlice().BeforeCopy(len(row.Values))
	account := s.Budget().Open()
	defer account.Close()
	return tuple.DecodeLarge(account, row.Values, r.types, into)
}

// encodeValues encodes all columns of a row. The caller must count the result against the table memory limit.
func (r *heapRelation) encodeValues(s Session, row []value) (string, error) {
	if size := tuple.Size(row); size >= budget.Long {
		s.TimeSlice().BeforeCopy(size)
		if err := s.TimeSlice().Meter().Check(size); err != nil {
			return "", err
		}
		account := s.Budget().Open()
		defer account.Close()
		if err := account.Take(size); err != nil {
			return "", err
		}
	}
	return tuple.Encode(r.types, r.storeEnums(row))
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
	}
	const framing = 128 // Room for tags, lengths, terminators and the row's number.
	if size += framing; size <= cap(key)-len(key) {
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
	key, err := r.growKey(key, typ, v)
	if err != nil {
		meter.Throw(err)
	}
	return pgtypes.AppendKeyMetered(r.Meter(), key, typ, v)
}
