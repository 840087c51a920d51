package engine

import (
	"strconv"

	"seqd/engine/sequence/idrange"
)

// IDOffset returns the offset that --ids has given to a sequence, or 0. A server without that flag ignores it.
func (d *Database) IDOffset(seq OID) idrange.Offset {
	text, marked := d.notes.comment(ClassRelation, seq, columnIDOffset)
	if !marked {
		return 0
	}
	offset, _ := strconv.ParseInt(text, 10, 64) // SetIDOffset wrote the text.
	return idrange.Offset(offset)
}

// SetIDOffset records the offset of a sequence. It does not move the sequence.
func (t *Tx) SetIDOffset(seq OID, offset idrange.Offset) error {
	marker := &Comment{
		Class:  ClassRelation,
		OID:    seq,
		Column: columnIDOffset,
		Text:   strconv.FormatInt(int64(offset), 10),
	}
	if offset == 0 {
		return t.DropMarker(marker)
	}
	return t.SetMarker(marker)
}
