package pginspect

import (
	"context"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// Field is a column whose values can be compared as text between two servers, whatever their settings are.
type Field struct {
	Name string
	kind uint32 // OID of a built-in type. A cast from any other type could run a user's function.
	// scale is the number of digits after the decimal point of a numeric or a timestamp, and otherwise 0.
	scale int32
}

const numericOID, timestampOID, timestamptzOID = 1700, 1114, 1184

// CommonFields returns the fields that have the same text in two tables if a row was copied from one to the other.
func CommonFields(a, b []Field) (common []Field) {
	for _, f := range a {
		for _, other := range b {
			if f.Name == other.Name && f.kind == other.kind && (f.kind == numericOID || f.scale == other.scale) {
				common = append(common, Field{f.Name, f.kind, min(f.scale, other.scale)})
			}
		}
	}

	return common
}

// IsTimestamp reports whether the field is a timestamp. Its text then ends with six digits for the microseconds.
func (f Field) IsTimestamp() bool { return f.kind == timestampOID || f.kind == timestamptzOID }

// text returns the expression for the beginning of the field's value in the table t.
func (f Field) text() pgsql.Text {
	value := "t." + pgsql.Identifier(f.Name)
	if f.kind == timestamptzOID {
		value = "timezone('UTC', " + value + ")"
	}

	if f.kind == numericOID {
		value = pgsql.Format("round(%s, %d)", value, f.scale)
	} else if f.IsTimestamp() {
		value = "to_char(" + value + ", 'YYYYMMDDHH24MISS.US')"
	}

	return "coalesce(left(" + value + "::text, 64), '')"
}

// ReadFields returns the fields of the tables, by table OID. They are the columns of type boolean, smallint, integer,
// bigint, numeric, text, char, varchar, uuid, jsonb, timestamp or timestamptz that are not generated.
func ReadFields(ctx context.Context, conn *pgclient.Conn, tables []uint32) (map[uint32][]Field, error) {
	fields := map[uint32][]Field{}
	var table uint32
	var f Field
	var modifier int32

	return fields, conn.Each(ctx, pgsql.Format(`
SELECT attrelid, attname, atttypid, atttypmod FROM pg_attribute
WHERE attrelid IN (SELECT unnest(%s)) AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
AND atttypid::int8 IN (16, 21, 23, 20, 1700, 25, 1042, 1043, 2950, 3802, 1114, 1184) ORDER BY attrelid, attnum`,
		tables),
		[]any{&table, &f.Name, &f.kind, &modifier}, func() {
			f.scale = 0
			switch {
			case f.kind == numericOID && modifier < 0:
				f.scale = 20
			case f.kind == numericOID:
				f.scale = (modifier - 4) << 21 >> 21 // See typmodCapacity.
			case f.IsTimestamp():
				f.scale = int32(min(uint32(modifier), 6)) // The modifier -1 means six digits.
			}

			fields[table] = append(fields[table], f)
		})
}

// Changes holds the numbers of updated and deleted rows in the server's statistics. They can be too low, because
// sessions report them late and a crash resets them.
type Changes struct{ Updated, Deleted int }

// ReadChanges returns the changes of every table, including those of its partitions.
func ReadChanges(ctx context.Context, conn *pgclient.Conn, tables []*Table) (map[*Table]Changes, error) {
	byOID := map[uint32]Changes{}
	sums := map[*Table]Changes{}
	var oid uint32
	var c Changes
	err := conn.Each(ctx, "SELECT relid, coalesce(n_tup_upd, 0), coalesce(n_tup_del, 0) FROM pg_stat_all_tables",
		[]any{&oid, &c.Updated, &c.Deleted}, func() { byOID[oid] = c })

	for _, t := range tables {
		var sum Changes
		for _, r := range t.relation.family() {
			sum = Changes{sum.Updated + byOID[r.oid].Updated, sum.Deleted + byOID[r.oid].Deleted}
		}
		sums[t] = sum
	}

	return sums, err
}

// NewestSearch asks for the rows with the last sequence values up to a bound.
type NewestSearch struct {
	Sequence *Sequence
	Column   *Column // must hold the sequence's values
	From, To int64   // the first and the last sequence value to consider
	Fields   []Field // ignored if the column stores the values as text
	Limit    int

	Found []Record // the result, last value first; the fields are valid only in a row whose value is unique
}

// Record is a row that a NewestSearch has found.
type Record struct {
	Value  int64
	Fields []string
}

// ReadNewest runs the searches. See ReadValuesAhead for the argument unindexed and for tables that cannot be read.
func (db *Database) ReadNewest(
	ctx context.Context, conn *pgclient.Conn, searches []*NewestSearch, unindexed int64,
) error {
	type read struct {
		task
		search  *NewestSearch
		check   *check
		part    tablePart
		numbers []int64
		texts   []string // the fields of all rows
	}

	var reads []*read
	var tasks []*task
	var checks []*check
	for _, q := range searches {
		c := &check{Sequence: q.Sequence, Column: q.Column}
		c.parts, c.unread = q.Column.parts(unindexed)
		q.Found = nil
		checks = append(checks, c)

		if q.Column.Formula.Text {
			q.Fields = nil
		}

		for _, p := range c.parts {
			r := &read{search: q, check: c, part: p}
			r.task = p.task(q.Column, false, q.sql, &r.numbers, &r.texts)
			for _, f := range q.Fields { // The owner may have changed a field's type since ReadFields.
				r.columns = append(r.columns, f.Name)
			}
			reads = append(reads, r)
			tasks = append(tasks, &r.task)
		}
	}

	if err := runTasks(ctx, conn, tasks); err != nil {
		return err
	}

	for _, r := range reads {
		if q, width := r.search, len(r.search.Fields); r.check.succeeded(r.part, r.err) {
			for i, number := range r.numbers {
				q.Found = append(q.Found, Record{q.Column.Formula.invert(number), r.texts[i*width:][:width]})
			}
		}
	}

	for _, q := range searches {
		slices.SortStableFunc(q.Found, func(a, b Record) int {
			if q.Sequence.Later(a.Value, b.Value) {
				return -1
			} else if a.Value == b.Value {
				return 0
			}
			return 1
		})

		q.Found = q.Found[:min(len(q.Found), q.Limit)]
	}

	db.recordUnread(checks)
	return nil
}

// sql returns the query for one part of the table.
func (q *NewestSearch) sql(from, column pgsql.Text) pgsql.Text {
	begin := q.Column.Formula.apply(q.From)
	end := q.Column.Formula.apply(q.To)
	var order, fields, texts pgsql.Text = "ASC", "", "'{}'::text[]"
	if q.Sequence.Ascending() {
		order = "DESC"
	}

	if len(q.Fields) > 0 {
		var all []pgsql.Text
		for _, f := range q.Fields {
			all = append(all, f.text())
		}
		fields = ", ARRAY[" + pgsql.Join(all, ", ") + "] AS fields"
		texts = "ARRAY(SELECT f FROM newest, unnest(fields) WITH ORDINALITY AS u (f, i) ORDER BY v, i)"
	}

	return pgsql.Format(`WITH newest AS MATERIALIZED (
  SELECT t.%[1]s::int8 AS v%[2]s FROM (SELECT %[9]s FROM %[3]s) AS t WHERE t.%[1]s BETWEEN %[4]d AND %[5]d ORDER BY t.%[1]s %[6]s LIMIT %[7]d)
SELECT ARRAY(SELECT v FROM newest ORDER BY v) AS numbers, %[8]s AS texts`,
		column, fields, from, min(begin, end), max(begin, end), order, q.Limit, texts, q.columns(column))
}

// columns returns the list of the columns that the query needs.
func (q *NewestSearch) columns(key pgsql.Text) pgsql.Text {
	for _, f := range q.Fields {
		key += ", " + pgsql.Identifier(f.Name)
	}
	return key
}
