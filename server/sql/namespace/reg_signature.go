package namespace

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// signatureArgs is the maximum number of arguments in a signature (FUNC_MAX_ARGS).
const signatureArgs = 100

// signatureSpace lists the white space characters allowed between the parts of a signature (scanner_isspace).
const signatureSpace = " \t\n\r\f"

// parseSignature parses the signature of a function or operator, such as name(type, type) (parseNameAndArgTypes). If
// none is set, it also accepts the word NONE as a type, and returns OID 0 for it.
func parseSignature(s Session, text string, none bool) (names []string, args []pgtypes.OID, err error) {
	open := indexUnquoted(text, "(")
	if open < 0 {
		return nil, nil, sqlstate.New(sqlstate.InvalidTextRepresentation, "expected a left parenthesis")
	}
	if names, err = parser.ParseNameList(text[:open]); err != nil {
		return nil, nil, err
	}

	list, ok := strings.CutSuffix(strings.TrimRight(text[open+1:], signatureSpace), ")")
	if !ok {
		return nil, nil, sqlstate.New(sqlstate.InvalidTextRepresentation, "expected a right parenthesis")
	}

	for comma := false; ; {
		list = strings.TrimLeft(list, signatureSpace)
		if list == "" {
			if comma {
				err = sqlstate.New(sqlstate.InvalidTextRepresentation, "expected a type name")
			}
			return names, args, err
		}

		var name string
		if name, list, comma, err = cutTypeName(list); err != nil {
			return nil, nil, err
		}

		var oid pgtypes.OID
		if !none || !strings.EqualFold(name, "none") {
			if oid, err = parseDeclaredType(s, name); err != nil {
				return nil, nil, err
			}
		}

		if len(args) == signatureArgs {
			return nil, nil, sqlstate.New(sqlstate.TooManyArguments, "too many arguments")
		}

		args = append(args, oid)
	}
}

// cutTypeName splits the first type name off a comma-separated list. It ignores commas inside quotes and parentheses.
func cutTypeName(list string) (name, rest string, comma bool, err error) {
	depth := 0
	quoted := false
	end := len(list)
scan:
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == ',' && depth == 0:
			end = i
			break scan
		case c == '(' || c == '[':
			depth++
		case c == ')' || c == ']':
			depth--
		}
	}

	if quoted || depth != 0 {
		return "", "", false, sqlstate.New(sqlstate.InvalidTextRepresentation, "improper type name")
	}

	comma = end < len(list)
	return strings.TrimRight(list[:end], signatureSpace), strings.TrimPrefix(list[end:], ","), comma, nil
}

// indexUnquoted returns the index of the first occurrence of a character outside double quotes, or -1 if there is none.
func indexUnquoted(text, char string) int {
	quoted := false
	for i := range len(text) {
		switch {
		case text[i] == '"':
			quoted = !quoted
		case !quoted && text[i] == char[0]:
			return i
		}
	}

	return -1
}
