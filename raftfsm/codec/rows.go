package codec

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
)

// rowsFormat is the first format that supports table rows, both in entries and in snapshots.
const rowsFormat = 4

// RowLocksFormat is the first format in which transactions lock individual rows, and rows have an Origin.
const RowLocksFormat = 5

// hasRowLocks reports whether an entry requires RowLocksFormat.
func hasRowLocks(e Entry) bool {
	newer := func(c engine.ChangeRows) bool {
		return c.Locked || slices.ContainsFunc(c.Put, func(r engine.Row) bool { return r.Origin != 0 })
	}
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Ticket != 0 || slices.ContainsFunc(c.Rows, newer)
	}
	return e.Chunk != nil && slices.ContainsFunc(e.Chunk.Rows, newer)
}

// withoutOrigins returns a copy of list with the Origin of every row cleared, for formats before RowLocksFormat.
func withoutOrigins(list []engine.ChangeRows) []engine.ChangeRows {
	list = slices.Clone(list)
	for i := range list {
		list[i].Put = slices.Clone(list[i].Put)
		for k := range list[i].Put {
			list[i].Put[k].Origin = 0
		}
	}
	return list
}

func appendChangeRows(b []byte, c *engine.ChangeRows) []byte {
	b = appendUint(appendUint(b, 1, uint64(c.Table)), 2, c.Expect)
	b = appendBool(appendBool(b, 3, c.Touch), 4, c.Clear)
	if len(c.Delete) > 0 {
		b = appendMessage(b, 5, func(b []byte) []byte {
			for _, n := range c.Delete {
				b = protowire.AppendVarint(b, uint64(n))
			}
			return b
		})
	}
	return appendBool(appendUint(appendAll(b, 6, c.Put, appendRow), 7, c.Relied), 8, c.Locked)
}

func decodeChangeRows(b []byte, c *engine.ChangeRows) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.Table)
		case 2:
			return x.uint(&c.Expect)
		case 3:
			return x.bool(&c.Touch)
		case 4:
			return x.bool(&c.Clear)
		case 5:
			return embedded(x, func(b []byte) error { return decodeNumbers(b, &c.Delete) })
		case 6:
			return repeated(x, &c.Put, decodeRow)
		case 7:
			return x.uint(&c.Relied)
		case 8:
			return x.bool(&c.Locked)
		}
		return errUnknownField
	})
	if err == nil && !c.Touch && (c.Clear || len(c.Delete)+len(c.Put) > 0) {
		err = errMalformed // an item that changes rows must also set Touch, which updates the table's version
	}
	return err
}

// decodeNumbers decodes a packed list of varints.
func decodeNumbers(b []byte, list *[]uint32) error {
	for len(b) > 0 {
		v, n := protowire.ConsumeVarint(b)
		if n < 0 || uint64(uint32(v)) != v {
			return errMalformed
		}
		*list = append(*list, uint32(v))
		b = b[n:]
	}
	return nil
}

func appendRow(b []byte, r *engine.Row) []byte {
	return appendUint(appendString(appendUint(b, 1, uint64(r.Number)), 2, r.Values), 3, r.Origin)
}

func decodeRow(b []byte, r *engine.Row) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &r.Number)
		case 2:
			return x.string(&r.Values)
		case 3:
			return x.uint(&r.Origin)
		}
		return errUnknownField
	})
}

// appendRowsOf encodes a RowsOf message, which describes the rows of one table. The rows themselves are stored in a
// tree. The last argument is the number of that tree's root node, or 0 if the table is empty.
func appendRowsOf(b []byte, r *engine.Rows, part int) []byte {
	return appendUint(appendUint(appendUint(appendUint(b, 1, r.Version), 2, uint64(r.Next)), 3, uint64(part)), 4, r.Relied)
}

func decodeRowsOf(b []byte, r *engine.NewRows) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.uint(&r.Version)
		case 2:
			return into(x, &r.Next)
		case 3:
			return number(x, &r.Part)
		case 4:
			return x.uint(&r.Relied)
		}
		return errUnknownField
	})
}
