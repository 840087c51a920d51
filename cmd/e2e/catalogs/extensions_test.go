package catalogs

// createExtensions creates the extensions whose functions are recorded.
const createExtensions = `CREATE EXTENSION pgcrypto; CREATE EXTENSION "uuid-ossp"; CREATE EXTENSION pg_trgm`

// extensionQueries read the list of extensions and their functions. They omit functions that only the server calls, and
// functions that return sets.
var extensionQueries = map[string]string{
	"extensions.tsv": `SELECT v.name, v.version, a.default_version, superuser, trusted, relocatable, schema, requires, v.comment
 FROM pg_available_extension_versions v JOIN pg_available_extensions a USING (name) ORDER BY v.name COLLATE "C", v.version COLLATE "C"`,
	"extension_functions.tsv": `SELECT extname, proname, prosrc, proargtypes, prorettype, provolatile, proisstrict, proargnames
 FROM pg_proc p JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e' JOIN pg_extension e ON refobjid = e.oid
 WHERE prorettype < 16384 AND prorettype <> ALL (ARRAY['internal'::regtype, 'void'::regtype, 'cstring'::regtype])
  AND 'internal'::regtype <> ALL (proargtypes) AND NOT proretset
  AND proname <> 'gtrgm_out' ORDER BY extname COLLATE "C", proname COLLATE "C", proargtypes::text`,
}
