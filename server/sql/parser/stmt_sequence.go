package parser

// createSequence parses CREATE SEQUENCE, starting at SEQUENCE.
func (p *parser) createSequence(s *CreateSequenceStmt) Statement {
	p.want(kwSequence)
	s.IfNotExists = p.tok.kind == kwIf && p.peek() == kwNot
	if s.IfNotExists {
		p.wants(kwIf, kwNot, kwExists)
	}

	s.Name = p.qualifiedName()
	for {
		if p.tok.kind == kwWith && s.Parameters == nil && p.peek() == '(' {
			s.Parameters = p.seqParameters()
		}
		opt, ok := p.seqOption()
		if !ok {
			return s
		}
		s.Options = append(s.Options, opt)
	}
}

// seqOption parses SeqOptElem.
func (p *parser) seqOption() (SeqOption, bool) {
	o := SeqOption{Pos: p.tok.pos}
	k := p.tok.kind
	kind, ok := seqOptionKinds[k]
	if !ok {
		return o, false
	}

	o.Kind = kind
	p.advance()

	switch k {
	case kwAs:
		outer := p.down()
		t := p.simpleTypeName()
		p.up(outer)
		o.Type = &t
	case kwCache, kwMaxvalue, kwMinvalue:
		o.Value, _ = p.signedNumber()
	case kwIncrement:
		p.got(kwBy)
		o.Value, _ = p.signedNumber()
	case kwStart:
		p.gotWith()
		o.Value, _ = p.signedNumber()
	case kwRestart:
		if p.gotWith() || p.startsNumber() {
			o.Value, _ = p.signedNumber()
		}
	case kwCycle:
		o.Bool = true
	case kwNo:
		o.Kind = noSeqOptions[p.tok.kind]
		if o.Kind == 0 {
			p.unexpected()
		}
		o.Bool = o.Kind != SeqCycle
		p.advance()
	case kwOwned:
		p.want(kwBy)
		o.Name = p.anyName()
	case kwSequence:
		p.want(kwName)
		o.Name = p.anyName()
	}

	return o, true
}

var seqOptionKinds = map[kind]SeqOptionKind{
	kwAs: SeqAs, kwCache: SeqCache, kwCycle: SeqCycle, kwIncrement: SeqIncrement, kwLogged: SeqLogged,
	kwMaxvalue: SeqMaxValue, kwMinvalue: SeqMinValue, kwOwned: SeqOwnedBy, kwSequence: SeqName,
	kwStart: SeqStart, kwRestart: SeqRestart, kwUnlogged: SeqUnlogged, kwNo: SeqCycle,
}

// noSeqOptions are the options that NO may precede.
var noSeqOptions = map[kind]SeqOptionKind{kwCycle: SeqCycle, kwMaxvalue: SeqMaxValue, kwMinvalue: SeqMinValue}

// gotWith consumes an optional WITH (opt_with), even if the filter has converted it to tokWithLA.
func (p *parser) gotWith() bool { return p.got(kwWith) || p.got(tokWithLA) }

func (p *parser) startsNumber() bool {
	switch p.tok.kind {
	case tokInt, tokFloat, '+', '-':
		return true
	}
	return false
}

// secLabelStmt parses SECURITY LABEL ON SEQUENCE. Labels on other objects are unsupported.
func (p *parser) secLabelStmt() Statement {
	u := p.startUnsupported()
	p.advance()
	if p.tok.kind != kwLabel {
		p.unexpected()
	}

	u.step(p)
	s := &SecLabelStmt{}
	if p.got(kwFor) {
		s.Provider = p.nonReservedWordOrString()
	}

	p.want(kwOn)
	if p.tok.kind != kwSequence {
		return u.finish(p)
	}

	p.advance()
	s.Name = p.anyNameRelation()
	p.want(kwIs)

	if !p.got(kwNull) {
		label := p.sconst()
		s.Label = &label
	}

	return s
}
