package pginspect

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"seqd/engine/sql/parser"
)

// Formula is how a default makes a column's value of one that a sequence gives: Factor × value + Add,
// and, if Text is set, a text around its digits.
type Formula struct {
	Factor, Add int64

	Text          bool
	Before, After string // SQL of the text on both sides; "": none
	Length        int    // characters on both sides; -1: that depends on the time
	Zeros         int    // it is filled up with zeros to so many digits
	Most          int    // digits that there is room for; 0: for all
}

// plain is the formula of columns that have the sequence's own values.
var plain = Formula{Factor: 1}

// Plain tells whether the column's value is the sequence's own.
func (f *Formula) Plain() bool { return f != nil && *f == plain }

// formulaOf reads a default, as pg_get_expr shows it while search_path is empty. It returns nil for
// one that it does not understand. The SQL in a Formula calls functions of pg_catalog alone, none of
// which changes anything: whoever makes a table decides what its default calls, and is not to run
// that with the rights of who looks at it.
func formulaOf(expression string) *Formula {
	if plainNextval.MatchString(expression) { // nearly all are
		f := plain
		return &f
	}
	parsed, err := parser.Parse("SELECT " + expression)
	if err != nil || len(parsed.Stmts) != 1 {
		return nil
	}
	query, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt)
	if !ok || len(query.Targets) != 1 || query.From != nil {
		return nil
	}
	p := partOf(query.Targets[0].Expr)
	if p == nil || !p.draws || p.Factor <= 0 {
		return nil
	}
	return &p.Formula
}

// plainNextval is a default that is a value of the sequence and nothing else.
var plainNextval = regexp.MustCompile(`^\(?nextval\('(?:[^']|'')*'::regclass\)\)?(?:::\w+)?$`)

// part is what a part of an expression gives: something of a sequence's value, or, if draws is false,
// what sql says without one.
type part struct {
	Formula
	draws  bool
	sql    string
	number *int64 // a constant
	text   string // a constant
}

// partOf returns nil for what it does not understand.
func partOf(e parser.Expr) *part {
	switch e := e.(type) {
	case *parser.Const:
		return constant(e)
	case *parser.SQLValueFunction:
		if name := e.Name; name == "current_date" || name == "current_timestamp" || name == "localtimestamp" {
			return &part{sql: name, Formula: Formula{Length: -1}}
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
	case *parser.FuncCall:
		return called(e)
	}
	return nil
}

func constant(c *parser.Const) *part {
	p := &part{text: c.Text, sql: Literal(c.Text), Formula: Formula{Length: len([]rune(c.Text))}}
	switch c.Kind {
	case parser.ConstInt:
		n, err := strconv.ParseInt(c.Text, 10, 64)
		if err != nil {
			return nil
		}
		p.number = &n
	case parser.ConstString:
	default:
		return nil
	}
	return p
}

// cast changes the type of a part. The digits of a number are those of its text.
func cast(p *part, to parser.TypeName) *part {
	if p == nil || len(to.Typmods) > 0 || to.ArrayDims > 0 || len(to.Names) > 2 ||
		len(to.Names) == 2 && to.Names[0] != "pg_catalog" {
		return nil
	}
	switch name := to.Names[len(to.Names)-1]; name {
	case "text", "varchar":
		if p.draws {
			p.Text = true
		}
	case "int2", "int4", "int8", "numeric", "regclass":
		if p.number == nil && !p.draws {
			if n, err := strconv.ParseInt(p.text, 10, 64); err == nil {
				p.number = &n // '-1'::integer
			}
		}
	case "date", "timestamp", "timestamptz":
		if p.draws {
			return nil
		}
		p.sql, p.text, p.Length = "("+p.sql+")::pg_catalog."+name, "", -1
	default:
		return nil
	}
	return p
}

func joined(left, right *part) *part {
	switch {
	case left.draws && right.draws:
		return nil
	case left.draws:
		left.Text, left.After = true, and(left.After, right.asText())
		left.Length = bothLengths(left.Length, right.Length)
		return left
	case right.draws:
		right.Text, right.Before = true, and(left.asText(), right.Before)
		right.Length = bothLengths(left.Length, right.Length)
		return right
	}
	return &part{sql: and(left.asText(), right.asText()), Formula: Formula{Length: bothLengths(left.Length, right.Length)}}
}

// asText is SQL for the text of a part that draws nothing.
func (p *part) asText() string {
	switch {
	case p.Length == 0:
		return ""
	case p.Length > 0:
		return p.sql
	}
	return "(" + p.sql + ")::text"
}

// and joins the SQL of two texts.
func and(a, b string) string {
	switch {
	case a == "":
		return b
	case b == "":
		return a
	}
	return a + " || " + b
}

// bothLengths adds two lengths, of which -1 is not known.
func bothLengths(a, b int) int {
	if a < 0 || b < 0 {
		return -1
	}
	return a + b
}

func calculated(op string, left, right *part) *part {
	drawing, n := left, right.number
	if right.draws {
		drawing, n = right, left.number
	}
	if left.draws == right.draws || drawing.Text || n == nil || *n > math.MaxInt32 || *n < math.MinInt32 ||
		drawing.Factor > math.MaxInt32 || max(drawing.Add, -drawing.Add) > math.MaxInt32 {
		return nil
	}
	switch {
	case op == "*":
		drawing.Factor, drawing.Add = drawing.Factor**n, drawing.Add**n
	case op == "+":
		drawing.Add += *n
	case op == "-" && left.draws:
		drawing.Add -= *n
	default:
		return nil
	}
	return drawing
}

// called reads a call of a function. One that is not in pg_catalog would have its schema.
func called(f *parser.FuncCall) *part {
	if len(f.Name) == 2 && f.Name[0] != "pg_catalog" || len(f.Name) > 2 ||
		f.Over != nil || f.Distinct || f.Variadic || f.OrderBy != nil || f.Filter != nil {
		return nil
	}
	name := f.Name[len(f.Name)-1]
	if name == "nextval" && len(f.Args) == 1 {
		return &part{draws: true, Formula: plain}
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
			if all = joined(all, a); all == nil {
				return nil
			}
		}
		all.Text = true
		return all
	case name == "lpad" && len(args) == 3 && args[0].draws && args[0].Before == "" && args[0].After == "" &&
		args[1].number != nil && args[2].text == "0":
		args[0].Text, args[0].Zeros, args[0].Most = true, int(*args[1].number), int(*args[1].number) // lpad cuts what is longer
		return args[0]
	case name == "to_char" && len(args) == 2 && args[0].draws && !args[0].Text:
		return formatted(args[0], args[1].text)
	case name == "format" && len(args) == 2 && args[1].draws && strings.Count(args[0].text, "%") == 1:
		if before, after, ok := strings.Cut(args[0].text, "%s"); ok {
			return joined(joined(text(before), args[1]), text(after))
		}
	}
	return ofTime(name, args)
}

func text(s string) *part {
	return &part{text: s, sql: Literal(s), Formula: Formula{Length: len([]rune(s))}}
}

// numberFormat is a format of to_char that fills up with zeros, or with nothing.
var numberFormat = regexp.MustCompile(`^(?:"([^"\\]*)")?FM(?:"([^"\\]*)")?(0*)(9*)(?:"([^"\\]*)")?$`)

func formatted(p *part, format string) *part {
	m := numberFormat.FindStringSubmatch(format)
	if m == nil || m[3]+m[4] == "" {
		return nil
	}
	if p.Most = len(m[3] + m[4]); m[3] != "" { // a zero goes on to the end
		p.Zeros = p.Most
	}
	return joined(joined(text(m[1]+m[2]), p), text(m[5]))
}

// ofTime is a call that tells the time, or a part of it.
func ofTime(name string, args []*part) *part {
	var sql []string
	for _, a := range args {
		if a.draws {
			return nil
		}
		sql = append(sql, a.sql)
	}
	switch name {
	case "extract":
		name = "date_part" // PostgreSQL 12 has no function of the other name
	case "now", "date_part", "to_char", "date_trunc":
	default:
		return nil
	}
	return &part{sql: "pg_catalog." + name + "(" + strings.Join(sql, ", ") + ")", Formula: Formula{Length: -1}}
}

// of is what the column gets when the sequence gives a value: the number in it, if it is a text. What is
// beyond all integers ends there.
func (f *Formula) of(value int64) int64 {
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

// from is the value of the sequence for which the column gets a number.
func (f *Formula) from(number int64) int64 {
	return new(big.Int).Div(new(big.Int).Sub(big.NewInt(number), big.NewInt(f.Add)), big.NewInt(f.Factor)).Int64()
}

// values are the first and the last value of a sequence for which the column's number is within bounds.
func (f *Formula) values(lowest, highest int64) (first, last int64) {
	quotient := func(n int64, up bool) int64 {
		q, rest := new(big.Int).DivMod(new(big.Int).Sub(big.NewInt(n), big.NewInt(f.Add)), big.NewInt(f.Factor), new(big.Int))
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

// number is SQL for the number in a column's text, and NULL for texts that the default does not give.
func (f *Formula) number(column string) string {
	if !f.Text {
		return column
	}
	column = "(" + column + ")::text"
	digits, conditions := column, []string{}
	if f.Before != "" {
		conditions = append(conditions, fmt.Sprintf("left(%s, length(%[2]s)) = %[2]s", column, f.Before))
		digits = "substr(" + column + ", length(" + f.Before + ") + 1)"
	}
	if f.After != "" {
		conditions = append(conditions, fmt.Sprintf("right(%s, length(%[2]s)) = %[2]s", column, f.After))
		digits = "left(" + digits + ", -length(" + f.After + "))"
	}
	pattern := "^(0|-?[1-9][0-9]{0,18})$"
	if f.Zeros > 0 {
		pattern = "^[0-9]{" + strconv.Itoa(f.Zeros) + "}$"
	}
	conditions = append(conditions, digits+" ~ '"+pattern+"'")
	return "CASE WHEN " + strings.Join(conditions, " AND ") + " THEN (" + digits + ")::numeric END"
}
