package identity

import (
	"crypto/sha256"
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// searchPath is the search_path setting resolved to schema OIDs. Its first three fields are the inputs to the
// resolution; if one of them changes, the path must be resolved again.
type searchPath struct {
	text      string
	role      *engine.Role
	catalog   *engine.Catalog
	version   uint64       // Version of the settings from which the text was read.
	effective []engine.OID // Schemas to search, including pg_catalog.
	creation  engine.OID   // Default schema for new objects, or InvalidOID if there is none.
	temporary bool         // pg_temp comes first, so new objects are temporary.
}

// resolvedPath returns the resolved search_path. The result is cached until the setting, the current role or the
// catalog changes.
func (id *Identity) resolvedPath() *searchPath {
	catalog := id.catalogs.Catalog()
	role := id.CurrentRole()
	version := id.settings.Version()
	if p := id.path; p != nil && p.catalog == catalog && p.role == role &&
		(p.version == version || p.text == id.pathSetting()) {
		p.version = version
		return p
	}

	id.path = &searchPath{text: id.pathSetting(), role: role, catalog: catalog, version: version}
	p := id.path
	names, _ := parser.SplitIdentifierList(p.text) // The value was validated when it was set.

	if id.within != engine.InvalidOID {
		p.effective = append(p.effective, id.within)
	}

	for i, name := range names {
		if name == "$user" {
			name = role.Name
		}
		if name == namespace.TempSchema && i == 0 && len(p.effective) == 0 {
			// The temporary schema need not exist yet; it is created with the first temporary object.
			p.temporary = true
		}
		if schema, ok := id.FindSchema(name); ok && id.mayUse(schema) && !slices.Contains(p.effective, schema.OID) {
			p.effective = append(p.effective, schema.OID)
		}
	}

	if len(p.effective) > 0 {
		p.creation = p.effective[0]
	}

	// Unless search_path lists them explicitly, the temporary schema is searched first and pg_catalog second.
	for _, first := range []engine.OID{engine.PgCatalogNamespace, id.tempSchema()} {
		if first != engine.InvalidOID && !slices.Contains(p.effective, first) {
			p.effective = append([]engine.OID{first}, p.effective...)
		}
	}

	if id.settings.Isolated() {
		p.effective = slices.DeleteFunc(p.effective, engine.IsTemporary)
		p.temporary = false
	}

	return p
}

func (id *Identity) pathSetting() string {
	text, _ := id.settings.Get("search_path")
	return text
}

// SearchPath returns the schemas that are searched for an unqualified name, in order. It includes pg_catalog and the
// temporary schema. The caller must not modify the result.
func (id *Identity) SearchPath() []engine.OID { return id.resolvedPath().effective }

// PathNames returns the names in the setting search_path, even those of schemas that are missing or cannot be used.
func (id *Identity) PathNames() []string {
	names, _ := parser.SplitIdentifierList(id.pathSetting()) // The value was validated when it was set.
	if i := slices.Index(names, "$user"); i >= 0 {
		names[i] = id.CurrentRole().Name
	}
	return names
}

// DefaultSchema returns the first schema of the search path, or InvalidOID if the path is empty.
func (id *Identity) DefaultSchema() engine.OID { return id.resolvedPath().creation }

// MakeDefaultTemp creates the temporary schema if the search path starts with pg_temp and the schema does not exist
// yet. PostgreSQL does so before it reports the search path.
func (id *Identity) MakeDefaultTemp() (err error) {
	if id.resolvedPath().temporary && id.tempSchema() == engine.InvalidOID {
		_, err = id.makeTemp()
	}
	return err
}

// EnterSchema puts a schema at the front of the search path until leave is called.
func (id *Identity) EnterSchema(schema engine.OID) (leave func()) {
	outer := id.within
	id.within = schema
	id.path = nil
	return func() {
		id.within = outer
		id.path = nil
	}
}

// EnteredSchema returns the schema of the innermost active EnterSchema, or InvalidOID.
func (id *Identity) EnteredSchema() engine.OID { return id.within }

// ResolutionKey returns a cache key for the settings that affect name resolution: search_path and the current role.
// It contains the role's OID, because another role can take over the name. A long search path is replaced by its
// hash, because the key outlives the session in shared caches. Isolated code has keys of its own, so it shares no plans
// with other code.
func (id *Identity) ResolutionKey() string {
	const longPath = 256
	path := id.pathSetting()
	if len(path) > longPath {
		sum := sha256.Sum256([]byte(path))
		path = "\x00" + string(sum[:])
	}
	if id.settings.Isolated() {
		path += "\x00isolated"
	}

	return path + "\x00" + strconv.FormatUint(uint64(id.CurrentRole().OID), 10)
}
