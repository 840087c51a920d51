package query

import (
	"seqd/engine"
)

// A dump's rows satisfied their constraints in the source database, but the functions that those constraints call may
// not work in seqd. They can need an unsupported feature, a skipped object, or rows that the dump loads later. The
// session can then decide to load the rows without evaluating the affected expressions.

// PartKind is a kind of definition that is evaluated when a row is inserted.
type PartKind byte

// The kinds of parts.
const (
	PartCheck PartKind = iota + 1
	PartDomainCheck
	PartGenerated
	PartIndex
	PartTriggerCondition
)

// Part identifies a definition that calls a user-defined function.
type Part struct {
	Kind   PartKind
	OID    engine.OID // The domain or the index, for those kinds. Otherwise the table.
	Column int16      // Number of the generated column.
}

// DumpLoad is an INSERT or a COPY that loads the rows of a dump.
type DumpLoad interface {
	// Omit reports whether the current row is loaded without a part, although the part has failed with err.
	Omit(p Part, err error) bool
	// Omitted reports whether Omit has returned true for a part.
	Omitted(p Part) bool
}

// omits reports whether the statement ignores err, which is the outcome of the expression e of a part.
func (r *execution) omits(p Part, e expr, err error) bool {
	load := r.Running().Load
	return load != nil && anyExpr(e, isUserCall) && load.Omit(p, err)
}

func isUserCall(e expr) bool {
	call, ok := e.(*callExpr)
	return ok && call.user != nil
}

// keyUnlessOmitted is like k.of. Once a load has omitted the index for one row, the index excludes all later rows.
func (k *indexKey) keyUnlessOmitted(f *frame) (key []byte, null, out bool, err error) {
	if k.functions == nil || f.Running().Load == nil {
		return k.of(f)
	}
	load, part := f.Running().Load, Part{Kind: PartIndex, OID: k.index.OID}
	if load.Omitted(part) {
		return nil, false, true, nil
	}
	if key, null, out, err = k.of(f); err != nil && load.Omit(part, err) {
		return nil, false, true, nil
	}
	return key, null, out, err
}
