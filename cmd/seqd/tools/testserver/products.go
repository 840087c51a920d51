package testserver

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes the addresses of other database systems, which seqd run leaves alone.

var (
	// otherService matches the names of variables for other products, and otherPort the ports of other databases.
	otherService = regexp.MustCompile(`MYSQL|MARIA|MSSQL|MONGO|INFLUX|DYNAMO|COUCH|REDIS|SQLITE|ORACLE|CLICKHOUSE|` +
		`NEO4J|QDRANT|MILVUS|WEAVIATE|CHROMA_?DB|CASSANDRA|SCYLLA|(ELASTIC|OPEN)SEARCH|ARANGO|SURREAL|RETHINK|SNOWFLAKE`)
	otherPort = regexp.MustCompile(
		`(^|:)(330[67]|1433|1521|27017|6379|633[34]|7474|7687|9042|8086|5984|8123|9200|19530|8529|28015)$`)
	// otherName matches the products whose connection strings resemble those of Npgsql.
	otherName = regexp.MustCompile(`(?i)mysql|mariadb|mssql|sqlserver|redis(\b|_)`)
	// otherDriver matches the value of a variable such as DB_CONNECTION or DB_ENGINE.
	otherDriver = regexp.MustCompile(`(?i)mysql|maria|mssql|sqlsrv|sqlserver|sqlite|oracle|mongo|redis`)
	// otherHost matches a host or a URL that starts with the name of another product, and sqliteFile a database's name.
	otherHost  = regexp.MustCompile(`(?i)^(jdbc:)?(mysql|mariadb|mssql|sqlserver|sqlite|mongo(db)?|rediss?)\d*([:.+]|$)`)
	sqliteFile = regexp.MustCompile(`^:memory:$|\.(sqlite3?|db)$`)
	// otherKeyword matches what only a connection string for SQL Server or MySQL contains.
	otherKeyword = regexp.MustCompile(
		`(?i)(^|;)\s*(initial catalog|trusted_connection|encrypt|multipleactiveresultsets|` +
			`provider|driver|uid|pwd|charset|character ?set|compress|allow\w+|trustservercertificate|treattinyasboolean|` +
			`convertzerodatetime)\s*=|ssl ?mode\s*=\s*(none|preferred|required)|` +
			`(user ?id|user(name)?)\s*=\s*(sa|root)\s*(;|$)|\b(1433|3306)\b|server\s*=\s*(tcp:|\(|[^;]*\\)`)
	// ownProduct matches the signs of PostgreSQL in a variable's name or value.
	ownProduct = regexp.MustCompile(`(?i)postgres|pgsql|(\b|_)pg|\b5432\b`)
)

// isOtherProduct reports whether a variable holds another product's connection string, such as "Server=…;Database=…",
// although its keywords do not prove that. The argument expanded is its value without references.
func isOtherProduct(v variable, expanded string) bool {
	all := parameters(semicolonPair.FindAllString(expanded, -1))
	if !strings.Contains(expanded, ";") {
		all = spacedPair.FindAllString(expanded, -1)
	}

	switch {
	case embeddedURL.MatchString(expanded) || all.count("dbname") > 0:
		return false
	case otherPort.MatchString(all.last("port")):
		return true
	case ownProduct.MatchString(v.name + " " + v.value + " " + expanded):
		return false
	}

	names := append(reference.FindAllString(v.value, -1), v.name, all.last("server"))
	if otherName.MatchString(strings.Join(names, " ")) {
		return true
	}

	// Npgsql has Username and User ID, but no keyword User.
	port := all.last("port")
	return all.count("server") > 0 && all.count("user") > 0 && (port == "" || strings.HasPrefix(port, "330"))
}

// hasOtherProduct reports whether the variables with a prefix hold the address of another product. The driver decides,
// or else the port, or else the host and the database. Port 5432 outweighs a driver that is only in a file.
func (s sources) hasOtherProduct(prefix string) bool {
	prefixes := []string{prefix}
	if !s.defines(variable{name: prefix + "PORT"}, append([]string{"PORT"}, anyHostWords...)...) {
		prefixes = append(prefixes, strings.ReplaceAll(prefix, "TEST_", "")) // It shares that address's server.
	}

	names := func(words ...string) (names []string) {
		for _, prefix := range prefixes {
			for _, word := range words {
				names = append(names, prefix+word)
			}
		}
		return names
	}
	first := func(words ...string) (value string) {
		for _, name := range names(words...) {
			value = cmp.Or(value, s.expand(s.value(name), nil))
		}
		return value
	}

	server := first(anyHostWords...)
	if first("PORT") == "" { // Otherwise a URL is an alternative to the parts.
		server = cmp.Or(server, first("URL", "URI"))
	}

	port := cmp.Or(first("PORT"), server)
	isFile := sqliteFile.MatchString(first(databaseWords...))

	var ofCommand, inherited, inFiles []string
	for _, name := range names("CONNECTION", "ENGINE", "DRIVER", "DIALECT", "CLIENT", "TYPE", "ADAPTER") {
		if slices.ContainsFunc(s.command.mentions(name), ownProduct.MatchString) {
			return false // One program of the command is enough.
		}

		ofCommand = append(ofCommand, s.command.assigned[name])
		if driver := s.expand(s.value(name), nil); s.inherits(name) {
			inherited = append(inherited, driver)
		} else if isFile || !strings.HasSuffix(":"+port, ":5432") {
			inFiles = append(inFiles, driver)
		}
	}

	for _, driver := range slices.Concat(ofCommand, inherited, inFiles) {
		if ownProduct.MatchString(driver) || otherDriver.MatchString(driver) {
			return !ownProduct.MatchString(driver)
		}
	}

	if otherPort.MatchString(port) {
		return true
	}

	return !ownProduct.MatchString(prefix+" "+port) && (otherHost.MatchString(server) || isFile)
}
