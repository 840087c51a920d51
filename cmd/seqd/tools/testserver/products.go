package testserver

import (
	"regexp"
	"strings"
)

// This file recognizes the addresses of other database systems, which seqd run leaves alone.

var (
	// otherService matches the names of variables for other products, and otherPort the ports of other databases.
	otherService = regexp.MustCompile(`MYSQL|MARIA|MSSQL|MONGO|INFLUX|DYNAMO|COUCH|REDIS`)
	otherPort    = regexp.MustCompile(`^(3306|1433|1521|27017)$`)
	// otherName matches the products whose connection strings resemble those of Npgsql.
	otherName = regexp.MustCompile(`(?i)mysql|mariadb|mssql|sqlserver`)
	// otherDriver matches the value of a variable such as DB_CONNECTION or DB_ENGINE.
	otherDriver = regexp.MustCompile(`(?i)mysql|maria|mssql|sqlsrv|sqlserver|sqlite|oracle|mongo`)
	// otherKeyword matches what only a connection string for SQL Server or MySQL contains.
	otherKeyword = regexp.MustCompile(
		`(?i)(^|;)\s*(initial catalog|trusted_connection|encrypt|multipleactiveresultsets|` +
			`provider|driver|uid|pwd|charset|character ?set|compress|allow\w+|trustservercertificate|treattinyasboolean|` +
			`convertzerodatetime)\s*=|ssl ?mode\s*=\s*(none|preferred|required)|` +
			`(user ?id|user(name)?)\s*=\s*(sa|root)\s*(;|$)|\b(1433|3306)\b|server\s*=\s*(tcp:|\(|[^;]*\\)`)
	// ownProduct matches the signs of PostgreSQL in a variable's name or value.
	ownProduct = regexp.MustCompile(`(?i)postgres|pgsql|(\b|_)pg|\b5432\b`)
)

// isOtherProduct reports whether a variable holds another product's "Server=…;Database=…", although its keywords do not
// prove that. The argument expanded is its value without references.
func isOtherProduct(v variable, expanded string) bool {
	all := parameters(semicolonPair.FindAllString(expanded, -1))
	switch {
	case all.count("server") == 0:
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
	return all.count("user") > 0 && (port == "" || strings.HasPrefix(port, "330"))
}

// hasOtherProduct reports whether the variables with a prefix hold the address of another product.
func (s sources) hasOtherProduct(prefix string) bool {
	for _, word := range []string{"CONNECTION", "ENGINE", "DRIVER", "DIALECT", "CLIENT", "TYPE", "ADAPTER"} {
		if otherDriver.MatchString(s.value(prefix + word)) {
			return true
		}
	}

	return otherPort.MatchString(s.value(prefix + "PORT"))
}
