package usage

import (
	"bytes"
	"encoding/json"
	"errors"

	"seqd/protocol/oneproc"
)

// The file and a Copy are JSON objects whose member "Rows" can have thousands of rows. One call of encoding/json would
// take long enough to delay clients, so these functions handle one row at a time.

// marshal appends a JSON object to b. It consists of the members of rest, which must have some, and n rows.
func marshal(b *bytes.Buffer, rest any, n int, get func(i int) *row, work *oneproc.Background) error {
	encoder := json.NewEncoder(b)
	if err := encoder.Encode(rest); err != nil {
		return err
	}

	b.Truncate(b.Len() - len("}\n"))
	b.WriteString(`,"Rows":[`)

	for i := range n {
		work.Step()
		if i > 0 {
			b.WriteByte(',')
		}
		if err := encoder.Encode(get(i)); err != nil {
			return err
		}
		b.Truncate(b.Len() - len("\n"))
	}

	b.WriteString("]}")
	return nil
}

// Encode returns the JSON form of the Copy.
func (c Copy) Encode() ([]byte, error) {
	var b bytes.Buffer
	rows := c.Rows
	c.Rows = nil
	err := marshal(&b, c, len(rows), func(i int) *row { return rows[i] }, &oneproc.Background{})
	return b.Bytes(), err
}

// DecodeCopy is the inverse of Copy.Encode.
func DecodeCopy(b []byte) (c Copy, err error) {
	var work oneproc.Background
	decoder := json.NewDecoder(bytes.NewReader(b))
	rest := map[string]json.RawMessage{}
	if first, err := decoder.Token(); first != json.Delim('{') {
		return c, errors.Join(errors.New("the statistics are not a JSON object"), err)
	}

	for decoder.More() {
		token, err := decoder.Token()
		if key, _ := token.(string); err == nil && key == "Rows" {
			c.Rows, err = decodeRows(decoder, &work)
		} else if err == nil {
			var value json.RawMessage
			err = decoder.Decode(&value)
			rest[key] = value
		}

		if err != nil {
			return c, err
		}
	}

	_, err = decoder.Token()
	if err == nil {
		b, err = json.Marshal(rest)
	}
	if err != nil {
		return c, err
	}

	return c, json.Unmarshal(b, &c)
}

// decodeRows reads an array of rows, or null.
func decodeRows(decoder *json.Decoder, work *oneproc.Background) (rows []*row, err error) {
	if first, err := decoder.Token(); first != json.Delim('[') {
		return nil, err
	}

	for decoder.More() {
		work.Step()
		r := new(row)
		if err := decoder.Decode(r); err != nil {
			return nil, err
		}
		rows = append(rows, r)
	}

	_, err = decoder.Token()
	return rows, err
}
