package pginspect

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/server/sql/parser"
)

// PostgreSQL does not record which sequences a function uses, so this file reads the functions' source code. The code
// is only parsed, and never runs.

// function is a user's function in SQL or PL/pgSQL.
type function struct {
	oid          uint32
	schema, name string
	result       uint32   // OID of the result type
	definer      bool     // whether it is SECURITY DEFINER
	parsed       bool     // whether the server stores the body as a parse tree, as for BEGIN ATOMIC
	uses         []uint32 // the relations that such a parse tree mentions
	requested    bool     // whether readBodies has tried to read the body
	body         string   // source code without comments
}

// IsFunction reports whether u describes source code. The name of a sequence or a column has no space outside quotes.
func (u Unread) IsFunction() bool {
	return strings.HasPrefix(u.What, "function ") || strings.HasPrefix(u.What, "functions ")
}

// functions holds functions by their unqualified name.
type functions map[string][]*function

// wrapper describes a column default that calls a user's function.
type wrapper struct {
	function  string      // name of the first such function, quoted for SQL
	inlined   string      // the default, with calls of simple functions replaced by their bodies
	allocates bool        // whether one of the functions calls nextval
	definer   bool        // whether one of the functions is SECURITY DEFINER
	sequences []*Sequence // if allocates is set, the sequences that the default and the functions name
}

const (
	literalPattern    = `'(?:[^']|'')*'`
	identifierPattern = `(?:"(?:[^"]|"")+"|[\pL_][\pL\d_$]*)`
	namePattern       = `(` + identifierPattern + `(?:\.` + identifierPattern + `)?)`
	// maxInlined is the largest expression into which a function is inlined, in bytes.
	maxInlined = 4096
	// maxNesting is the number of nested function calls that are inlined.
	maxNesting = 4
)

// The first three patterns also match string literals, so that nothing inside a literal matches.
var (
	quotedOrComment = regexp.MustCompile(`(?s)` + literalPattern + `|"[^"]*"|--[^\n]*|/\*.*?\*/`)
	anyCall         = regexp.MustCompile(literalPattern + `|` + namePattern + `\s*\(`)
	innermostCall   = regexp.MustCompile(literalPattern + `|` + namePattern +
		`\s*\((?:` + literalPattern + `|[^()'])*\)`)

	// onlyQuery matches a body that consists of one SELECT.
	onlyQuery = regexp.MustCompile(
		`(?is)^\s*(?:begin\s+atomic\s+)?select\b([^;]+?)(?:\s+as\s+\w+)?\s*(?:;\s*(?:end\s*)?)?$`)
	returnStatement = regexp.MustCompile(`(?i)\breturn\b([^;]*)`)
	variableName    = regexp.MustCompile(`^\w{1,63}$`)
)

// calledBy returns the functions that code may call. An unqualified name matches a function in any schema.
func (all functions) calledBy(code string) (called []*function) {
	for _, m := range anyCall.FindAllStringSubmatch(code, -1) {
		called = append(called, all.named(m[1])...)
	}
	return called
}

func (all functions) named(text string) []*function {
	name, err := parser.ParseNameList(text)
	if err != nil || len(name) == 0 || (len(name) == 1 && name[0] == "nextval") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all[name[len(name)-1]]), func(f *function) bool {
		return len(name) > 1 && f.schema != name[0]
	})
}

// expression returns the expression that computes the result of f, or "" if there can be several.
func (f *function) expression() string {
	if m := onlyQuery.FindStringSubmatch(f.body); m != nil {
		return m[1]
	}

	returns := returnStatement.FindAllStringSubmatch(f.body, 2)
	if len(returns) != 1 {
		return ""
	}

	result := strings.TrimSpace(returns[0][1])
	if !variableName.MatchString(result) {
		return result
	}

	// The alternatives are an assignment or an initializer, SELECT INTO, and any other statement with INTO.
	assignment := regexp.MustCompile(strings.ReplaceAll(`(?i)\b(?:NAME(?:\s+\w+)?\s*(?::?=|\sdefault\b)([^;]+)|`+
		`select\b([^;]+?)\sinto\s+NAME\s*;|into\b[^;]*\bNAME\b)`, "NAME", result))
	var found []string
	for _, m := range assignment.FindAllStringSubmatch(f.body, 2) {
		found = append(found, m[1]+m[2])
	}

	if len(found) != 1 {
		return ""
	}

	return found[0]
}

// inline replaces the calls of simple functions in an expression with their bodies. It does not substitute arguments.
// A body that computes with a parameter therefore has no Formula.
func (all functions) inline(expression string) string {
	for range maxNesting {
		size := len(expression)
		expression = innermostCall.ReplaceAllStringFunc(expression, func(call string) string {
			found := all.named(innermostCall.FindStringSubmatch(call)[1])
			if len(found) != 1 || size > maxInlined {
				return call
			}

			body := found[0].expression()
			size += len(body)
			if body == "" {
				return call
			}
			if t := builtinTypes[found[0].result]; t != Other {
				return "((" + body + ")::" + t.String() + ")"
			}

			return "(" + body + ")"
		})
	}

	return expression
}

// readFunctions reads the functions that the given expressions call, directly or through other functions.
func (r *reader) readFunctions(ctx context.Context, expressions []string) (functions, error) {
	all := functions{}
	var f function
	err := r.conn.Each(ctx, `
SELECT p.oid, n.nspname, p.proname, p.prorettype, p.prosecdef, p.prosrc = '', CASE WHEN p.prosrc = '' THEN ARRAY(
  SELECT refobjid FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND refclassid = 'pg_class'::regclass) END
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace JOIN pg_language l ON l.oid = p.prolang
WHERE l.lanname IN ('sql', 'plpgsql') AND n.nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY p.oid`,
		[]any{&f.oid, &f.schema, &f.name, &f.result, &f.definer, &f.parsed, &f.uses}, func() {
			found := f
			all[f.name] = append(all[f.name], &found)
		})
	if pgclient.HasCode(err, "42501") { // insufficient_privilege
		r.db.Unread = append(r.db.Unread, Unread{"functions in column defaults", pgclient.Reason(err)})
		return all, nil
	}
	if err != nil {
		return all, err
	}

	for len(expressions) > 0 {
		var called []*function
		for _, code := range expressions {
			called = append(called, all.calledBy(code)...)
		}

		if expressions, err = r.readBodies(ctx, called); err != nil {
			return all, err
		}
	}

	return all, nil
}

// readBodies reads the bodies that have not been read yet, and returns them.
func (r *reader) readBodies(ctx context.Context, called []*function) (bodies []string, err error) {
	var read []*function
	var tasks []*task
	for _, f := range called {
		if f.requested {
			continue
		}

		source := pgsql.Text("prosrc")
		opens := []uint32(nil)
		f.requested = true
		if f.parsed {
			source = "pg_get_function_sqlbody(oid)"
			opens = append([]uint32{}, f.uses...)
		}

		read = append(read, f)
		tasks = append(tasks, &task{
			into:      []any{&f.body},
			opens:     opens,
			relations: opens,
			sql: func() pgsql.Text {
				return pgsql.Format("SELECT coalesce((SELECT %s FROM pg_proc WHERE oid = %d::oid), '')", source, f.oid)
			},
		})
	}

	if err := runTasks(ctx, r.conn, tasks); err != nil {
		return nil, err
	}

	for i, f := range read {
		if err := tasks[i].err; err != nil {
			r.db.Unread = append(r.db.Unread, Unread{
				"function " + pgsql.Name(f.schema, f.name).String(),
				explain("a table that it uses", err),
			})
		}

		f.body = quotedOrComment.ReplaceAllStringFunc(f.body, func(token string) string {
			if token[0] == '\'' || token[0] == '"' {
				return token
			}
			return " "
		})

		bodies = append(bodies, f.body)
	}

	return bodies, nil
}

// analyze describes a default of a table in the given schema. It returns nil if the default calls none of the
// functions.
func (all functions) analyze(expression, schema string, names sequenceNames) *wrapper {
	reached := all.calledBy(expression)
	if len(reached) == 0 {
		return nil
	}

	w := &wrapper{function: pgsql.Name(reached[0].schema, reached[0].name).String(), inlined: all.inline(expression)}
	named := names.in(expression, schema, reached[0].schema)
	for seen := map[*function]bool{}; len(reached) > 0; reached = reached[1:] {
		if f := reached[0]; !seen[f] {
			seen[f], reached = true, append(reached, all.calledBy(f.body)...)
			w.allocates = w.allocates || strings.Contains(strings.ToLower(f.body), "nextval")
			w.definer = w.definer || f.definer
			named = append(named, names.in(f.body, f.schema, schema)...)
		}
	}

	for _, s := range named {
		if w.allocates && !slices.Contains(w.sequences, s) {
			w.sequences = append(w.sequences, s)
		}
	}

	return w
}

// sequenceNames holds sequences by schema and name.
type sequenceNames map[[2]string]*Sequence

// resolve returns the sequence that a string literal names, or nil. It looks up an unqualified name in the given
// schemas and then in public.
func (all sequenceNames) resolve(literal string, schemas ...string) *Sequence {
	name, err := parser.ParseNameList(strings.ReplaceAll(literal[1:len(literal)-1], "''", "'"))
	if err != nil || len(name) == 0 {
		return nil
	}

	schemas = append(schemas, "public")
	if len(name) > 1 {
		schemas = name[len(name)-2 : len(name)-1]
	}

	for _, schema := range schemas {
		if s := all[[2]string{schema, name[len(name)-1]}]; s != nil {
			return s
		}
	}

	return nil
}

// in returns the sequences that the string literals in code name.
func (all sequenceNames) in(code string, schemas ...string) (named []*Sequence) {
	for _, token := range quotedOrComment.FindAllString(code, -1) {
		if token[0] != '\'' {
			continue
		}
		if s := all.resolve(token, schemas...); s != nil {
			named = append(named, s)
		}
	}

	return named
}
