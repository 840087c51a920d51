package catalogs

// createExtensions creates the extensions whose functions or operator classes are recorded.
const createExtensions = `CREATE EXTENSION pgcrypto; CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION pg_trgm;
CREATE EXTENSION btree_gin; CREATE EXTENSION btree_gist; CREATE EXTENSION citext; CREATE EXTENSION hstore`

// extensionQueries read the list of extensions with their functions and operator classes. They omit functions that only
// the server calls, and functions that return sets. A type of an extension is recorded as 0.
var extensionQueries = map[string]string{
	"extensions.tsv": `SELECT v.name, v.version, a.default_version, superuser, trusted, relocatable, schema, requires, v.comment
 FROM pg_available_extension_versions v JOIN pg_available_extensions a USING (name) ORDER BY v.name COLLATE "C", v.version COLLATE "C"`,
	"extension_functions.tsv": `SELECT extname, proname, prosrc, proargtypes, prorettype, provolatile, proisstrict, proargnames
 FROM pg_proc p JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e' JOIN pg_extension e ON refobjid = e.oid
 WHERE extname NOT IN ('btree_gin', 'btree_gist', 'citext', 'hstore') AND prorettype < 16384
  AND prorettype <> ALL (ARRAY['internal'::regtype, 'void'::regtype, 'cstring'::regtype])
  AND 'internal'::regtype <> ALL (proargtypes) AND NOT proretset
  AND proname <> 'gtrgm_out' ORDER BY extname COLLATE "C", proname COLLATE "C", proargtypes::text`,
	"extension_opclasses.tsv": `SELECT extname, opcname, opcmethod, CASE WHEN opcintype < 16384 THEN opcintype ELSE 0 END,
  CASE WHEN opckeytype < 16384 THEN opckeytype ELSE 0 END, opcdefault
 FROM pg_opclass c JOIN pg_depend ON classid = 'pg_opclass'::regclass AND objid = c.oid AND deptype = 'e'
  JOIN pg_extension e ON refobjid = e.oid ORDER BY extname COLLATE "C", opcname COLLATE "C", opcmethod`,
}
