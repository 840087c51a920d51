package pgclient

import (
	"fmt"
	"regexp"
	"slices"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file makes a forgotten guard an error. With pgsql.SearchPath, a statement can reach a user's relation only by
// its qualified name, so a scan of the text finds all of them. The scan is meant for the SQL of seqd's own packages, in
// which all other text is quoted.

// sqlToken matches a comment, a literal, an identifier or a keyword, or the punctuation that gives a query
// its structure.
var sqlToken = regexp.MustCompile(`(?s)--[^\n]*|E'(?:[^'\\]|\\.)*'|'[^']*'|(?:U&)?"(?:[^"]|"")*"|[\w$]+|[(),.;]`)

// openingFunctions are the catalog functions that open every relation that a stored query mentions.
var openingFunctions = []string{
	"pg_get_viewdef", "pg_get_ruledef", "pg_get_functiondef", "pg_get_function_sqlbody", "pg_relation_is_updatable",
}

// mentions holds what some statements use besides the catalogs. Names are in the form of pgsql.Name.
type mentions struct {
	relations []string // the relations that they read, write or lock
	altered   []string // the subjects of ALTER SEQUENCE
	opener    string   // one of the openingFunctions that they call, or ""
}

// scan finds the mentions in sql. It expects keywords in upper case, which no unquoted name contains.
func scan(sql pgsql.Text) (m mentions) {
	tokens := append(append([]string{""}, sqlToken.FindAllString(string(sql), -1)...), "", "", "", "")
	clauses := []string{""} // the keyword of the current clause, for each level of parentheses
	for i := 1; tokens[i] != ""; i++ {
		token := tokens[i]
		clause := &clauses[len(clauses)-1]
		precedesRelation := false
		switch token {
		case "(":
			clauses = append(clauses, "")
		case ")":
			clauses = clauses[:max(len(clauses)-1, 1)]
		case "FROM": // This keyword also occurs in IS DISTINCT FROM and in the arguments of extract.
			precedesRelation = *clause != "" && tokens[i-1] != "DISTINCT"
			if precedesRelation {
				*clause = token
			}
		case "LOCK", "USING":
			*clause = "FROM"
			precedesRelation = true
		case "SELECT", "DELETE", "SET", "WHERE", "GROUP", "ORDER", "RETURNING", ";":
			*clause = token
		case "JOIN", "ONLY", "INTO", "UPDATE", "TABLE":
			precedesRelation = true
		case ",":
			precedesRelation = *clause == "FROM"
		default:
			if slices.Contains(openingFunctions, token) {
				m.opener = token
			}
		}

		if tokens[i+2] != "." || tokens[i+1] == "pg_catalog" {
			continue
		}

		name := tokens[i+1] + "." + tokens[i+3]
		isCall := tokens[i+4] == "(" && token != "INTO"
		if precedesRelation && !isCall {
			m.relations = append(m.relations, name)
		} else if tokens[i-1] == "ALTER" && token == "SEQUENCE" {
			m.altered = append(m.altered, name)
		}
	}

	return m
}

// checkDeclared returns an error if sql uses a user's relation that is not among the guarded names, or if it opens
// relations through a function although mayOpen is false.
func checkDeclared(sql pgsql.Text, mayOpen bool, guarded ...string) error {
	m := scan(sql)
	for _, name := range m.relations {
		if !slices.Contains(guarded, name) {
			return fmt.Errorf("internal error: a statement uses %s without a guard", name)
		}
	}

	if m.opener != "" && !mayOpen {
		return fmt.Errorf("internal error: a statement calls %s without a guard", m.opener)
	}

	return nil
}
