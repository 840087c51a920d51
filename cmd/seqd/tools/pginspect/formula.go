package pginspect

import (
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/server/sql/parser"
)

// Formula describes how a column default derives the column's value from a sequence value: Factor × value + Add.
// If Text is set, the result is a string that contains that number between a prefix and a suffix.
type Formula struct {
	Factor, Add int64

	Text           bool
	Prefix, Suffix pgsql.Text // SQL expressions for the text before and after the number; "" if there is none
	// Combined length of prefix and suffix in characters; -1 if it depends on the current time.
	Length    int
	PadWidth  int // number of digits to which the number is zero-padded
	MaxDigits int // maximum number of digits; 0 means unlimited
}

// plain is the formula of a column that stores sequence values unchanged.
var plain = Formula{Factor: 1}

// Plain reports whether the column stores the sequence's values unchanged.
func (f *Formula) Plain() bool { return f != nil && *f == plain }

// formulaOf parses a default expression as printed by pg_get_expr with an empty search_path. It returns nil if the
// expression is unsupported.
//
// The SQL in a Formula calls only pg_catalog functions that have no side effects. This matters for security: the
// table's creator controls the default, and must not be able to run code with the privileges of the inspecting
// role.
func formulaOf(expression string) *Formula {
	if plainNextval.MatchString(expression) { // the common case
		f := plain
		return &f
	}
	if p := parseDefault(expression); p != nil {
		return &p.Formula
	}

	return nil
}

// castRange returns the sequence values for which a default expression does not overflow in a cast to smallint or
// integer, or in arithmetic on the result of such a cast. It returns nil if the expression has no known limit.
func castRange(expression string) *interval {
	if !strings.Contains(expression, "::integer") && !strings.Contains(expression, "::smallint") {
		return nil
	}
	if p := parseDefault(expression); p != nil {
		return p.fits
	}

	return nil
}

// interval is a range of sequence values that includes both ends.
type interval struct{ lowest, highest int64 }

// parseDefault analyzes a default expression that calls nextval. It returns nil if the expression is unsupported.
func parseDefault(expression string) *part {
	parsed, err := parser.Parse("SELECT " + expression)
	if err != nil || len(parsed.Stmts) != 1 || strings.Count(strings.ToLower(expression), "nextval(") > 1 {
		return nil
	}

	query, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt)
	if !ok || len(query.Targets) != 1 || query.From != nil {
		return nil
	}

	p := partOf(query.Targets[0].Expr)
	if p == nil || !p.hasNextval || p.Factor <= 0 {
		return nil
	}

	return p
}

// plainNextval matches a default that consists of a nextval call and an optional cast.
var plainNextval = regexp.MustCompile(`^\(?nextval\('(?:[^']|'')*'::regclass\)\)?(?:::\w+)?$`)

// part is an analyzed subexpression of a column default. If it calls nextval, hasNextval is set, and Formula
// describes how its result is derived from the sequence value. Otherwise, the field sql holds an expression that
// computes the result.
type part struct {
	Formula
	hasNextval bool
	sql        pgsql.Text
	number     *int64 // value of an integer constant; nil otherwise
	text       string // text of a constant

	numberType Type      // type of the subexpression, if it is a number
	fits       *interval // sequence values for which the subexpression does not overflow; nil if there is no limit
}

// setType records that p is a number of type t, which limits the sequence values if t is narrower than bigint.
func (p *part) setType(t Type) {
	p.numberType = t
	if !p.hasNextval || p.Factor <= 0 || p.Prefix+p.Suffix != "" || (t != SmallInt && t != Integer) {
		return
	}

	lowest, highest := p.valueRange(t.Bounds())
	if p.fits != nil {
		lowest = max(lowest, p.fits.lowest)
		highest = min(highest, p.fits.highest)
	}

	p.fits = &interval{lowest, highest}
}

// numberTypes maps the parser's names of numeric types to Type values.
var numberTypes = map[string]Type{"int2": SmallInt, "int4": Integer, "int8": BigInt, "numeric": Numeric}

// partOf analyzes an expression. It returns nil if the expression is unsupported.
func partOf(e parser.Expr) *part {
	switch e := e.(type) {
	case *parser.Const:
		return constant(e)

	case *parser.SQLValueFunction:
		if sql, ok := pgsql.OneOf(e.Name, "current_date", "current_timestamp", "localtimestamp"); ok {
			return &part{sql: sql, Length: -1}
		}

	case *parser.TypeCast:
		return cast(partOf(e.Arg), e.Type)

	case *parser.AExpr:
		if e.Kind != parser.AExprOp || len(e.Op) != 1 || e.Left == nil {
			return nil
		}

		left, right := partOf(e.Left), partOf(e.Right)
		if left == nil || right == nil {
			return nil
		}
		if e.Op[0] == "||" {
			return joined(left, right)
		}

		return calculated(e.Op[0], left, right)

	case *parser.CoalesceExpr: // The other arguments supply explicit values, as an INSERT can.
		if last := partOf(e.Args[len(e.Args)-1]); last != nil && last.hasNextval {
			return last
		}

	case *parser.FuncCall:
		return called(e)
	}

	return nil
}

func constant(c *parser.Const) *part {
	p := &part{text: c.Text, sql: pgsql.Literal(c.Text), Length: len([]rune(c.Text))}
	switch c.Kind {
	case parser.ConstInt:
		n, err := strconv.ParseInt(c.Text, 10, 64)
		if err != nil {
			return nil
		}
		p.number = &n
		p.numberType = Integer
	case parser.ConstString:
	default:
		return nil
	}

	return p
}

// cast applies a type cast to p. It returns nil if the cast is unsupported. A cast to text preserves the digits of
// a number.
func cast(p *part, to parser.TypeName) *part {
	if p == nil || len(to.Typmods) > 0 || to.ArrayDims > 0 || len(to.Names) > 2 ||
		(len(to.Names) == 2 && to.Names[0] != "pg_catalog") {
		return nil
	}

	switch name := to.Names[len(to.Names)-1]; name {
	case "text", "varchar":
		if p.hasNextval {
			p.Text = true
		}
	case "int2", "int4", "int8", "numeric", "regclass":
		p.setType(numberTypes[name])
		if p.number == nil && !p.hasNextval {
			if n, err := strconv.ParseInt(p.text, 10, 64); err == nil {
				p.number = &n // '-1'::integer
			}
		}
	case "date", "timestamp", "timestamptz":
		if p.hasNextval {
			return nil
		}
		p.sql = "(" + p.sql + ")::" + pgsql.Name("pg_catalog", name)
		p.text = ""
		p.Length = -1
	default:
		return nil
	}

	return p
}

func joined(left, right *part) *part {
	switch {
	case left.hasNextval && right.hasNextval:
		return nil
	case left.hasNextval:
		left.Text, left.Suffix = true, concatSQL(left.Suffix, right.asText())
		left.Length = bothLengths(left.Length, right.Length)
		return left
	case right.hasNextval:
		right.Text, right.Prefix = true, concatSQL(left.asText(), right.Prefix)
		right.Length = bothLengths(left.Length, right.Length)
		return right
	}

	return &part{
		sql:    concatSQL(left.asText(), right.asText()),
		Length: bothLengths(left.Length, right.Length),
	}
}

// asText returns an SQL expression for p as text. p must not contain nextval.
func (p *part) asText() pgsql.Text {
	switch {
	case p.Length == 0:
		return ""
	case p.Length > 0:
		return p.sql
	}

	return "(" + p.sql + ")::text"
}

// concatSQL concatenates two SQL text expressions, either of which may be empty.
func concatSQL(a, b pgsql.Text) pgsql.Text {
	switch {
	case a == "":
		return b
	case b == "":
		return a
	}

	return a + " || " + b
}

// bothLengths adds two lengths. If either is unknown (-1), so is the sum.
func bothLengths(a, b int) int {
	if a < 0 || b < 0 {
		return -1
	}
	return a + b
}

func calculated(op string, left, right *part) *part {
	operand := left
	n := right.number
	if right.hasNextval {
		operand = right
		n = left.number
	}
	if left.hasNextval == right.hasNextval || operand.Text || n == nil || *n > math.MaxInt32 || *n < math.MinInt32 ||
		operand.Factor > math.MaxInt32 || max(operand.Add, -operand.Add) > math.MaxInt32 {
		return nil
	}

	switch {
	case op == "*":
		operand.Factor, operand.Add = operand.Factor**n, operand.Add**n
	case op == "+":
		operand.Add += *n
	case op == "-" && left.hasNextval:
		operand.Add -= *n
	default:
		return nil
	}

	operand.setType(max(left.numberType, right.numberType))
	return operand
}

// This function analyzes a function call in a column default. It treats an unqualified name as belonging to
// pg_catalog, because with an empty search_path pg_get_expr qualifies all other functions.
func called(f *parser.FuncCall) *part {
	if (len(f.Name) == 2 && f.Name[0] != "pg_catalog") || len(f.Name) > 2 ||
		f.Over != nil || f.Distinct || f.Variadic || f.OrderBy != nil || f.Filter != nil {
		return nil
	}

	name := f.Name[len(f.Name)-1]
	if name == "nextval" && len(f.Args) == 1 {
		return &part{hasNextval: true, Formula: plain, numberType: BigInt}
	}

	var args []*part
	for _, a := range f.Args {
		p := partOf(a)
		if p == nil {
			return nil
		}
		args = append(args, p)
	}

	switch {
	case name == "concat" && len(args) > 0:
		all := args[0]
		for _, a := range args[1:] {
			all = joined(all, a)
			if all == nil {
				return nil
			}
		}

		all.Text = true
		return all

	case name == "lpad" && len(args) == 3 && args[0].hasNextval && args[0].Prefix == "" && args[0].Suffix == "" &&
		args[1].number != nil && args[2].text == "0":
		// lpad truncates longer strings
		args[0].Text, args[0].PadWidth, args[0].MaxDigits = true, int(*args[1].number), int(*args[1].number)
		return args[0]

	case name == "to_char" && len(args) == 2 && args[0].hasNextval && !args[0].Text:
		return formatted(args[0], args[1].text)

	case name == "format" && len(args) == 2 && args[1].hasNextval && strings.Count(args[0].text, "%") == 1:
		if before, after, ok := strings.Cut(args[0].text, "%s"); ok {
			return joined(joined(text(before), args[1]), text(after))
		}
	}

	return timeCall(name, args)
}

func text(s string) *part {
	return &part{text: s, sql: pgsql.Literal(s), Length: len([]rune(s))}
}

// numberFormat matches the supported to_char formats: those with the FM modifier, which pad with zeros or not at
// all.
var numberFormat = regexp.MustCompile(`^(?:"([^"\\]*)")?FM(?:"([^"\\]*)")?(0*)(9*)(?:"([^"\\]*)")?$`)

func formatted(p *part, format string) *part {
	m := numberFormat.FindStringSubmatch(format)
	if m == nil || m[3]+m[4] == "" {
		return nil
	}

	p.MaxDigits = len(m[3] + m[4])
	if m[3] != "" { // A leading 0 in the format pads to the full width.
		p.PadWidth = p.MaxDigits
	}

	return joined(joined(text(m[1]+m[2]), p), text(m[5]))
}

// timeCall analyzes a call of one of the supported date and time functions. It returns nil for any other function.
func timeCall(name string, args []*part) *part {
	var sql []pgsql.Text
	for _, a := range args {
		if a.hasNextval {
			return nil
		}
		sql = append(sql, a.sql)
	}

	switch name {
	case "extract":
		name = "date_part" // PostgreSQL 12 has no function named extract
	case "now", "date_part", "to_char", "date_trunc":
	default:
		return nil
	}

	return &part{sql: pgsql.Name("pg_catalog", name) + "(" + pgsql.Join(sql, ", ") + ")", Length: -1}
}

// apply returns the number that the column stores for a sequence value. For a text column, that is the number
// embedded in the text. The result is clamped to the range of int64.
func (f *Formula) apply(value int64) int64 {
	n := big.NewInt(value)
	n.Add(n.Mul(n, big.NewInt(f.Factor)), big.NewInt(f.Add))

	switch {
	case n.IsInt64():
		return n.Int64()
	case n.Sign() < 0:
		return math.MinInt64
	}

	return math.MaxInt64
}

// invert returns the sequence value for which the column stores number.
func (f *Formula) invert(number int64) int64 {
	return new(big.Int).Div(new(big.Int).Sub(big.NewInt(number), big.NewInt(f.Add)), big.NewInt(f.Factor)).Int64()
}

// valueRange returns the range of sequence values for which the stored number is within the given bounds.
func (f *Formula) valueRange(lowest, highest int64) (first, last int64) {
	if f.Factor == 1 && f.Add == 0 { // Nearly all columns are like this, and doctor asks for each coming value.
		return lowest, highest
	}

	quotient := func(n int64, up bool) int64 {
		q, rest := new(big.Int).DivMod(new(big.Int).Sub(big.NewInt(n), big.NewInt(f.Add)),
			big.NewInt(f.Factor), new(big.Int))
		if up && rest.Sign() > 0 {
			q.Add(q, big.NewInt(1))
		}

		switch {
		case q.IsInt64():
			return q.Int64()
		case q.Sign() < 0:
			return math.MinInt64
		}

		return math.MaxInt64
	}

	return quotient(lowest, true), quotient(highest, false)
}

// numberSQL returns an SQL expression that extracts the number from column. It yields NULL for strings that the
// default cannot have produced.
func (f *Formula) numberSQL(column pgsql.Text) pgsql.Text {
	if !f.Text {
		return column
	}

	column = "(" + column + ")::text"
	digits := column
	conditions := []pgsql.Text{}
	if f.Prefix != "" {
		conditions = append(conditions, pgsql.Format("left(%s, length(%[2]s)) = %[2]s", column, f.Prefix))
		digits = "substr(" + column + ", length(" + f.Prefix + ") + 1)"
	}
	if f.Suffix != "" {
		conditions = append(conditions, pgsql.Format("right(%s, length(%[2]s)) = %[2]s", column, f.Suffix))
		digits = "left(" + digits + ", -length(" + f.Suffix + "))"
	}

	pattern := "^(0|-?[1-9][0-9]{0,18})$"
	if f.PadWidth > 0 {
		pattern = "^[0-9]{" + strconv.Itoa(f.PadWidth) + "}$"
	}

	conditions = append(conditions, digits+" ~ "+pgsql.Literal(pattern))
	return "CASE WHEN " + pgsql.Join(conditions, " AND ") + " THEN (" + digits + ")::numeric END"
}
