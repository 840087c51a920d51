package engine

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// boundConstant matches a constant of a stored expression that names objects by OID, such as '16401'::regtype or
// '{16401,NULL}'::regclass[]. Its groups are the literal and the type, without the brackets.
var boundConstant = regexp.MustCompile(
	`'([0-9]+|(?:\[[-\[\]0-9:]+=)?\{[-{},0-9NUL]+)'::(reg(?:class|type|procedure|proc|namespace|role))\b`)

// ShowConstants returns a stored expression in which each constant that names objects by OID has the literal that show
// returns. The literals are unquoted. typ is a name such as "regtype", which is the element type if array is set.
func ShowConstants(text string, show func(literal, typ string, array bool) string) string {
	if !strings.Contains(text, "'::reg") {
		return text
	}

	return boundConstant.ReplaceAllStringFunc(text, func(found string) string {
		literal, typ, _ := strings.Cut(found[1:], "'::")
		shown := show(literal, typ, strings.HasSuffix(literal, "}"))
		return quoteLiteral(shown) + "::" + typ
	})
}

// quoteLiteral returns text as an SQL string literal.
func quoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// EachConstant calls visit for each OID in the constants that ShowConstants finds.
func EachConstant(text string, visit func(oid OID, typ string, array bool)) {
	ShowConstants(text, func(literal, typ string, array bool) string {
		elements := literal[strings.IndexByte(literal, '=')+1:]
		for digits := range strings.FieldsFuncSeq(elements, func(r rune) bool { return r < '0' || r > '9' }) {
			if oid, err := strconv.ParseUint(digits, 10, 32); err == nil {
				visit(OID(oid), typ, array)
			}
		}
		return ""
	})
}

// ConstantUses returns the distinct types, functions and schemas on which stored expressions depend because a constant
// names them. As in PostgreSQL, an array constant creates no dependency. For relations, see RelationsNamed.
func ConstantUses(texts ...string) (list []Ref) {
	seen := map[OID]bool{}
	add := func(r Ref) {
		if r.OID >= FirstNormalObjectID || (r.Class == ClassSchema && r.OID == PublicNamespace) {
			if !seen[r.OID] {
				seen[r.OID] = true
				list = append(list, r)
			}
		}
	}

	for _, text := range texts {
		EachConstant(text, func(oid OID, typ string, array bool) {
			switch {
			case array:
			case typ == "regtype":
				add(Ref{Class: ClassType, OID: droppableElement(oid)})
			case typ == "regproc", typ == "regprocedure":
				add(FunctionRef(oid))
			case typ == "regnamespace":
				add(Ref{Class: ClassSchema, OID: oid})
			}
		})
	}

	return list
}

// constantNames reports whether ConstantUses lists an object for a stored expression.
func constantNames(text string, oid OID) bool {
	return slices.ContainsFunc(ConstantUses(text), func(r Ref) bool { return r.OID == oid })
}
