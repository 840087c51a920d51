// Package query analyzes, plans and executes SELECT, INSERT, UPDATE, DELETE and MERGE. It enforces
// the constraints of tables, expands views, and converts query trees back to SQL text.
//
// Analyze turns a parsed query into an immutable Plan, and Plan.Open executes it for a Session,
// returning one row at a time in bounded memory. A statement that modifies rows is analyzed by
// AnalyzeChange and run to completion by Plan.Change. Analysis parses literals, resolves names, and
// chooses types, operators and functions as PostgreSQL does, so its errors have a position. Immutable
// expressions over constants are evaluated before the first row. A volatile function is evaluated
// exactly when its row is produced.
//
// Many functions correspond to one function of PostgreSQL. Their comments name it, as in
// "(coerce_type)".
//
// # Files
//
// The prefix of a file name is the phase that the file belongs to. In the order in which a statement
// passes through them:
//
//	session.go    the interface to the session, and the rows that a query returns
//	tree_*        expression nodes, and how to copy and compare them
//	analyze*      syntax tree to query tree: names, types, overloads, grouping, windows, views;
//	              start with analyze.go (SELECT) and analyze_expr.go (expressions)
//	plan*         the Plan and its optimization: constant folding, pushdown of conditions, index
//	              lookups, join order, recognition of plain nextval calls, EXPLAIN; start with plan.go.
//	              plan_shape.go shares a plan between statements that differ only in their data
//	exec*         row iterators, expression evaluation, privilege checks, row locks, memory limits;
//	              start with exec.go and exec_expr.go
//	dml*          analysis and execution of statements that modify rows, with NOT NULL, CHECK, unique
//	              and foreign key constraints, and triggers; start with dml.go and dml_exec.go
//
// The remaining files support those phases or other packages:
//
//	relation*     what FROM can read: tables and their indexes, sequences, system catalogs;
//	              relation_definitions.go caches what statements derive from a table's definition
//	deparse*      query tree to SQL text, for stored defaults, constraints and pg_get_viewdef
//	routine_*     services for user-defined code: the types of variables, and assignment casts
//	ddl_*         services for package ddl: validating expressions, rewriting rows in ALTER TABLE
//
// exec_owner.go lists every place that evaluates a stored expression, and the role that it uses.
//
// The phases share one package because a node of the query tree both describes an operation and
// executes it (expr.eval). For the same reason, some constructs keep part of their execution code in
// their analyze_ file, for example WITH, subqueries, domains, grouping sets and FOR UPDATE.
package query
