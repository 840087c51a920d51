package parser

import "seqd/protocol/sqlstate"

// over parses over_clause after OVER: a name or a specification.
func (p *parser) over() *WindowDef {
	if p.tok.kind == '(' {
		w := p.windowSpecification()
		return &w
	}

	w := &WindowDef{Pos: p.tok.pos}
	w.Name = p.colID()
	return w
}

// windowDefinition reads an item of WINDOW.
func (p *parser) windowDefinition() WindowDef {
	name := p.colID()
	p.want(kwAs)
	if p.tok.kind != '(' {
		p.unexpected()
	}

	w := p.windowSpecification()
	w.Name = name
	return w
}

// windowSpecification parses the contents of OVER (…). PARTITION, RANGE, ROWS and GROUPS are never window names there.
func (p *parser) windowSpecification() WindowDef {
	outer := p.down()
	w := WindowDef{Pos: p.want('(')}
	switch p.tok.kind {
	case kwPartition, kwRange, kwRows, kwGroups:
	default:
		if p.tok.kind.isColID() {
			w.RefName = p.colID()
		}
	}

	if p.gotWords(kwPartition, kwBy) {
		w.PartitionBy = p.exprList()
	}
	if p.tok.kind == kwOrder {
		w.OrderBy = p.sortClause()
	}

	switch p.tok.kind {
	case kwRange, kwRows, kwGroups:
		w.Frame = p.frame()
	}

	p.want(')')
	p.up(outer)
	return w
}

// boundKind is the kind of a frame bound. The kinds are ordered from earliest to latest, so they can be compared.
type boundKind byte

const (
	unboundedPreceding boundKind = iota
	offsetPreceding
	currentRow
	offsetFollowing
	unboundedFollowing
)

// frame parses opt_frame_clause.
func (p *parser) frame() *WindowFrame {
	f := &WindowFrame{Mode: "ROWS"}
	switch p.tok.kind {
	case kwRange:
		f.Mode = "RANGE"
	case kwGroups:
		f.Mode = "GROUPS"
	}

	p.advance()
	var start, end boundKind
	var startPos, endPos Pos

	between := p.got(kwBetween)
	if between && p.tok.kind == kwBetween {
		p.unexpected() // BETWEEN could be a column name in either place, but gram.y rejects both readings.
	}

	startPos = p.tok.pos
	start, f.Start = p.frameBound()

	if between {
		p.want(kwAnd)
		endPos = p.tok.pos
		end, f.End = p.frameBound()
	} else {
		end = currentRow
		endPos = startPos
		f.End.Current = true
	}

	p.checkFrame(start, end, startPos, endPos, between)
	if p.got(kwExclude) {
		switch {
		case p.gotWords(kwCurrent, kwRow):
			f.Exclude = "CURRENT ROW"
		case p.got(kwGroup):
			f.Exclude = "GROUP"
		case p.got(kwTies):
			f.Exclude = "TIES"
		default:
			p.wants(kwNo, kwOthers)
		}
	}

	return f
}

// checkFrame rejects frames that are invalid regardless of their offsets.
func (p *parser) checkFrame(start, end boundKind, startPos, endPos Pos, between bool) {
	fail := func(pos Pos, message string) { p.fail(sqlstate.WindowingError, pos, "%s", message) }
	switch {
	case start == unboundedFollowing:
		fail(startPos, "frame start cannot be UNBOUNDED FOLLOWING")
	case !between && start == offsetFollowing:
		fail(startPos, "frame starting from following row cannot end with current row")
	case between && end == unboundedPreceding:
		fail(endPos, "frame end cannot be UNBOUNDED PRECEDING")
	case start == currentRow && end == offsetPreceding:
		fail(endPos, "frame starting from current row cannot have preceding rows")
	case start == offsetFollowing && (end == offsetPreceding || end == currentRow):
		fail(endPos, "frame starting from following row cannot have preceding rows")
	}
}

func (p *parser) frameBound() (boundKind, FrameBound) {
	switch {
	case p.tok.kind == kwUnbounded && (p.peek() == kwPreceding || p.peek() == kwFollowing):
		p.advance()
		if p.got(kwPreceding) {
			return unboundedPreceding, FrameBound{Unbounded: true}
		}
		p.advance()
		return unboundedFollowing, FrameBound{Unbounded: true, Following: true}
	case p.tok.kind == kwCurrent && p.peek() == kwRow:
		p.advance()
		p.advance()
		return currentRow, FrameBound{Current: true}
	}

	offset := p.expr()
	if p.got(kwPreceding) {
		return offsetPreceding, FrameBound{Offset: offset}
	}

	p.want(kwFollowing)
	return offsetFollowing, FrameBound{Offset: offset, Following: true}
}
