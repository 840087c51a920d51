package dump

import (
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/ddl"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/pgtypes"
)

// omissions holds a warning for each kind of object that a restore can skip.
// In a message, %s stands for the error that was suppressed.
var omissions = map[ddl.Omission]struct{ message, hint string }{
	ddl.OmitRows: {"%s: the affected rows are skipped in this restore",
		"seqd is designed for small tables; keep application data in your main database. Sequences and their current values are still restored."},
	ddl.OmitStatement: {"%s: the affected statements are skipped in this restore",
		"Sequences and tables are still restored. Each skipped statement returns the command tag SKIPPED."},
	ddl.OmitMissing: {"%s: statements that refer to missing objects are skipped in this restore", ""},
	ddl.OmitRole: {"%s: ownership and privileges of missing roles are skipped in this restore",
		"To keep ownership and privileges, first restore the roles from the output of pg_dumpall --roles-only."},
	ddl.OmitView:     {"%s: views that depend on missing objects or features are skipped in this restore", ""},
	ddl.OmitEncoding: {"%s: the database is created with encoding UTF8 instead", ""},
	ddl.OmitType:     {"%s: columns of missing types are created with type text instead", ""},
	ddl.OmitTable: {"%s: the affected tables are created as ordinary tables instead",
		"A child table gets the current check constraints of its parent, and a partition also gets the keys and indexes. Partition bounds, foreign keys, triggers and later changes of the parent do not apply to it."},
	ddl.OmitCollation: {"%s: the affected columns sort by code point instead", ""},
	ddl.OmitPart:      {"%s: the affected constraints and expressions are skipped in this restore", ""},
	ddl.OmitDefault: {"%s: the affected defaults are skipped in this restore",
		"An INSERT that needs a skipped default fails. Give the column a value, or set another default."},
	ddl.OmitGenerated: {"%s: the affected generated columns are created as ordinary columns instead",
		"A dump does not contain the values of generated columns, so these columns are NULL in all rows."},
	ddl.OmitCheck: {"%s: the affected check constraints are not enforced for rows loaded in this restore",
		"The constraint still applies to later changes."},
	ddl.OmitValue: {"%s: the affected generated columns are NULL in the rows of this restore",
		"The generation expression failed. Fix the cause and update the rows, or use ALTER COLUMN ... DROP EXPRESSION."},
	ddl.OmitTrigger: {"%s: the affected triggers and rules are skipped in this restore",
		"Skipped triggers and rules will not run when rows change. If one of them assigns IDs, give the column a default that calls nextval."},
}

// omissionSkips maps each kind of omission that can cause later errors to its record.
var omissionSkips = map[ddl.Omission]dumprules.Skip{
	ddl.OmitRows: dumprules.SomeRows, ddl.OmitTable: dumprules.SomeRows, ddl.OmitGenerated: dumprules.SomeRows,
	ddl.OmitValue: dumprules.SomeRows, ddl.OmitPart: dumprules.APart, ddl.OmitTrigger: dumprules.APart,
}

// Omit suppresses an error in a definition if the restore has caused it and may skip it, and returns nil. It warns the
// client. Outside a restore, and for any other error, it returns err.
func (r *Restore) Omit(what ddl.Omission, err error) error {
	if err == nil || r == nil || r.s.Database() == nil {
		return err
	}
	if c := r.causes(); !c.Definition(err) || ((what == ddl.OmitType || what == ddl.OmitPart) && c.IsMisspelled(err)) {
		return err
	}
	if !r.maySkip(err) {
		return err
	}

	r.warnOmitted(what, err)
	return nil
}

// maySkip reports whether the user has allowed the restore to suppress an error that it has caused. Every omission that
// changes the copy must pass this check. If the result is false, Explain adds a hint to the error.
func (r *Restore) maySkip(err error) bool {
	if r.s.SkipsUnsupported() {
		return true
	}
	r.state.refused = sqlstate.From(err).Message
	return false
}

// Explain is called with each error in dump mode. It adds a hint if seqd.skip_unsupported would have avoided it.
func (st *State) Explain(e *sqlstate.Error) *sqlstate.Error {
	refused, cleans := st.refused != "" && e.Message == st.refused, st.cleans
	st.refused, st.cleans = "", false
	switch {
	case refused && cleans && strings.HasSuffix(e.Message, " does not exist"):
		return dumprules.WithCleanHint(e)
	case refused, errors.Is(e, pgtypes.ErrOpaqueInput):
		return dumprules.WithSkipHint(e)
	}

	return e
}

// maxWarnings limits the distinct warnings about omissions. After that, only the first of each kind is sent.
const maxWarnings = 1000

// warnOmitted counts an omission, and warns the client unless it has already received the same warning.
func (r *Restore) warnOmitted(what ddl.Omission, err error) {
	if skip, ok := omissionSkips[what]; ok {
		r.state.skipped.Add(skip)
	}

	d, o, e := r.state, omissions[what], sqlstate.From(err)
	message := strings.Replace(o.message, "%s", e.Message, 1)
	hash := crc32.ChecksumIEEE([]byte(message))
	d.omitted[what]++

	if d.omitted[what] > 1 && (d.warned[hash] || len(d.warned) >= maxWarnings) {
		return
	}

	d.warned[hash] = true
	w := sqlstate.Warningf(sqlstate.FeatureNotSupported, "%s", message)
	w.Hint = o.hint

	if e.Code[:2] == "23" || what == ddl.OmitCheck {
		w.Detail = "The constraint can depend on the locale of the source database, or on a collation, type, feature or rows that seqd does not have."
	}

	r.s.Notice(w)
}

// LogAttrs returns the number of omissions of each kind, as keys and values for the server log. It returns nil if the
// session has omitted nothing.
func (st *State) LogAttrs() (attrs []any) {
	names := map[ddl.Omission]string{
		ddl.OmitRows:      "rows",
		ddl.OmitStatement: "statements",
		ddl.OmitMissing:   "on_missing_objects",
		ddl.OmitRole:      "on_missing_roles",
		ddl.OmitType:      "column_types",
		ddl.OmitTable:     "table_kinds",
		ddl.OmitPart:      "defaults_and_constraints",
		ddl.OmitEncoding:  "encodings",
		ddl.OmitView:      "views",
		ddl.OmitDefault:   "defaults",
		ddl.OmitGenerated: "generated_columns",
		ddl.OmitTrigger:   "triggers_and_rules",
		ddl.OmitCheck:     "row_checks",
		ddl.OmitValue:     "generated_values",
		ddl.OmitCollation: "collations",
	}
	for _, what := range slices.Sorted(maps.Keys(st.omitted)) {
		attrs = append(attrs, names[what], st.omitted[what])
	}

	return attrs
}
