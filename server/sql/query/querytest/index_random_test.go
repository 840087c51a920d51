package querytest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// indexedColumns lists the columns of the random table, with values for rows and further values for comparisons.
var indexedColumns = []struct{ name, typ, values, others string }{
	{"a", "int2", "0;1;2;3;-1;32767", "70000;-5000000000;1.5;2::int8"},
	{"b", "int8", "0;1;2;5;-7;9223372036854775807", "3::int2;2.0;1e0::float8"},
	{"s", "varchar(9)", "'';'a';'A';'ab';'a b';'b';'é';'a%'", "'aa';'ab'::name;'a '::char(3);'b'::text"},
	{"c", "char(3)", "'';'a';'a  ';'a!';'b'", "'a '::text;'a'::varchar"},
	{"n", "numeric", "0;0.00;1;1.0;10;0.1;0.11;-1;-1.5;-10;100;'NaN';'Infinity';'-Infinity'", "2;-0.05;1e0::float8"},
	{"f", "float4", "0;'-0';0.1;-0.1;1;'NaN';'Infinity';'-Infinity'", "0.1::float8;0.1::float4;1::int"},
	{"y", "bytea", `'';'\x00';'\x0000';'\x0001';'\x01';'\xff'`, `'\x00ff'`},
	{"d", "date", "'2021-03-13';'2021-03-14';'2021-03-20';'infinity';'-infinity'", otherDates},
	{"t", "timestamp", "'2021-03-14';'2021-03-14 02:30';'2021-03-14 03:10';'2021-03-20';'infinity'", otherDates},
	{"z", "timestamptz", "'2021-03-14';'2021-03-14 03:30';'2021-03-14 03:10';'2021-03-20';'-infinity'", otherDates},
	{"i", "citext", "'a';'A';'b';'B';'_'", "'a'::text"},
	{"e", "mood", "'sad';'ok';'glad'", "'ok'::mood"},
	{"v", "interval", "'1 day';'24 hours';'2 days';'10 days'", "'1 mon'"},
	{"o", "bool", "true;false", "true"},
}

const otherDates = "date '2021-03-14';timestamp '2021-03-14 02:30';timestamptz '2021-03-14 03:20';date 'infinity';timestamptz '-infinity'"

// indexedKey is a column or an expression, with the values that it is compared with.
type indexedKey struct {
	text   string // @ stands for the table's alias and a dot.
	values []string
	same   []string // The values that have the key's own type.
}

type indexGenerator struct {
	*rand.Rand
	keys       []indexedKey
	predicates []string
}

func (g *indexGenerator) pick(list ...string) string { return list[g.IntN(len(list))] }
func (g *indexGenerator) key() indexedKey            { return g.keys[g.IntN(len(g.keys))] }

func (g *indexGenerator) repeat(most int, separator string, one func() string) string {
	list := make([]string, 1+g.IntN(most))
	for i := range list {
		list[i] = one()
	}
	return strings.Join(list, separator)
}

func (g *indexGenerator) value(k indexedKey) string {
	if g.IntN(15) == 0 {
		return "NULL"
	}
	return g.pick(k.values...)
}

func (g *indexGenerator) direction() string {
	return g.pick("", "", " DESC") + g.pick("", "", "", " NULLS FIRST", " NULLS LAST")
}

func (g *indexGenerator) condition() string {
	k := g.key()
	op := g.pick("=", "<", "<=", ">", ">=")
	switch g.IntN(12) {
	case 0:
		return k.text + g.pick(" IS NULL", " IS NOT NULL")
	case 1:
		return k.text + " BETWEEN " + g.value(k) + " AND " + g.value(k)
	case 2:
		return k.text + g.pick(" IN (", " IN (", " NOT IN (") +
			g.repeat(12, ", ", func() string { return g.value(indexedKey{values: k.same}) }) + ")"
	case 3:
		other := g.key()
		return fmt.Sprintf("(%s, %s) %s (%s, %s)", k.text, other.text, op, g.value(k), g.value(other))
	case 4:
		return "(" + g.condition() + " OR " + g.condition() + ")"
	case 5:
		return g.pick(g.predicates...)
	case 6:
		return g.value(k) + " " + op + " " + k.text
	case 7, 8:
		return k.text + " = " + g.value(k)
	}

	return k.text + " " + op + " " + g.value(k)
}

func (g *indexGenerator) where(alias string) string {
	if g.IntN(6) == 0 {
		return "true"
	}
	return qualified(g.repeat(3, " AND ", g.condition), alias)
}

func qualified(text, alias string) string { return strings.ReplaceAll(text, "@", alias) }

func (g *indexGenerator) row(id int) string {
	values := []string{strconv.Itoa(id)}
	for _, c := range indexedColumns {
		values = append(values, g.value(indexedKey{values: strings.Split(c.values, ";")}))
	}
	return "INSERT INTO $T VALUES (" + strings.Join(values, ", ") + ");"
}

// statement returns a statement on the table $T. Unless it is ordered, its rows can come in any order.
func (g *indexGenerator) statement(id int) (sql string, ordered bool) {
	k := g.key().text
	join := g.repeat(2, " AND ", func() string {
		k := g.key().text
		return qualified(k, "y.") + g.pick(" = ", " = ", " < ", " >= ") + qualified(k, "x.")
	})
	switch g.IntN(12) {
	case 0, 1, 2:
		// Ties make the rows ambiguous, so compare the ranks of the sort keys.
		order := g.repeat(2, ", ", func() string { return g.key().text + g.direction() }) + g.pick("", "", ", id")
		return qualified(fmt.Sprintf(
			"SELECT r FROM unnest(ARRAY(SELECT id FROM $T WHERE %s ORDER BY %s LIMIT %d OFFSET %d%s)) "+
				"WITH ORDINALITY u (id, place) JOIN (SELECT id, rank() OVER (ORDER BY %[2]s) r FROM $T) ranks USING (id) ORDER BY place",
			g.where(""), order, g.IntN(6), g.IntN(3), g.pick("", "", " FOR UPDATE")), ""), true
	case 3:
		if slices.Contains([]string{"@y", "@o"}, k) {
			k = "id" // These types have no min and max.
		}
		return qualified(fmt.Sprintf("SELECT id FROM $T, (SELECT min(%s) low, max(%[1]s) high FROM $T WHERE %s) m WHERE %[1]s = low OR %[1]s = high",
			k, g.where("")), ""), false
	case 4:
		return fmt.Sprintf("SELECT x.id, y.id FROM $T x %s $T y ON %s AND %s WHERE %s",
			g.pick("JOIN", "LEFT JOIN"), join, g.where("y."), g.where("x.")), false
	case 5:
		return fmt.Sprintf("SELECT id, (SELECT max(y.id) FROM $T y WHERE %s AND %s) FROM $T x WHERE %s",
			join, g.where("y."), g.where("x.")), false
	case 6:
		return g.pick("UPDATE $T SET a = (id % 4), s = c, z = t, n = -n WHERE ",
			"DELETE FROM $T WHERE id % 9 = 0 AND ") +
			g.where("") + " RETURNING id;" + g.row(id), false
	}

	return "SELECT id FROM $T WHERE " + g.where(""), false
}

// schema returns the definitions of two tables that differ only in their indexes, and limits the generator to a few
// keys, so that its conditions often match an index.
func (g *indexGenerator) schema() string {
	columns := "id int NOT NULL"
	add := func(text, values, others string) {
		g.keys = append(g.keys, indexedKey{text, strings.Split(values+";"+others, ";"), strings.Split(values, ";")})
	}

	add("@id", "1;7;30;59", "100")
	add("lower(@s)", "'a';'ab';'b'", "'A'")
	add("(@a % 2)", "0;1", "-1")

	for _, c := range indexedColumns {
		columns += ", " + c.name + " " + c.typ
		add("@"+c.name, c.values, c.others)
	}

	g.Shuffle(len(g.keys), func(i, j int) { g.keys[i], g.keys[j] = g.keys[j], g.keys[i] })
	g.keys = g.keys[:3]
	g.predicates = []string{"@s LIKE 'a%'"}
	for range 2 {
		g.predicates = append(g.predicates, g.condition())
	}

	sql := fmt.Sprintf("CREATE TABLE plain (%s); CREATE TABLE indexed (%[1]s); CREATE UNIQUE INDEX ON indexed (id);",
		columns)
	for range 4 {
		sql += "CREATE INDEX ON indexed (" +
			g.repeat(3, ", ", func() string { return g.key().text + g.direction() }) + ")"
		// Comparisons between different date types are not immutable.
		predicate := g.pick(g.predicates...)
		if g.IntN(3) == 0 && !strings.Contains(predicate, "date '") && !strings.Contains(predicate, "timestamp") {
			sql += " WHERE " + predicate
		}
		sql += ";"
	}

	return qualified(sql, "")
}

// TestIndexesDoNotChangeResults runs random statements on a table with indexes and on a copy without.
func TestIndexesDoNotChangeResults(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn,
		"CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad'); SET timezone = 'America/New_York'")

	for seed := range testskip.Seeds(t, testskip.Count(t, 1, 12)) {
		g := &indexGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
		schema := g.schema()
		runSQL(t, conn, schema)

		both := func(sql string) (plain, indexed []string) {
			return runSQL(t, conn, strings.ReplaceAll(sql, "$T", "plain")), runSQL(t, conn,
				strings.ReplaceAll(sql, "$T", "indexed"))
		}

		var rows strings.Builder
		for id := range 70 {
			rows.WriteString(g.row(id))
		}

		both(rows.String())

		for i := range 60 {
			if control, ok := map[int]string{20: "BEGIN", 30: "SAVEPOINT s", 40: "ROLLBACK TO s", 50: "COMMIT"}[i]; ok {
				runSQL(t, conn, control)
			}

			sql, ordered := g.statement(100 + i)
			plain, indexed := both(sql)
			if !ordered {
				slices.Sort(plain)
				slices.Sort(indexed)
			}
			if !slices.Equal(plain, indexed) {
				t.Fatalf("seed %d: %s\n%s\nwithout indexes: %v\nwith indexes:    %v", seed, schema, sql, plain, indexed)
			}
		}

		runSQL(t, conn, "DROP TABLE plain, indexed")
	}
}
