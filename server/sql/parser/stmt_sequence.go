package parser

import "seqd/protocol/sqlstate"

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

// createStmt parses a CREATE statement, whether it is supported or not.
func (p *parser) createStmt() Statement {
	s := &CreateSequenceStmt{Persistence: Permanent}
	u := p.startUnsupported()
	p.advance()

	if p.startsFunction() {
		return p.createFunction()
	}
	if p.startsTrigger() {
		return p.createTrigger()
	}
	if p.startsView() {
		return p.createView()
	}

	switch p.tok.kind {
	case kwTemp, kwTemporary:
		s.Persistence = Temporary

	case kwLocal, kwGlobal:
		s.Persistence = Temporary
		s.Global = p.tok.kind == kwGlobal
		if s.Global {
			s.GlobalPos = p.tok.pos
		}

		u.step(p)
		if p.tok.kind != kwTemp && p.tok.kind != kwTemporary {
			p.unexpected()
		}
		if s.Global {
			p.warnGlobal(s.GlobalPos)
		}

	case kwUnlogged:
		s.Persistence = Unlogged
	case kwSequence:
		return p.createSequence(s)
	case kwTable:
		return p.createTable(Permanent)
	case kwUnique:
		p.advance()
		return p.createIndex(true)
	case kwIndex:
		return p.createIndex(false)
	case kwSchema:
		return p.createSchema()
	case kwType:
		return p.createType(u)
	case kwDomain:
		return p.createDomain()
	case kwDatabase:
		return p.createDatabase()
	case kwExtension:
		return p.createExtension()
	case kwRole, kwGroup:
		return p.createRole()
	case kwUser:
		if p.peek() != kwMapping {
			return p.createRole()
		}
		return u.finish(p)
	default:
		return u.finish(p)
	}

	u.step(p)
	switch p.tok.kind {
	case kwSequence:
		return p.createSequence(s)
	case kwTable:
		return p.createTable(s.Persistence)
	}

	return u.finish(p)
}

// warnGlobal adds the warning about GLOBAL, which has no effect and is deprecated.
func (p *parser) warnGlobal(pos Pos) {
	p.notices = append(p.notices, sqlstate.Warningf(sqlstate.Warning,
		"GLOBAL is deprecated in temporary table creation").At(int(pos)))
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
