package parser

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// dropObjects lists the kinds of objects whose DROP is supported: relations and schemas.
var dropObjects = map[kind]ObjectType{
	kwSequence: ObjectSequence, kwTable: ObjectTable, kwView: ObjectView, kwIndex: ObjectIndex, kwSchema: ObjectSchema,
}

// dropStmt parses DROP.
func (p *parser) dropStmt() Statement {
	u := p.startUnsupported()
	p.advance()

	switch p.tok.kind {
	case kwDatabase:
		return p.dropDatabase()
	case kwRole, kwGroup:
		return p.dropRole()
	case kwUser:
		if p.peek() != kwMapping {
			return p.dropRole()
		}
	case kwFunction, kwProcedure, kwRoutine:
		return p.dropFunction()
	case kwOwned:
		return p.dropOwned()
	}

	object, ok := dropObjects[p.tok.kind]
	switch {
	case ok:
		p.advance()
	case p.gotWords(kwMaterialized, kwView):
		object = ObjectMaterializedView
	case p.tok.kind == kwForeign && p.peek() == kwTable:
		p.wants(kwForeign, kwTable)
		object = ObjectForeignTable
	default:
		if s := p.dropOther(); s != nil {
			return s
		}
		return u.finish(p)
	}

	s := &DropStmt{Object: object, Concurrently: object == ObjectIndex && p.got(kwConcurrently)}
	s.IfExists = p.ifExists()

	if object == ObjectSchema {
		s.Names = plainNames(p.nameList())
	} else {
		p.list(func() { s.Names = append(s.Names, p.anyNameRelation()) })
	}

	s.Behavior = p.dropBehavior()
	return s
}

// dropForm is the syntax with which a DROP names its objects.
type dropForm byte

const (
	dropPlain   dropForm = iota // name, …
	dropOne                     // name
	dropAnyName                 // [schema.]name, …
	dropType                    // type, …
	dropOn                      // name ON table
	dropArgs                    // name [(types)], …
	dropOperator
	dropUsing // name USING access method
	dropCast
	dropTransform
)

// dropKinds lists the object kinds that dropOther parses, with the syntax of each.
var dropKinds = []struct {
	words []kind
	name  string
	form  dropForm
}{
	{[]kind{kwType}, "type", dropType},
	{[]kind{kwDomain}, "domain", dropType},
	{[]kind{kwAggregate}, "aggregate", dropArgs},
	{[]kind{kwOperator, kwClass}, "operator class", dropUsing},
	{[]kind{kwOperator, kwFamily}, "operator family", dropUsing},
	{[]kind{kwOperator}, "operator", dropOperator},
	{[]kind{kwCast}, "cast", dropCast},
	{[]kind{kwTransform}, "transform", dropTransform},
	{[]kind{kwTrigger}, "trigger", dropOn},
	{[]kind{kwRule}, "rule", dropOn},
	{[]kind{kwPolicy}, "policy", dropOn},
	{[]kind{kwCollation}, "collation", dropAnyName},
	{[]kind{kwConversion}, "conversion", dropAnyName},
	{[]kind{kwStatistics}, "statistics object", dropAnyName},
	{[]kind{kwAccess, kwMethod}, "access method", dropPlain},
	{[]kind{kwEvent, kwTrigger}, "event trigger", dropPlain},
	{[]kind{kwExtension}, "extension", dropPlain},
	{[]kind{kwForeign, kwData, kwWrapper}, "foreign-data wrapper", dropPlain},
	{[]kind{kwProcedural, kwLanguage}, "language", dropPlain},
	{[]kind{kwLanguage}, "language", dropPlain},
	{[]kind{kwPublication}, "publication", dropPlain},
	{[]kind{kwServer}, "server", dropPlain},
	{[]kind{kwSubscription}, "subscription", dropOne},
	{[]kind{kwTablespace}, "tablespace", dropOne},
}

// searchObjects lists the object kinds that can follow DROP TEXT SEARCH.
var searchObjects = map[kind]string{
	kwParser: "text search parser", kwDictionary: "text search dictionary",
	kwTemplate: "text search template", kwConfiguration: "text search configuration",
}

// dropOther parses DROP of an object kind in dropKinds or searchObjects. It returns nil for any other kind.
func (p *parser) dropOther() Statement {
	for _, k := range dropKinds {
		if p.tok.kind == k.words[0] && (len(k.words) == 1 || p.peek() == k.words[1]) {
			p.wants(k.words...)
			return p.dropRest(k.name, k.form)
		}
	}

	if !p.gotWords(kwText, kwSearch) {
		return nil
	}

	name, ok := searchObjects[p.tok.kind]
	if !ok {
		p.unexpected()
	}

	p.advance()
	return p.dropRest(name, dropAnyName)
}

func (p *parser) dropRest(name string, form dropForm) Statement {
	s := &DropOtherStmt{Kind: name}
	one := func(item func() DropTarget) func() {
		return func() { s.Targets = append(s.Targets, item()) }
	}

	if form == dropTransform {
		s.IfExists = p.ifExists()
		p.want(kwFor)
		t := DropTarget{Types: []TypeName{p.typeName()}}
		p.want(kwLanguage)
		t.Names = []string{p.colID()}
		s.Targets = []DropTarget{t}
		s.Behavior = p.dropBehavior()
		return s
	}

	s.IfExists = p.ifExists()
	plain := func() DropTarget { return DropTarget{Names: []string{p.colID()}} }
	switch form {
	case dropPlain:
		p.list(one(plain))
	case dropOne:
		one(plain)()
	case dropAnyName:
		p.list(one(func() DropTarget { return DropTarget{Names: p.anyName()} }))
	case dropType:
		p.list(one(func() DropTarget { return DropTarget{Types: []TypeName{p.typeName()}} }))
	case dropArgs:
		p.list(one(p.dropAggregate))
	case dropOperator:
		p.list(one(p.dropOperator))
	case dropOn:
		t := plain()
		p.want(kwOn)
		on := p.anyNameRelation()
		t.On = &on
		s.Targets = []DropTarget{t}
	case dropUsing:
		t := DropTarget{Names: p.anyName()}
		p.want(kwUsing)
		t.Using = p.colID()
		s.Targets = []DropTarget{t}
	case dropCast:
		p.want('(')
		from := p.typeName()
		p.want(kwAs)
		s.Targets = []DropTarget{{Types: []TypeName{from, p.typeName()}}}
		p.want(')')
	}

	if form != dropOne || name == "subscription" {
		s.Behavior = p.dropBehavior()
	}

	return s
}

// dropAggregate reads an aggregate with its argument types.
func (p *parser) dropAggregate() DropTarget {
	t := DropTarget{Pos: p.tok.pos, Names: p.anyName(), Args: true}
	p.want('(')

	t.Star = p.got('*')
	if !t.Star {
		p.list(func() {
			if arg := p.functionParam(); arg.Mode != 'o' {
				t.Types = append(t.Types, arg.Type)
			}
		})
	}

	p.want(')')
	return t
}

// dropOperator reads an operator with its argument types, of which one may be NONE.
func (p *parser) dropOperator() DropTarget {
	var t DropTarget
	for p.tok.kind.isColID() {
		t.Names = append(t.Names, p.colID())
		p.want('.')
	}

	t.Names = append(t.Names, p.take(p.tok.kind.isOperator()))
	p.want('(')

	p.list(func() {
		if p.got(kwNone) {
			t.Types = append(t.Types, TypeName{})
			return
		}
		t.Types = append(t.Types, p.typeName())
	})

	if len(t.Types) != 2 || (t.Types[0].Names == nil && t.Types[1].Names == nil) {
		p.fail(sqlstate.SyntaxError, p.tok.pos, "missing argument")
	}

	p.want(')')
	return t
}

// String returns a type's name as it was written (TypeNameToString).
func (t TypeName) String() string {
	s := strings.Join(t.Names, ".")
	if t.ArrayDims > 0 {
		s += "[]"
	}
	return s
}
