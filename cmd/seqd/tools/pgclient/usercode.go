package pgclient

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// Access is what a statement does with a table. Each level can run the code that the previous one can, and more.
type Access int

const (
	// Open only opens the table, as pg_get_viewdef does. PostgreSQL 12 then evaluates parts of the partition key.
	Open Access = iota
	// readAlone queries the table without its children. The planner evaluates parts of the expressions in indexes,
	// constraints, statistics and generated columns, even if the query does not mention them.
	readAlone
	// read queries the table with its children.
	read
	// Write updates or rewrites the table. That also involves its defaults, triggers, rules and foreign keys.
	Write
)

// isPrivileged returns an SQL condition that is true if the role is a superuser or can easily become one.
func isPrivileged(role pgsql.Text) pgsql.Text {
	return `EXISTS (SELECT FROM pg_catalog.pg_roles su WHERE (su.rolsuper OR su.rolname OPERATOR(pg_catalog.=) ANY
  ('{pg_execute_server_program,pg_read_server_files,pg_write_server_files}')) AND pg_catalog.pg_has_role(` + role +
		`, su.oid, 'MEMBER'))`
}

// IsSuperuserSQL returns an SQL condition that is true in the sessions that must not run other roles' code. It tests
// session_user, because a function can undo SET ROLE.
func IsSuperuserSQL() pgsql.Text { return isPrivileged("session_user") }

// querier is a Conn or a Tx.
type querier interface {
	Each(ctx context.Context, sql pgsql.Text, into []any, row func(), args ...any) error
	QueryRow(ctx context.Context, sql pgsql.Text, args ...any) Row
}

// isSuperuser reports whether c must not run other roles' code. The result is not cached, because a role can change
// while a command runs. It is false in seqd, which has no event triggers and whose planner calls no user's function.
func (c *Conn) isSuperuser(ctx context.Context, q querier) (super bool, err error) {
	if isSeqd, err := c.serverIsSeqd(ctx, q); err != nil || isSeqd {
		return false, err
	}
	err = q.QueryRow(ctx, "SELECT "+IsSuperuserSQL()).Scan(&super)
	return super, err
}

// IsSeqd reports whether the server is seqd. Only the first call runs a query.
func (c *Conn) IsSeqd(ctx context.Context) (bool, error) { return c.serverIsSeqd(ctx, c) }

// serverIsSeqd is like IsSeqd, but also works inside a transaction.
func (c *Conn) serverIsSeqd(ctx context.Context, q querier) (bool, error) {
	if c.isSeqd == nil {
		var version string
		if err := q.QueryRow(ctx, "SELECT version()").Scan(&version); err != nil {
			return false, err
		}
		c.isSeqd = new(pgsql.IsSeqd(version))
	}

	return *c.isSeqd, nil
}

// subject is a table that a statement is about to use, and the result of examining it.
type subject struct {
	table   uint32
	access  Access
	columns []string // the columns that the statement reads

	culprit   string     // description of the first untrusted object that the statement could run; "" if there is none
	unchanged pgsql.Text // SQL conditions, each starting with AND, that hold while the examined definitions are current
}

// stampSQL returns an SQL expression whose value changes when the table gets a new index, constraint, statistics
// object, child or parent, or when one of its columns changes.
func stampSQL(table pgsql.Text) pgsql.Text {
	return pgsql.Format(`md5(concat(
  ARRAY(SELECT (classid, objid, xmin::text) FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = %s ORDER BY classid, objid, xmin::text),
  ARRAY(SELECT xmin::text FROM pg_attribute WHERE attrelid = %[1]s ORDER BY attnum), ARRAY(SELECT inhparent FROM pg_inherits WHERE inhrelid = %[1]s ORDER BY 1)))`, table)
}

// tablesQuery returns the tables that each subject involves. For each, it returns a stamp, and text that lists the
// objects to examine; see reference. Most of that text consists of stored expression trees, because pg_depend omits
// built-in functions and the types of columns. The query reads only catalogs, and opens none of the tables.
//
// In the tree of a trusted owner, "funcid" becomes "proc": such an owner may call any trusted function. The functions
// in a default are left out, because no statement of seqd evaluates a default.
var tablesQuery = `
WITH RECURSIVE tables (n, rel, access, col) AS (
  SELECT n, rel, access, col FROM unnest($1::oid[], $2::int[], $3::text[]) WITH ORDINALITY AS a (rel, access, col, n)
  UNION SELECT t.n, e.rel, e.access, t.col FROM tables t, LATERAL (
    SELECT inhparent, ` + pgsql.Format(`%[1]d FROM pg_inherits WHERE inhrelid = t.rel
    UNION ALL SELECT inhrelid, t.access FROM pg_inherits WHERE inhparent = t.rel AND t.access >= %[3]d
    UNION ALL SELECT confrelid, %[3]d FROM pg_constraint WHERE conrelid = t.rel AND contype = 'f' AND t.access = %[4]d
    UNION ALL SELECT conrelid, %[3]d FROM pg_constraint WHERE confrelid = t.rel AND t.access = %[4]d
    UNION ALL SELECT d.refobjid, %[1]d FROM pg_rewrite w JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
      WHERE w.ev_class = t.rel AND w.rulename = '_RETURN' AND d.refclassid = 'pg_class'::regclass) AS e (rel, access))
SELECT t.n, t.rel, CASE WHEN t.access >= %[2]d THEN %[5]s ELSE '' END, replace(array_to_string(ARRAY(
  SELECT concat(partexprs, (SELECT string_agg(' :opclass ' || o, '') FROM unnest(partclass::oid[]) o)) FROM pg_partitioned_table WHERE partrelid = t.rel
  UNION ALL SELECT * FROM (
    SELECT concat(indexprs, indpred, (SELECT string_agg(' :opclass ' || o, '') FROM unnest(indclass::oid[]) o)) FROM pg_index WHERE indrelid = t.rel
    UNION ALL SELECT conbin::text FROM pg_constraint WHERE conrelid = t.rel AND NOT $4::bool
    UNION ALL SELECT to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s WHERE stxrelid = t.rel
    UNION ALL SELECT ':cast ' || atttypid FROM pg_attribute WHERE attrelid = t.rel AND attname = ANY (t.col::name[])
    UNION ALL SELECT CASE WHEN a.attgenerated = '' THEN regexp_replace(d.adbin::text, 'funcid|opno', '', 'g') ELSE d.adbin::text END
      FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum
      WHERE d.adrelid = t.rel AND (a.attgenerated = 'v' OR t.access = %[4]d)
    UNION ALL SELECT ':relation ' || t.rel WHERE c.relkind NOT IN ('r', 'p', 'S')) AS planned WHERE t.access >= %[2]d
  UNION ALL SELECT * FROM (
    SELECT concat(':proc ', tgfoid, ' ', tgqual) FROM pg_trigger WHERE tgrelid = t.rel AND NOT tgisinternal AND tgenabled <> 'D'
    UNION ALL SELECT concat(':relation ', t.rel, ' ', ev_qual, ev_action) FROM pg_rewrite WHERE ev_class = t.rel) AS fired WHERE t.access = %[4]d
  ), ' '), ':funcid', CASE WHEN %[6]s THEN ':proc' ELSE ':funcid' END)
FROM tables t JOIN pg_class c ON c.oid = t.rel`,
	Open, readAlone, read, Write, stampSQL("t.rel"), isPrivileged("c.relowner"))

// examine sets the results of the subjects. For ignoreChecks, see Conn.IgnoreChecks.
func examine(ctx context.Context, q querier, subjects []*subject, ignoreChecks bool) error {
	if len(subjects) == 0 {
		return nil
	}

	var tables []uint32
	var levels []int32
	var columns []string
	for _, s := range subjects {
		tables = append(tables, s.table)
		levels = append(levels, int32(s.access))
		columns = append(columns, arrayText(s.columns))
	}

	roots := make([][]reference, len(subjects))
	var n int
	var table uint32
	var stamp, text string
	if err := q.Each(ctx, tablesQuery, []any{&n, &table, &stamp, &text}, func() {
		roots[n-1] = append(roots[n-1], references(text)...)
		if stamp != "" {
			subjects[n-1].unchanged += pgsql.Format(" AND %s = %s", stampSQL(pgsql.Format("%d::oid", table)), stamp)
		}
	}, tables, levels, columns, ignoreChecks); err != nil {
		return err
	}

	g, err := readGraph(ctx, q, slices.Concat(roots...))
	for i, s := range subjects {
		s.culprit = g.culprit(roots[i])
	}

	return err
}

// arrayText returns the names in the input syntax of an array.
func arrayText(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, `"`+strings.ReplaceAll(strings.ReplaceAll(name, `\`, `\\`), `"`, `\"`)+`"`)
	}
	return "{" + strings.Join(quoted, ",") + "}"
}

// reference is a way in which a statement can use a catalog object. The kinds are:
//   - proc: it calls a function.
//   - funcid: it calls a function with arguments that a less privileged role has chosen.
//   - opno, opclass, type, relation: it uses an operator, an operator class, a data type or a relation.
//   - cast: it converts a value of a type to a built-in type.
type reference struct {
	kind string
	oid  uint32
}

// referenceText matches a reference in the syntax of pg_node_tree, where many fields, such as vartype, hold a type.
// A tree stores constants as lists of bytes, so user data cannot hide a reference.
var referenceText = regexp.MustCompile(`:(?:(proc|funcid|opno|opclass|relation|cast)|\w*typ(?:e|id|eid|eId)) (\d+)`)

// firstUserOID is the lowest OID of an object that initdb has not created.
const firstUserOID = 16384

func references(text string) (all []reference) {
	for _, m := range referenceText.FindAllStringSubmatch(text, -1) {
		oid, _ := strconv.ParseUint(m[2], 10, 32)
		switch r := (reference{m[1], uint32(oid)}); {
		case r.kind == "" && oid >= firstUserOID:
			all = append(all, reference{"type", r.oid})
		case r.kind == "funcid" || r.kind == "cast" || oid >= firstUserOID:
			all = append(all, r)
		}
	}

	return all
}

// objectsQuery examines one object for each reference. It returns a description if the object is untrusted, and the
// references of the object itself.
//
// A function or an operator is untrusted if a less privileged role owns it. If such a role chooses the arguments, then
// so is a function that can have side effects or, like table_to_xml, runs queries.
//
// The catalog does not record what the body of an SQL or PL/pgSQL function uses. A superuser's function is therefore
// assumed to use every function, operator and relation that its text names, unless it belongs to an extension.
var objectsQuery = pgsql.Format(`
SELECT r.kind, r.oid, coalesce((
  SELECT pg_describe_object(class, r.oid, 0) || CASE WHEN %[1]s THEN ', which a less privileged role has put in an expression'
    ELSE ', which belongs to role ' || quote_ident(pg_get_userbyid(owner)) END FROM (
    SELECT tableoid, proowner, r.kind = 'funcid' AND (provolatile = 'v' OR proname ~ '_to_xml') FROM pg_proc WHERE oid = r.oid AND r.kind IN ('proc', 'funcid')
    UNION ALL SELECT tableoid, oprowner, false FROM pg_operator WHERE oid = r.oid AND r.kind = 'opno'
    UNION ALL SELECT tableoid, relowner, false FROM pg_class WHERE oid = r.oid AND r.kind = 'relation') AS o (class, owner, misusable)
  WHERE misusable OR NOT %[1]s), ''), array_to_string(ARRAY(
  SELECT concat(':', kind, ' ', d.refobjid) FROM kinds own JOIN pg_depend d ON d.classid = own.class AND d.objid = r.oid
    JOIN LATERAL (SELECT used.name FROM kinds used WHERE used.class = d.refclassid AND used.name <> 'funcid') AS u (kind) ON true
    WHERE own.name = r.kind AND (r.kind <> 'type' OR kind <> 'relation')
  UNION ALL SELECT ':proc ' || amproc::oid FROM pg_opclass JOIN pg_amproc ON amprocfamily = opcfamily WHERE pg_opclass.oid = r.oid AND r.kind = 'opclass'
  UNION ALL SELECT ':opno ' || amopopr FROM pg_opclass JOIN pg_amop ON amopfamily = opcfamily WHERE pg_opclass.oid = r.oid AND r.kind = 'opclass'
  UNION ALL SELECT conbin::text FROM pg_constraint WHERE contypid = r.oid AND r.kind = 'type'
  UNION ALL SELECT ':type ' || atttypid FROM pg_type t JOIN pg_attribute ON attrelid = t.typrelid WHERE t.oid = r.oid AND r.kind = 'type'
  UNION ALL SELECT ':proc ' || castfunc FROM pg_cast WHERE castsource = r.oid AND casttarget < %[2]d AND r.kind = 'cast'
  UNION ALL SELECT ':cast ' || CASE WHEN typtype = 'd' THEN typbasetype WHEN typcategory = 'S' THEN 'text'::regtype::oid END FROM pg_type WHERE oid = r.oid AND r.kind = 'cast'
  UNION ALL SELECT named FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang, LATERAL (SELECT %[3]s || ' ' OFFSET 0) AS b (body), LATERAL (
      SELECT ':proc ' || oid FROM pg_proc WHERE oid >= %[2]d AND strpos(body, %[4]s || ' (') > 0
      UNION ALL SELECT ':opno ' || oid FROM pg_operator WHERE oid >= %[2]d AND strpos(p.prosrc, oprname) > 0
      UNION ALL SELECT ':relation ' || oid FROM pg_class WHERE oid >= %[2]d AND relkind IN ('r', 'p', 'v', 'm', 'f')
        AND CASE WHEN strpos(body, %[5]s || ' ') > 0 THEN body ~ (' (from|into|join|only|table|update|using)( \w+)?' || replace(%[5]s, '(', '\(') || ' ') END) AS n (named)
    WHERE p.oid = r.oid AND r.kind IN ('proc', 'funcid') AND p.oid >= %[2]d AND l.lanname NOT IN ('c', 'internal')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')), ' ')
FROM unnest($1::text[], $2::oid[]) AS r (kind, oid)`,
	isPrivileged("owner"), firstUserOID, wordsSQL("p.prosrc"), wordsSQL("proname"), wordsSQL("relname"))

// kindsSQL lists the catalog of each kind of reference whose dependencies pg_depend records.
const kindsSQL = `WITH kinds (name, class) AS (VALUES ('proc', 'pg_proc'::regclass), ('funcid', 'pg_proc'), ('opno', 'pg_operator'),
  ('opclass', 'pg_opclass'), ('type', 'pg_type'), ('relation', 'pg_class'))`

// wordsSQL returns an SQL expression that reduces text to lowercase words and opening parentheses, each after one
// space. Quotes, dots and white space thus do not affect a search for a name.
func wordsSQL(text pgsql.Text) pgsql.Text {
	return `rtrim(regexp_replace(' ' || replace(lower(` + text + `), '(', ' ( '), '[^[:alnum:]_(]+', ' ', 'g'))`
}

// graph holds the objects that some statements can use, directly or through other objects.
type graph map[reference]*object

type object struct {
	untrusted string // description of the object if it is untrusted, and otherwise ""
	uses      []reference
}

// readGraph reads the objects that are reachable from the references, with one query for each level.
func readGraph(ctx context.Context, q querier, next []reference) (graph, error) {
	g := graph{}
	for {
		var kinds []string
		var oids []uint32
		for _, r := range next {
			if g[r] == nil {
				g[r] = &object{}
				kinds = append(kinds, r.kind)
				oids = append(oids, r.oid)
			}
		}

		next = nil
		if len(oids) == 0 {
			return g, nil
		}

		var r reference
		var untrusted, text string
		if err := q.Each(ctx, kindsSQL+objectsQuery, []any{&r.kind, &r.oid, &untrusted, &text}, func() {
			g[r].untrusted = pgsql.Printable(untrusted)
			if untrusted == "" {
				g[r].uses = references(text)
				next = append(next, g[r].uses...)
			}
		}, kinds, oids); err != nil {
			return nil, err
		}
	}
}

// culprit describes the nearest untrusted object that is reachable from the references. It returns "" if there is none.
func (g graph) culprit(queue []reference) string {
	for seen := map[reference]bool{}; len(queue) > 0; queue = queue[1:] {
		if o := g[queue[0]]; o != nil && !seen[queue[0]] {
			if o.untrusted != "" {
				return o.untrusted
			}
			seen[queue[0]], queue = true, append(queue, o.uses...)
		}
	}

	return ""
}

// UserCodeError means that a statement was not run, because it could have given a less privileged role's code the
// privileges of a superuser.
type UserCodeError struct{ action, culprit string }

func (e *UserCodeError) Error() string {
	return fmt.Sprintf("seqd does not %s as a superuser, because that could run %s. %s", e.action, e.culprit, Advice)
}

// UserCode describes an untrusted object that a superuser's access to the tables could run. It returns "" if there is
// none. The role of c does not matter.
func (c *Conn) UserCode(ctx context.Context, access Access, tables ...uint32) (string, error) {
	if isSeqd, err := c.IsSeqd(ctx); err != nil || isSeqd {
		return "", err
	}
	return userCode(ctx, c, access, tables)
}

func userCode(ctx context.Context, q querier, access Access, tables []uint32) (string, error) {
	var subjects []*subject
	for _, table := range tables {
		subjects = append(subjects, &subject{table: table, access: access})
	}

	err := examine(ctx, q, subjects, false)
	for _, s := range subjects {
		if s.culprit != "" {
			return s.culprit, err
		}
	}

	return "", err
}
