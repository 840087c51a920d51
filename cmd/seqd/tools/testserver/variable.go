package testserver

import (
	"regexp"
	"slices"
	"strings"
)

// This file tells from a variable's name which part of an address it holds.

var (
	// connectionVariable matches the variables of libpq and its imitations that choose a server or can prevent the login.
	// PGCLUSTER belongs to Debian's wrapper for psql.
	connectionVariable = regexp.MustCompile(`^PG(HOST\w*|PORT|DATABASE|USER\w*|PASS\w*|SERVICE\w*|SYSCONFDIR|CLUSTER|SSL\w*|GSS\w*|KRB\w*|` +
		`REQUIRE\w*|CHANNELBINDING|TARGETSESSIONATTRS|LOADBALANCEHOSTS|M(IN|AX)PROTOCOLVERSION)$`)
	// partVariable matches the common names for the parts of an application's database address.
	partVariable = regexp.MustCompile(`^((?:TEST_)?(?:DB|DATABASE|PG|POSTGRES|POSTGRESQL|SQL)_?(?:TEST_)?)(HOST|HOSTNAME|SERVER|PORT|USER|USERNAME|NAME|DB|DATABASE|SSLMODE)$`)
	// serverVariable matches any variable that seems to hold the host or the port of a database.
	serverVariable = regexp.MustCompile(`(^|_)(DB|DATABASE|PG|POSTGRES|POSTGRESQL|SQL)_?(\w+_)?(HOST|HOSTNAME|SERVER|PORT|ADDR|ADDRESS)$`)
	// otherService matches the names of variables for other products, and otherPort the ports of other databases.
	otherService = regexp.MustCompile(`MYSQL|MARIA|MSSQL|MONGO|INFLUX|DYNAMO|COUCH|REDIS`)
	otherPort    = regexp.MustCompile(`^(3306|1433|1521|27017)$`)
)

// The last words of the variables for each part of an address.
var (
	hostWords     = []string{"HOST", "HOSTNAME", "SERVER"}
	userWords     = []string{"USER", "USERNAME"}
	databaseWords = []string{"NAME", "DB", "DATABASE"}
)

// commonPrefixes begin the variables that applications most often read.
var commonPrefixes = []string{"DB_", "DATABASE_", "POSTGRES_"}

type variable struct{ name, value string }

// part returns the prefix and the last word of a variable for one part of an address, or two empty strings.
func (v variable) part() (prefix, word string) {
	if m := partVariable.FindStringSubmatch(v.name); m != nil && v.databases() == nil {
		return m[1], m[2]
	}
	return "", ""
}

// isOwnPart reports whether the variable is a part of an address, and belongs to the application instead of libpq.
func (v variable) isOwnPart() bool {
	prefix, _ := v.part()
	return prefix != "" && !connectionVariable.MatchString(v.name)
}

// is returns a function that reports whether a variable is a part with one of the given last words.
func is(words ...string) func(variable) bool {
	return func(v variable) bool {
		_, word := v.part()
		return v.value != "" && slices.Contains(words, word)
	}
}

// namesDatabase reports whether the variable is the application's own, and contains the name of its database.
func (v variable) namesDatabase() bool {
	return v.isOwnPart() && is(databaseWords...)(v) && !strings.Contains(v.value, "$")
}

// databases returns the database of each URL or connection string in the variable. See address.redirect.
func (v variable) databases() []string {
	_, old := address{}.redirect(v.value)
	return old
}

// hasPrefix returns a function that reports whether a variable is a part with the given prefix.
func hasPrefix(prefix string) func(variable) bool {
	return func(v variable) bool {
		own, _ := v.part()
		return own == prefix
	}
}

func has(variables []variable, name string) bool {
	return slices.ContainsFunc(variables, func(v variable) bool { return v.name == name })
}

// isUnknownServer reports whether the variable seems to name a server, but is not one that can be redirected.
func (v variable) isUnknownServer() bool {
	isKnown := partVariable.MatchString(v.name) || connectionVariable.MatchString(v.name)
	return serverVariable.MatchString(v.name) && !isKnown && !otherService.MatchString(v.name)
}
