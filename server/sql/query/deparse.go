package query

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// A table's expressions (defaults, checks, index expressions) are stored as the text that PostgreSQL's ruleutils.c
// would produce, with resolved types and explicit casts and parentheses. Some are stored as written instead. For the
// text that users see, see deparse_shown.go.

// CanonicalText returns the canonical text of an expression over a table's columns. Unless want is 0, the
// expression is first coerced to that type, as a column default is. ok is false if the expression cannot be
// analyzed or contains a construct that cannot be deparsed.
func CanonicalText(x parser.Expr, s Session, t *engine.Table, want pgtypes.OID, typmod int32) (text string, ok bool) {
	e, a, err := analyzeOver(x, s, t)
	if err != nil {
		return "", false
	}

	if want != 0 {
		if e, err = a.coerceTo(e, want, typmod, coerceAssignment, 0); err != nil || e == nil {
			return "", false
		}
	}

	return deparseStored(e, s)
}

// CanonicalDefault is like CanonicalText, for a column default. It splits the text at each reference to a sequence,
// and returns the fragments and the sequences separately (see engine.Default).
func CanonicalDefault(
	x parser.Expr, s Session, want pgtypes.OID, typmod int32,
) (pieces []string, sequences []engine.OID, ok bool) {
	e, a, err := analyzeOver(x, s, nil)
	if err != nil {
		return nil, nil, false
	}
	if e, err = a.coerceTo(e, want, typmod, coerceAssignment, 0); err != nil || e == nil {
		return nil, nil, false
	}

	d := &deparser{s: s, cells: map[int]expr{}, sequences: &sequences}
	d.expr(e, false)
	return strings.Split(d.b.String(), sequenceMark), sequences, !d.unknown
}

// DefaultAsWritten is like StoredAsWritten, for a column default. Its results are those of CanonicalDefault.
func DefaultAsWritten(s Session, written string) (pieces []string, sequences []engine.OID, err error) {
	text, err := StoredAsWritten(s, written, nil)
	text = engine.ShowRelations(text, func(oid engine.OID) string {
		if _, ok := s.Database().SequenceByOID(oid); !ok {
			return engine.RelationText(oid)
		}
		sequences = append(sequences, oid)
		return sequenceMark
	})

	return strings.Split(text, sequenceMark), sequences, err
}

// sequenceMark is the placeholder for a sequence, at which the text of a default is split. SQL text cannot contain this
// character.
const sequenceMark = "\x00"

// TypeOf returns the type of a stored expression over a table's columns. It returns 0 if seqd cannot analyze the
// expression.
func TypeOf(s Session, t *engine.Table, text string) pgtypes.OID {
	x, err := parseExpression(s, text)
	if err != nil {
		return 0
	}

	e, _, err := analyzeOver(x, s, t)
	if err != nil {
		return 0
	}

	return e.typ()
}

// analyzeOver analyzes an expression that can refer to a table's columns.
func analyzeOver(x parser.Expr, s Session, t *engine.Table) (expr, *analyzer, error) {
	if usesSQLSyntax(reflect.ValueOf(x)) {
		return nil, nil, unsupported("a function call in SQL-standard syntax", x.Location())
	}

	a := &analyzer{s: s}
	sc := &scope{level: &level{}, a: a, kind: kindExecute}
	if t != nil {
		r := &namespaceItem{
			name:       t.Name,
			relName:    t.Name,
			schema:     t.Schema,
			relVisible: true,
			colVisible: true,
			rowType:    pgtypes.OID(engine.RowType(t.OID)),
		}
		for i := range t.Columns {
			if c := &t.Columns[i]; !c.Dropped {
				r.columns = append(r.columns, relColumn{
					name:     c.Name,
					typ:      pgtypes.OID(c.Type),
					typmod:   c.Typmod,
					domain:   pgtypes.OID(c.Domain),
					slot:     i,
					tableOID: uint32(t.OID),
					attnum:   int16(i + 1),
				})
			}
		}

		sc.names = []*namespaceItem{r}
	}

	e, err := sc.expr(x)
	if err == nil && a.needsCollate() {
		err = unsupported("COLLATE in a deparsed expression", x.Location())
	}

	return e, a, err
}

// usesSQLSyntax reports whether a call is written with key words, as EXTRACT(year FROM x).
func usesSQLSyntax(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return false
		}
		if f, ok := v.Interface().(*parser.FuncCall); ok && f.SQLSyntax {
			return true
		}
		return usesSQLSyntax(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() { // Value.Fields takes ten times as long.
			if usesSQLSyntax(v.Field(i)) {
				return true
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			if usesSQLSyntax(v.Index(i)) {
				return true
			}
		}
	}

	return false
}

// longestText limits the output, in bytes. BETWEEN and IN repeat their operand, which doubles the text at each level.
const longestText = 8 << 20

// deparser writes an expression's text.
type deparser struct {
	s       Session
	b       bytes.Buffer
	pretty  bool
	cells   map[int]expr // The expression that each cell stands for.
	unknown bool         // Set if a node could not be deparsed.
	indent  int          // Indentation of the next line, in spaces.
	// sequences collects the OIDs replaced by sequenceMark. If it is nil, sequences are written inline.
	sequences *[]engine.OID
	stored    bool        // Write objects by OID, as the catalog stores them, instead of by name.
	view      *viewWriter // nil unless the expression is part of a view
	flat      bool        // The text has only one line.
	inTrigger bool        // The expression is a WHEN condition, whose columns belong to OLD or NEW.
	compared  bool        // The text is compared with that of another expression. See arrayCast.
	// markObjects is set if objects are written by OID even though stored is false.
	markObjects bool
}

// deparseStored returns the text of an expression in the form that the catalog stores.
func deparseStored(e expr, s Session) (string, bool) {
	d := &deparser{s: s, cells: map[int]expr{}, stored: true}
	d.expr(e, false)
	return d.b.String(), !d.unknown
}

// deparse returns the text of an expression, for comparing it with another and for EXPLAIN.
func deparse(e expr, s Session, pretty bool) (string, bool) {
	w := newExpressionWriter(s, pretty)
	w.stored = false
	w.compared = true
	w.expr(e, false)
	return w.b.String(), !w.unknown && !w.early
}

func (d *deparser) put(parts ...string) {
	for _, p := range parts {
		d.b.WriteString(p)
	}
}

// wrapped encloses the output of write in parentheses, except in the pretty form.
func (d *deparser) wrapped(write func()) {
	if !d.pretty {
		d.put("(")
	}

	write()
	if !d.pretty {
		d.put(")")
	}
}

// operand writes an operand of parent, adding parentheses if the pretty form needs them (get_rule_expr_paren).
func (d *deparser) operand(e expr, implicit bool, parent expr) {
	if need := d.pretty && !d.simple(e, parent); need {
		d.put("(")
		d.expr(e, implicit)
		d.put(")")
		return
	}

	d.expr(e, implicit)
}

// expr writes an expression (get_rule_expr). If implicit is true, it also shows implicit casts.
func (d *deparser) expr(e expr, implicit bool) {
	if d.b.Len() > longestText {
		d.unknown = true
		return
	}
	if d.view != nil && d.view.node(e, implicit) {
		return
	}
	if d.inTrigger && d.rowReference(e) {
		return
	}

	switch n := e.(type) {
	case *constExpr:
		d.constant(n, true)
	case *columnExpr:
		d.put(parser.QuoteIdent(n.name))
	case *cellExpr:
		if x, ok := d.cells[n.slot].(*columnExpr); ok && x.name == domainValue {
			d.put(x.name)
		} else if x := d.cells[n.slot]; x != nil {
			d.expr(x, implicit || d.compared)
		} else {
			d.unknown = true
		}
	case *callExpr:
		d.call(n, implicit)
	case *relabelExpr:
		d.cast(n.arg, n, n.implicit, implicit)
	case *ioCastExpr:
		d.cast(n.arg, n, n.implicit, implicit)
	case *arrayCastExpr:
		d.arrayCast(n, implicit)
	case *boolExpr:
		d.boolean(n)
	case *notExpr:
		d.wrapped(func() {
			d.put("NOT ")
			d.operand(n.arg, false, n)
		})
	case *nullTestExpr:
		d.unknown = d.unknown || (n.row && d.view == nil && !d.inTrigger)
		d.wrapped(func() {
			d.operand(n.arg, true, n)
			d.put(map[bool]string{false: " IS NULL", true: " IS NOT NULL"}[n.not])
		})
	case *booleanTestExpr:
		d.wrapped(func() {
			d.operand(n.arg, false, n)
			d.put(" IS ", map[bool]string{true: "NOT "}[n.not], strings.ToUpper(n.test))
		})
	default:
		d.function(e)
	}
}

// function writes constructs that look like calls, such as COALESCE, and the remaining less common nodes.
func (d *deparser) function(e expr) {
	switch n := e.(type) {
	case *coalesceExpr:
		d.list("COALESCE(", n.args, ")")
	case *minMaxExpr:
		d.list(map[bool]string{true: "LEAST(", false: "GREATEST("}[n.least], n.args, ")")
	case *nullIfExpr:
		d.list("NULLIF(", n.eq.args, ")")
	case *arrayExpr:
		d.list("ARRAY[", n.args, "]")
		if len(n.args) == 0 {
			d.put("::", pgtypes.Format(n.t))
		}

	case *distinctExpr:
		write := func() {
			d.wrapped(func() {
				d.operand(n.eq.args[0], true, n)
				d.put(" IS DISTINCT FROM ")
				d.operand(n.eq.args[1], true, n)
			})
		}

		d.unknown = d.unknown || (n.not && d.pretty)
		if n.not {
			d.put("(NOT ")
			write()
			d.put(")")
			return
		}

		write()

	case *arrayOpExpr:
		d.wrapped(func() {
			d.operand(n.call.args[0], true, n)
			d.put(" ", operatorText(n.call, n.call.op), " ", map[bool]string{true: "ALL", false: "ANY"}[n.all], " (")
			d.operand(n.arr, true, n)
			if sub, ok := n.arr.(*sublinkExpr); ok && sub.kind == parser.SubLinkExpr {
				d.put("::", pgtypes.Format(sub.t)) // Without the cast, this would mean ANY or ALL (subquery).
			}
			d.put(")")
		})
	case *rowInputExpr:
		d.expr(n.arg, true)
	case *letExpr:
		d.cells[n.cell.slot] = n.arg
		d.expr(n.body, false)
	case *caseExpr:
		d.choice(n)
	case *domainExpr:
		if !n.asked {
			d.expr(n.arg, false)
			return
		}
		d.wrapped(func() { d.operand(n.arg, false, n) })
		d.put("::", pgtypes.Format(n.domain))
	case *valueFuncExpr:
		d.put(strings.ToUpper(n.name))
		if n.mod >= 0 {
			d.put("(", strconv.Itoa(int(n.mod)), ")")
		}
	default:
		d.unknown = true
	}
}

// choice writes a CASE, with a line for each part.
func (d *deparser) choice(n *caseExpr) {
	d.line("CASE")
	d.indent += 4
	if n.arg != nil {
		d.list(" ", []expr{n.arg}, "")
	}

	for _, w := range n.whens {
		d.line("WHEN ")
		if equal, ok := w.cond.(*callExpr); ok && n.arg != nil {
			w.cond = equal.args[1]
		}
		d.expr(w.cond, false)
		d.put(" THEN ")
		d.expr(w.result, true)
	}

	d.line("ELSE ")
	if n.els != nil {
		d.expr(n.els, true)
	} else {
		d.put("NULL::", pgtypes.FormatTypmod(n.t, n.mod))
	}

	d.indent -= 4
	d.line("END")
}

// line starts a new line with word, and removes trailing spaces from the previous line.
func (d *deparser) line(word string) {
	if d.flat {
		d.continueLine(word)
		return
	}

	// Deep indentation uses smaller steps and wraps around, so that the text does not grow quadratically.
	const far = 40
	spaces := max(d.indent, 0)
	if spaces >= far {
		spaces = (spaces - far) / 4 % far
	}

	d.trim()
	d.put("\n", strings.Repeat(" ", spaces), word)
}

func (d *deparser) trim() { d.b.Truncate(len(bytes.TrimRight(d.b.Bytes(), " "))) }

func (d *deparser) list(before string, args []expr, after string) {
	d.put(before)
	for i, a := range args {
		if i > 0 {
			d.put(", ")
		}
		d.expr(a, true)
	}

	d.put(after)
}

func (d *deparser) boolean(n *boolExpr) {
	d.wrapped(func() {
		for i, a := range n.args {
			if i > 0 {
				d.put(map[bool]string{true: " OR ", false: " AND "}[n.or])
			}
			d.operand(a, false, n)
		}
	})
}

func (d *deparser) call(n *callExpr, implicit bool) {
	switch {
	case n.op != "":
		d.wrapped(func() {
			right := n.args[len(n.args)-1]
			if len(n.args) == 2 {
				d.operand(n.args[0], true, n)
				d.put(" ")
			}
			d.put(operatorText(n, n.op), " ")
			d.operand(right, true, n)
		})
	case n.user != nil:
		d.userCall(n)
	case n.cast:
		d.cast(n.args[0], n, n.implicit, implicit)
	default:
		d.unknown = d.unknown || (isVariadic(n) && !d.compared)
		d.list(functionName(n.Fn)+"(", n.args, ")")
	}
}

// operatorText returns the name of an operator for the operands of c. For an extension's operator, it returns a
// placeholder, because the name may need a schema.
func operatorText(c *callExpr, name string) string {
	if c.Fn.Extension == "" {
		return name
	}
	return pgtypes.Mark(builtin.ExtensionMember{Extension: c.Fn.Extension, Name: name}.OID())
}

func functionName(fn *builtin.Function) string {
	name := parser.QuoteIdent(fn.Name)
	if fn.Extension != "" {
		name = pgtypes.Mark(fn.OID)
	} else if fn.Schema != "pg_catalog" {
		name = fn.Schema + "." + name
	}

	return name
}

// cast writes a conversion as arg::type. It omits an implicit cast (unasked) unless show is true.
func (d *deparser) cast(arg, e expr, unasked, show bool) {
	if unasked && !show {
		d.operand(arg, false, e)
		return
	}

	if c, ok := arg.(*constExpr); ok && c.t == e.typ() && c.mod == -1 {
		d.constant(c, false)
	} else {
		d.wrapped(func() { d.operand(arg, false, e) })
	}

	d.put("::", pgtypes.FormatTypmod(e.typ(), e.typmod()))
}

// constant writes a constant (get_const_expr). If label is true, it adds a cast where the literal alone would be parsed
// as a different type.
func (d *deparser) constant(c *constExpr, label bool) {
	if c.v.IsNull() {
		d.put("NULL")
		if label {
			d.put("::", pgtypes.FormatTypmod(c.t, c.mod))
		}
		return
	}

	if label && c.t == pgtypes.Regclass && d.sequences != nil {
		if seq, ok := d.s.Database().SequenceByOID(engine.OID(c.v.OID())); ok {
			*d.sequences = append(*d.sequences, seq.OID)
			d.put(sequenceMark)
			return
		}
	}

	if d.view != nil && c.t == pgtypes.Regrole {
		d.view.regrole = true
	}

	s := d.s
	if d.sequences != nil || d.stored {
		s = portableSession{s} // Other sessions will parse the text.
	}

	text := s.Style().TextOf(c.t, d.valueOf(c))
	plain := false
	switch c.t {
	case pgtypes.XML:
		if d.view == nil && (d.sequences != nil || d.stored) {
			text = c.v.Text() // The output can lack the XML declaration, which a cast to text reveals.
		}
	case pgtypes.Int4:
		plain = text[0] != '-'
	case pgtypes.Numeric:
		plain = text[0] >= '0' && text[0] <= '9' && strings.ContainsAny(text, "eE.")
	case pgtypes.Bool:
		plain = true
		text = map[string]string{"t": "true", "f": "false"}[text]
	}

	if !plain {
		text = "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}

	d.put(text)
	if label && ((!plain && c.t != pgtypes.Unknown) || (c.t == pgtypes.Numeric && c.mod >= 0)) {
		d.put("::", pgtypes.FormatTypmod(c.t, c.mod))
	}
}

// valueOf returns the value to write for a constant. A user's object is written by OID if the text is stored, so that
// the object can be renamed, or if namespace.NameObjects will insert its name.
func (d *deparser) valueOf(c *constExpr) value {
	typ := cmp.Or(pgtypes.ElemOf(c.t), c.t)
	if !namesObject(typ) || (d.sequences == nil && !d.stored && !d.markObjects) {
		return c.v
	}

	objects := []value{c.v}
	if typ != c.t {
		objects = c.v.Array().Elems
	}

	byOID := func(v value) bool { return !v.IsNull() && needsOID(d.s.Database(), typ, engine.OID(v.OID())) }
	switch {
	case slices.ContainsFunc(objects, byOID):
		return namespace.WithoutNames(c.t, c.v)
	case d.markObjects:
		return namespace.WithNames(d.s, c.t, c.v)
	}

	return namespace.WithNames(catalogSession{d.s}, c.t, c.v) // The text is analyzed without the user's search_path.
}

// namesObject reports whether a value of a type can be the name of an object that a user can rename.
func namesObject(t pgtypes.OID) bool {
	switch t {
	case pgtypes.Regclass, pgtypes.Regtype, pgtypes.Regproc, pgtypes.Regprocedure, pgtypes.Regnamespace,
		pgtypes.Regrole:
		return true
	}
	return false
}

// needsOID reports whether a value of a type for which namesObject is true must be stored as an OID.
func needsOID(db *engine.Database, typ pgtypes.OID, oid engine.OID) (ok bool) {
	switch typ {
	case pgtypes.Regclass:
		_, ok = db.RelationByOID(oid)
	case pgtypes.Regtype:
		table, _ := engine.TypedTable(oid)
		ok = table != engine.InvalidOID || engine.IsDefinedType(oid) || engine.IsExtensionType(oid)
	case pgtypes.Regnamespace:
		_, ok = db.SchemaByOID(oid)
	case pgtypes.Regrole:
		ok = true
	default:
		_, ok = db.FunctionByOID(oid)
		ok = ok || (typ == pgtypes.Regproc && oid < engine.FirstNormalObjectID) // The name can be ambiguous.
	}

	return ok
}
