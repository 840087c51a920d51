package advance

import (
	"bytes"
	"context"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/cmd/seqd/tools/mysqlclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// MySQL's usual collations ignore case, accents and trailing spaces, so its unique index treats 'Acme' and 'acme' as
// one key. seqd would give each spelling its own counter, and they would return the same numbers.

// collation is that of a column of a query.
type collation struct {
	charset, name string
	isAssumed     bool // whether no column of a table determines it, as for a literal or a cast
}

// assumedCollation stands in for the one that a cast may have removed from a column.
var assumedCollation = collation{"utf8mb4", "utf8mb4_general_ci", true}

func (c collation) isBinary() bool { return c.charset == "binary" }

// mergesSpellings reports whether a column's own collation ignores case or accents.
func (c collation) mergesSpellings() bool {
	return !c.isAssumed && !c.isBinary() && !strings.HasSuffix(c.name, "_bin")
}

// grouping matches the words with which a query returns one spelling for all that are equal.
var grouping = regexp.MustCompile(`(?i)\b(group\s+by|distinct(row)?|union[\s(]+select)\b`)

// checkKeys tests the keys of all queries under the collations of each, because two spellings can be in two tables.
func (m *mysql) checkKeys(ctx context.Context, e *evidence, k keyedQueries, all func() (*changes, error)) error {
	if k.keyColumns == 0 {
		return nil
	}

	var checked [][]collation
	assumed := k // An assumption says nothing about the keys of queries that have a collation.
	assumed.queries = nil
	for _, q := range k.queries {
		collations, err := m.collations(ctx, k, q)
		if err != nil {
			return err
		}
		if err := m.checkGrouping(ctx, e, k, q, collations); err != nil {
			return err
		}

		if !slices.ContainsFunc(collations, func(c collation) bool { return !c.isAssumed }) {
			assumed.queries = append(assumed.queries, q)
			continue
		}
		if slices.ContainsFunc(checked, func(c []collation) bool { return slices.Equal(c, collations) }) {
			continue
		}

		checked = append(checked, collations)
		if err := m.checkSpellings(ctx, k, collations, nil); err != nil {
			return err
		}
		if err := m.checkOtherDatabases(ctx, k, collations, all); err != nil {
			return err
		}
	}

	if assumed.queries == nil {
		return nil
	}
	return m.checkSpellings(ctx, assumed, slices.Repeat([]collation{assumedCollation}, k.keyColumns), nil)
}

// checkGrouping doubts a query that may return only one of two spellings. If a cast hides the collation, that depends
// on whether a key has a letter, because most such casts convert integers.
func (m *mysql) checkGrouping(ctx context.Context, e *evidence, k keyedQueries, q query, collations []collation) error {
	if !grouping.MatchString(q.sql.String()) {
		return nil
	}

	hides := slices.ContainsFunc(collations, collation.mergesSpellings)
	for i, name := range keyNames(k.keyColumns) {
		if hides || !collations[i].isAssumed {
			continue
		}

		result, err := m.conn.Stream(ctx, pgsql.Format(
			"SELECT 1 FROM %s WHERE HEX(LOWER(%s)) <> HEX(UPPER(%[2]s)) LIMIT 1", k.from(mysqlDialect, q), name))
		if err != nil {
			return err
		}

		row, err := result.Next()
		if hides = row != nil; hides {
			_, err = result.Next() // Closing an unfinished result would close the connection.
		}
		result.Close()
		if err != nil {
			return err
		}
	}

	if hides {
		e.doubt("the query on line %d groups its keys under a collation that can hide a second spelling, such as acme beside Acme, for which seqd would repeat numbers. "+
			"Select all rows, without GROUP BY or DISTINCT, and write UNION ALL instead of UNION", q.line)
	}
	return nil
}

// maxForeignBytes limits the memory for the keys of one query. It is large, because each query scans the tables.
const maxForeignBytes = 8 << 20

// checkOtherDatabases sends the keys of all databases to the server, which alone knows its collations.
func (m *mysql) checkOtherDatabases(
	ctx context.Context, k keyedQueries, collations []collation, all func() (*changes, error),
) error {
	if !slices.ContainsFunc(collations, func(c collation) bool { return !c.isBinary() }) {
		return nil
	}

	records, err := all()
	if err != nil {
		return err
	}

	var keys []string
	var size int
	err = records.each(func(batch []record) error {
		for _, r := range batch {
			key := hexArray(r.Key)
			if len(keys) > 0 && key == keys[len(keys)-1] {
				continue
			}

			if size > min(maxForeignBytes, m.conn.MaxQueryBytes/2) {
				if err := m.checkSpellings(ctx, k, collations, keys); err != nil {
					return err
				}
				keys, size = keys[:0], 0
			}

			keys = append(keys, key)
			size += len(key)
		}
		return nil
	})
	if err != nil || keys == nil {
		return err
	}

	return m.checkSpellings(ctx, k, collations, keys)
}

// hexArray returns the columns of a key as a JSON array of hexadecimal strings, which needs no escapes in SQL.
func hexArray(key string) string {
	columns := strings.Split(key, "\x00")
	for i, column := range columns {
		columns[i] = hex.EncodeToString([]byte(column))
	}
	return `["` + strings.Join(columns, `","`) + `"]`
}

// collations returns those of a query's key columns.
func (m *mysql) collations(ctx context.Context, k keyedQueries, q query) (all []collation, err error) {
	for _, name := range keyNames(k.keyColumns) {
		charset, found, err := m.conn.Collation(ctx, name, k.from(mysqlDialect, q))
		if err != nil {
			return nil, err
		}

		c := collation{charset: charset, name: found}
		if found == "" {
			c = assumedCollation
		}
		all = append(all, c)
	}

	return all, nil
}

// checkSpellings returns a refusal if a key is not text, or if the collations treat two keys as one. It also
// compares the keys with the foreign ones, which are results of hexArray.
func (m *mysql) checkSpellings(ctx context.Context, k keyedQueries, collations []collation, foreign []string) error {
	result, err := m.conn.Stream(ctx, spellingsSQL(k, collations, foreign))
	if err != nil {
		return err
	}
	defer result.Close()

	for {
		values, err := result.Next()
		if values == nil {
			return err
		}

		first, _ := values[0].([]byte)
		last, _ := values[1].([]byte)
		if err := checkText("key", first, k.keyColumns); err != nil {
			return err
		}
		if bytes.Equal(first, last) {
			continue
		}

		var names []string
		for _, c := range collations {
			names = append(names, c.name)
		}

		return refuse("the keys %s and %s are one key under the collation %s, but seqd compares bytes, and would return the same numbers for both. "+
			"Make the application pass one spelling, and return that in the queries, as with LOWER(TRIM(…)). "+
			"If they are different keys, apply CAST(CONVERT(… USING utf8mb4) AS BINARY) in each query for MySQL",
			quoteKey(string(first)), quoteKey(string(last)), strings.Join(slices.Compact(names), ", "))
	}
}

// spellingsSQL returns a query for the first and the last spelling of each key that the database has.
func spellingsSQL(k keyedQueries, collations []collation, foreign []string) pgsql.Text {
	d := mysqlDialect
	names := keyNames(k.keyColumns)

	var columns, positions, decoded, paths, groups, branches []pgsql.Text
	for i, c := range collations {
		columns = append(columns, pgsql.Format(d.bytes, names[i])+" AS "+names[i])
		positions = append(positions, pgsql.Format("%d", i+1))
		decoded = append(decoded, pgsql.Format(d.fromHex, names[i]))
		paths = append(paths,
			pgsql.Format("%s VARCHAR(%d) CHARSET ascii PATH '$[%d]'", names[i], 2*mysqlclient.MaxSortedBytes, i))
		if c.isBinary() {
			groups = append(groups, names[i])
			continue
		}

		// A key of another table can have characters that the character set lacks. It forms a group of its own.
		converted := pgsql.Format("CONVERT(CONVERT(%s USING utf8mb4) USING %s)", names[i], d.quote(c.charset))
		groups = append(groups, converted+" COLLATE "+d.quote(c.name),
			pgsql.Format("IF(CAST(CONVERT(%s USING utf8mb4) AS BINARY) = %s, NULL, %[2]s)", converted, names[i]))
	}

	for _, q := range k.queries {
		branches = append(branches, pgsql.Format("SELECT * FROM (%s %s, 1 AS is_own FROM %s GROUP BY %s) b",
			d.selectGroups, pgsql.Join(columns, ", "), k.from(d, q), pgsql.Join(positions, ", ")))
	}
	if foreign != nil {
		branches = append(branches, pgsql.Format("SELECT %s, 0 FROM JSON_TABLE(%s, '$[*]' COLUMNS (%s)) j",
			pgsql.Join(decoded, ", "), "["+strings.Join(foreign, ",")+"]", pgsql.Join(paths, ", ")))
	}

	return pgsql.Format("%s MIN(%s), MAX(%[2]s) FROM (%[3]s) u GROUP BY %[4]s HAVING MAX(is_own) = 1",
		d.selectGroups, d.joinBytes(names), pgsql.Join(branches, " UNION ALL "), pgsql.Join(groups, ", "))
}

func checkRequestID(id []byte) error { return checkText("request ID", id, 1) }

// checkText returns a refusal unless a value is text that the server sorts correctly. NUL bytes separate its columns.
func checkText(what string, value []byte, columns int) error {
	switch {
	case !utf8.Valid(value) || bytes.Count(value, []byte{0}) >= columns:
		return refuse("the %s %.40q is not text. Convert it to the form that the application passes to seqd, as with LOWER(HEX(…))",
			what, value)
	case len(value) > mysqlclient.MaxSortedBytes:
		return refuse("the %s %s has more than %d bytes. Check the order of the columns",
			what, quoteKey(string(value)), mysqlclient.MaxSortedBytes)
	}

	return nil
}
