package parser

import "seqd/protocol/sqlstate"

// stmtMulti parses stmtmulti: statements separated by semicolons. Empty statements are omitted.
func (p *parser) stmtMulti() (list []RawStmt) {
	for {
		for p.got(';') {
		}

		if p.tok.kind == tokEOF {
			return list
		}

		start := p.tok.start
		pos := p.tok.pos
		p.copiesAll = !sharesLiterals(p.tok.kind)
		stmt := p.lenientStmt()
		list = append(list, RawStmt{Stmt: stmt, Text: p.src[start:p.prevEnd], Pos: pos})

		if p.tok.kind != ';' && p.tok.kind != tokEOF {
			p.unexpected()
		}
	}
}

// sharesLiterals reports whether the literals and operators of a statement that starts with the given token point into
// the text. These statements can carry much data, and none of them stores its literals as they are.
func sharesLiterals(first kind) bool {
	switch first {
	case kwSelect, kwValues, kwTable, '(', kwWith, tokWithLA, kwInsert, kwUpdate, kwDelete, kwMerge,
		kwDo, kwCall, kwExecute, kwExplain, kwCopy:
		return true
	}
	return false
}

// stmt reads one statement.
func (p *parser) stmt() Statement {
	switch p.tok.kind {
	case kwSelect, kwValues, kwTable, '(':
		return p.selectStmt()
	case kwWith, tokWithLA:
		return p.withStmt()
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		return p.modifyStmt(nil)
	case kwCreate:
		return p.createStmt()
	case kwAlter:
		return p.alterStmt()
	case kwDrop:
		return p.dropStmt()
	case kwSecurity:
		return p.secLabelStmt()
	case kwBegin, kwStart, kwCommit, kwEnd, kwRollback, kwAbort, kwSavepoint, kwRelease:
		return p.transactionStmt()
	case kwSet:
		return p.setStmt()
	case kwReset:
		return p.resetStmt()
	case kwShow:
		return p.showStmt()
	case kwDiscard:
		return p.discardStmt()
	case kwCheckpoint:
		p.advance()
		return &CheckpointStmt{}
	case kwPrepare:
		return p.prepareStmt()
	case kwExecute:
		return p.executeStmt()
	case kwDeallocate:
		return p.deallocateStmt()
	case kwExplain:
		return p.explainStmt()
	case kwDeclare:
		return p.declareStmt()
	case kwFetch, kwMove:
		return p.fetchStmt()
	case kwClose:
		return p.closeStmt()
	case kwLock:
		return p.lockStmt()
	case kwListen, kwUnlisten, kwNotify:
		return p.channelStmt()
	case kwVacuum, kwAnalyze, kwAnalyse, kwReindex, kwCluster, kwRefresh, kwLoad:
		return p.maintenanceStmt()
	case kwGrant:
		return p.grantStmt()
	case kwRevoke:
		return p.revokeStmt()
	case kwComment:
		return p.commentStmt()
	case kwTruncate:
		return p.truncateStmt()
	case kwReassign:
		return p.reassignOwned()
	case kwDo:
		return p.doStmt()
	case kwCall:
		return p.callStmt()
	case kwCopy:
		return p.copyStmt()
	}

	return p.unsupported()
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

// channelStmt parses LISTEN, UNLISTEN or NOTIFY.
func (p *parser) channelStmt() Statement {
	switch p.tok.kind {
	case kwUnlisten:
		return p.unlistenStmt()
	case kwNotify:
		return p.notifyStmt()
	}

	p.want(kwListen)
	return &ListenStmt{Channel: p.colID()}
}

// withStmt parses a statement that starts with WITH, which is not necessarily a query.
func (p *parser) withStmt() Statement {
	outer := p.down()
	with := p.withClause()
	switch p.tok.kind {
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		s := p.modifyStmt(with)
		p.up(outer)
		return s
	}

	q := p.setOperations(p.selectClause(), setOpNone)
	p.selectOptions(q, with)
	p.up(outer)
	return q
}

// preparableStmt parses PreparableStmt.
func (p *parser) preparableStmt() Statement {
	switch p.tok.kind {
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		return p.modifyStmt(nil)
	case kwWith, tokWithLA:
		return p.withStmt()
	}

	return p.selectStmt()
}
