package query

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// The type of an expression is never a domain, but the analyzer tracks the domain that the expression has in
// PostgreSQL. A value of a domain is not checked again when it is converted to that domain. This protects privileges: a
// constraint can call the code of another role, which must not run as a role that only reads or copies the value.

// baseOnly is the value of info.dom for an expression that has been cast from a domain to its base type.
const baseOnly = ^pgtypes.OID(0)

// domainOf returns the domain, or the array of a domain, that is the type of e in PostgreSQL. Otherwise it returns 0.
func (a *analyzer) domainOf(e expr) pgtypes.OID {
	if domain := *e.noted(); domain == baseOnly {
		return 0
	} else if domain != 0 {
		return domain
	}

	switch n := e.(type) {
	case *coalesceExpr:
		return a.commonDomain(n.args...)
	case *minMaxExpr:
		return a.commonDomain(n.args...)
	case *caseExpr:
		results := []expr{n.els}
		for _, w := range n.whens {
			results = append(results, w.result)
		}
		return a.commonDomain(results...)
	case *nullIfExpr: // The operator's argument has the base type, unless it is polymorphic.
		return a.arrayDomain(a.domainOf(n.eq.args[0]))
	case *arrayExpr:
		return arrayOfDomain(a.commonDomain(n.args...), n.elem, n.nested)
	case *subscriptExpr:
		array := a.arrayDomain(a.domainOf(n.arg))
		if n.slice {
			return array
		}
		return pgtypes.ElemOf(array)
	case *sublinkExpr:
		return n.resultDomain()
	case *groupExpr:
		return a.domainOf(n.orig)
	case *srfExpr:
		return a.domainOf(n.call)
	case *outerAggExpr:
		return a.domainOf(n.agg)
	case *aggExpr:
		return a.polymorphicDomain(n.fn.Result, n.fn.Args, slices.Concat(n.direct, n.args))
	case *windowExpr:
		if n.call.agg != nil {
			return a.domainOf(n.call.agg)
		}
		return a.polymorphicDomain(n.call.fn.Result, n.call.fn.Args, n.call.args)
	case *callExpr:
		if n.user != nil {
			return n.user.result.Domain
		}
		return a.polymorphicDomain(n.Fn.Result, n.Fn.Args, n.args)
	}

	return 0
}

// domainsOf returns the domain of each expression, or nil if none has a domain.
func (a *analyzer) domainsOf(list []expr) (domains []pgtypes.OID) {
	for i, e := range list {
		if domain := a.domainOf(e); domain != 0 {
			if domains == nil {
				domains = make([]pgtypes.OID, len(list))
			}
			domains[i] = domain
		}
	}

	return domains
}

// commonDomain returns the domain that all the expressions have, or 0 (select_common_type).
func (a *analyzer) commonDomain(list ...expr) (domain pgtypes.OID) {
	for i, e := range list {
		own := a.domainOf(e)
		if own == 0 || (i > 0 && own != domain) {
			return 0
		}
		domain = own
	}

	return domain
}

// arrayOfDomain returns the domain of an array whose parts have the given domain and type, or 0. nested is set if the
// parts are arrays themselves.
func arrayOfDomain(domain, typ pgtypes.OID, nested bool) pgtypes.OID {
	switch {
	case domain == 0:
	case pgtypes.ElemOf(domain) != 0:
		return domain
	case !nested && pgtypes.ElemOf(typ) == 0:
		return pgtypes.ArrayOf(domain)
	}

	return 0
}

// arrayDomain returns the array of a domain that a type is, or is a domain over. Otherwise it returns 0.
func (a *analyzer) arrayDomain(domain pgtypes.OID) pgtypes.OID {
	for domain != 0 && pgtypes.ElemOf(domain) == 0 {
		t, ok := a.s.Database().TypeByOID(engine.OID(domain))
		if !ok || t.Domain == nil {
			return 0
		}
		domain = pgtypes.OID(t.Domain.Over)
	}

	return domain
}

// polymorphicDomain returns the domain that the type want stands for in a call of a function with the given parameter
// types. It returns 0 unless want is polymorphic, and all arguments that determine it have that domain.
func (a *analyzer) polymorphicDomain(want pgtypes.OID, params []pgtypes.OID, args []expr) (domain pgtypes.OID) {
	family, wantArray := domainFamily(want)
	if family == 0 || len(params) != len(args) {
		return 0
	}

	var typ pgtypes.OID
	for i, param := range params {
		of, isArray := domainFamily(param)
		if of != family {
			continue
		}

		own := a.domainOf(args[i])
		typ = args[i].typ()
		if isArray {
			own = pgtypes.ElemOf(a.arrayDomain(own))
			typ = pgtypes.ElemOf(typ)
		}
		if own == 0 || (domain != 0 && own != domain) {
			return 0
		}

		domain = own
	}

	if wantArray {
		return arrayOfDomain(domain, typ, false)
	}

	return domain
}

// domainFamily returns anyelement or anycompatible for a polymorphic type that can stand for a domain or, if isArray
// is true, for an array of a domain. It returns 0 for other types.
func domainFamily(typ pgtypes.OID) (family pgtypes.OID, isArray bool) {
	switch typ {
	case pgtypes.AnyElement, pgtypes.AnyNonArray, pgtypes.AnyArray:
		return pgtypes.AnyElement, typ == pgtypes.AnyArray
	case pgtypes.AnyCompatible, pgtypes.AnyCompatibleNonArray, pgtypes.AnyCompatibleArray:
		return pgtypes.AnyCompatible, typ == pgtypes.AnyCompatibleArray
	}

	return 0, false
}

// changeDomain is toDomain for e, the conversion of source to the base type and modifier of domain. It adds no check
// if source already has the domain. If domain is 0, the result has no domain.
func (a *analyzer) changeDomain(source, e expr, domain pgtypes.OID, asked bool) (expr, error) {
	switch had := a.domainOf(source); {
	case had != 0 && domain == 0 && e == source:
		*e.noted() = baseOnly
	case had != 0 && (domain == had || (domain != 0 && domain == a.arrayDomain(had))):
		*e.noted() = domain
	default:
		return a.toDomain(e, domain, asked)
	}

	return e, nil
}

// domainAt returns the domain of a column of a relation, or 0.
func domainAt(rel Relation, attnum int16) pgtypes.OID {
	if heap, ok := rel.(*heapRelation); ok {
		return pgtypes.OID(heap.t.ColumnAt(attnum).Domain)
	}
	return 0
}

// outputDomain returns the domain of output column i of a call that returns a record, or 0.
func (c *callExpr) outputDomain(i int) pgtypes.OID {
	switch {
	case c.user != nil && i < len(c.user.result.Fields):
		return c.user.result.Fields[i].Type.Domain
	case i < len(c.Record) && strings.HasPrefix(c.Fn.Name, "json"): // Other functions ignore RecordColumn.Check.
		return c.Record[i].Domain
	}

	return 0
}

// resultDomain returns the domain of the value of a subquery, or 0.
func (e *sublinkExpr) resultDomain() pgtypes.OID {
	switch {
	case e.compare != nil:
	case e.kind == parser.SubLinkExpr:
		return e.q.cols[0].Domain
	case e.kind == parser.SubLinkArray:
		return arrayOfDomain(e.q.cols[0].Domain, e.q.cols[0].Type, false)
	}

	return 0
}

// castElements converts the elements of ARRAY[…] to a domain one by one, if some of them already have that domain.
func (a *analyzer) castElements(e expr, domain pgtypes.OID) (err error) {
	array, ok := e.(*arrayExpr)
	if !ok || domain == 0 || array.nested ||
		!slices.ContainsFunc(array.args, func(e expr) bool { return a.domainOf(e) == domain }) {
		return nil
	}

	for i := 0; i < len(array.args) && err == nil; i++ {
		array.args[i], err = a.toDomain(array.args[i], domain, true)
	}

	return err
}

// Definition returns the column that a view or CREATE TABLE AS makes from a result column.
func (c Column) Definition(s namespace.Session) engine.Column {
	if c.Domain != 0 {
		c.Typmod = namespace.ResolveOID(s, c.Domain).Typmod
	}

	d := engine.Column{Name: c.Name, Type: engine.OID(c.Type), Typmod: c.Typmod, Domain: engine.OID(c.Domain)}
	db := s.Database()
	text := syscat.TypeCollation(pgtypes.Text)
	switch {
	case syscat.TypeCollation(c.Type) != text:
	case c.collation == computedC && c.Domain == 0:
		d.Collation = engine.OID(syscat.CollationNamed("C"))
	case c.collation == computedDefault && db.UnicodeCase() && syscat.ColumnCollation(db, &d) != 0:
		d.Collation = text // It overrides the collation of the domain.
	}

	return d
}
