package settings

import (
	"slices"
	"strconv"

	"seqd/protocol/sqlstate"
)

// VersionParameter is the parameter that selects the major version of PostgreSQL that a session reports.
const VersionParameter = "seqd.postgresql_version"

// CatalogVersion is the major version of PostgreSQL whose system catalogs seqd has.
const CatalogVersion = 15

// catalogReaders lists the programs that choose their catalog queries by the server's version. They would ask for
// columns that seqd lacks, so their sessions always report CatalogVersion.
var catalogReaders = []string{"psql", "pg_dump", "pg_dumpall", "pg_restore"}

// FixVersion sets server_version and server_version_num for the rest of the session. Call it once, after all the
// session's defaults have been assigned.
func (s *Set) FixVersion() {
	major := s.Number(VersionParameter)
	program, _ := s.base.get("application_name")
	if major == CatalogVersion || (program.source == clientSource && slices.Contains(catalogReaders, program.value)) {
		return
	}

	s.SetInternal("server_version", strconv.FormatInt(major, 10)+".0")
	s.SetInternal("server_version_num", strconv.FormatInt(major*10000, 10))
}

// ReportsLaterVersion reports whether the session's server_version is above CatalogVersion.
func (s *Set) ReportsLaterVersion() bool {
	_, ok := s.base.get("server_version")
	return ok
}

// errVersionFixed returns the error for an attempt to change VersionParameter within a session. Drivers read the
// version only when they connect.
func errVersionFixed() error {
	return sqlstate.Errorf(sqlstate.CantChangeRuntimeParam, "parameter \"%s\" cannot be set after connection start",
		VersionParameter).
		WithHint("Set it with ALTER ROLE, ALTER DATABASE or the connection option -c %s=N, and then reconnect.",
			VersionParameter)
}
