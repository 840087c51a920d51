package codec

import (
	"slices"

	"seqd/engine"
	"seqd/engine/bigslice"
	"seqd/engine/sequence"
)

// Fit adapts the commit c to the given log format, and returns the result. It does not modify c.
//   - Before format 3, every sequence write must use engine.MoveSeen.
//   - From format 3 on, Fit clears the fields of a sequence write that its Move does not need.
//   - Before format 4, tables have no rows. Fit drops the ChangeRows items that only record a dependency on rows.
//   - Before format 5, rows have no Origin field, so Fit clears it.
//   - Before format 6, NOT NULL constraints have no names. Fit discards the names, as earlier releases did.
//   - Before format 11, the values of loaded requests are not checked, so Fit clears ChangeKeys.Unique.
func Fit(c *engine.Commit, format uint64) *engine.Commit {
	if format < engine.ArchiveFormat && slices.ContainsFunc(c.Keys, checksUnique) {
		c = withoutUnique(c)
	}
	if format < engine.OptionsFormat {
		c = withoutNotNullNames(c)
	}

	var writes []engine.Write // copy of c.Writes, made at the first change
	for i, w := range c.Writes {
		put, ok := w.(*engine.PutSequence)
		if !ok || put.Move == engine.MoveSeen {
			continue
		}

		fit := *put
		if format < engine.ChunksFormat {
			fit.Move = engine.MoveSeen
			fit.From = sequence.State{}
			fit.ResetLogCount = false
		} else {
			fit.ExpectSerial = 0
			if put.Move == engine.MoveNone {
				fit.Position = nil
				fit.From = sequence.State{}
			}
		}

		if writes == nil {
			writes = bigslice.Clone(c.Writes)
		}

		writes[i] = &fit
	}

	rows := c.Rows
	if format < engine.RowsFormat && !slices.ContainsFunc(rows, changesRows) {
		rows = nil
	}

	if format < engine.ViewsFormat && len(c.Rows) > 0 {
		rows = withoutOrigins(rows)
	} else if writes == nil {
		return c
	}

	next := *c
	next.Rows = rows
	if writes != nil {
		next.Writes = writes
	}

	return &next
}

func changesRows(c engine.ChangeRows) bool { return c.Clear || len(c.Delete)+len(c.Put) > 0 }

func withoutUnique(c *engine.Commit) *engine.Commit {
	next := *c
	next.Keys = bigslice.Clone(c.Keys)
	for i := range next.Keys {
		next.Keys[i].Unique = false
	}
	return &next
}

// withoutNotNullNames returns a commit whose tables have no names for their NOT NULL constraints. It does not modify
// c.
func withoutNotNullNames(c *engine.Commit) *engine.Commit {
	next := c
	for i, w := range c.Writes {
		put, ok := w.(*engine.Put)
		if !ok {
			continue
		}

		t, ok := put.Object.(*engine.Table)
		if !ok || !slices.ContainsFunc(t.Columns, func(c engine.Column) bool { return c.NotNullName != "" }) {
			continue
		}

		if next == c {
			clone := *c
			clone.Writes = slices.Clone(c.Writes)
			next = &clone
		}

		t = t.Clone()
		for k := range t.Columns {
			t.Columns[k].NotNullName = ""
		}

		unnamed := *put
		unnamed.Object = t
		next.Writes[i] = &unnamed
	}

	return next
}

// withoutOrigins returns a copy of list with the Origin of every row cleared, for formats before engine.ViewsFormat.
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
