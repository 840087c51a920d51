package testserver

import (
	"regexp"
	"slices"
	"strings"
)

// This file determines which part of an address a variable holds.

var (
	// connectionVariable matches the variables of libpq and its imitations that choose a server or can prevent the
	// login. PGCLUSTER belongs to Debian's wrapper for psql.
	connectionVariable = regexp.MustCompile(
		`^PG(HOST\w*|PORT|DATABASE|USER\w*|PASS\w*|SERVICE\w*|SYSCONFDIR|CLUSTER|SSL\w*|GSS\w*|KRB\w*|` +
			`REQUIRE\w*|CHANNELBINDING|TARGETSESSIONATTRS|LOADBALANCEHOSTS|M(IN|AX)PROTOCOLVERSION)$`)
	// partVariable matches the common names for the parts of an application's database address.
	partVariable = regexp.MustCompile(`^((?:TEST_)?(?:DB|DATABASE|PG|POSTGRES|POSTGRESQL|SQL)_?(?:TEST_)?)(HOST|HOSTNAME|SERVER|PORT|USER|USERNAME|NAME|DB|DATABASE|SSLMODE)$`)
	// serverVariable matches any variable that seems to hold the host or the port of a database.
	serverVariable = regexp.MustCompile(
		`(^|_)(DB|DATABASE|PG|POSTGRES|POSTGRESQL|SQL)_?(\w+_)?(HOST|HOSTNAME|SERVER|PORT|ADDR|ADDRESS)$`)
	// hostName and portName match the name of any variable for a host or a port. Their submatches are the text before
	// that word, the word, and the text after it.
	hostName = regexp.MustCompile(`(?i)^(.*)(HOSTNAME|HOST|SERVER|ADDRESS|ADDR)(.*)$`)
	portName = regexp.MustCompile(`(?i)^(.*)(PORT)()$|^(.*[_.-]|DB)(PORT)([_.-].*)$`)
	// hostWithPort matches the value of a host variable from which the application also takes the port.
	hostWithPort = regexp.MustCompile(`^([\w.-]+|\[.*\]):\d+$`)
)

// The last words of the variables for each part of an address.
var (
	hostWords     = []string{"HOST", "HOSTNAME", "SERVER"}
	serverWords   = append([]string{"PORT"}, hostWords...)
	userWords     = []string{"USER", "USERNAME"}
	databaseWords = []string{"NAME", "DB", "DATABASE"}
	passwordWords = []string{"PASSWORD", "PASS", "PASSWD", "PWD"}
	anyHostWords  = slices.Concat(hostWords, []string{"ADDR", "ADDRESS"})
	addressWords  = slices.Concat(anyHostWords, []string{"PORT", "DB_NAME"}, databaseWords, userWords, passwordWords)
)

// commonPrefixes begin the variables that applications most often read.
var commonPrefixes = []string{"DB_", "DATABASE_", "POSTGRES_"}

type variable struct {
	name, value string
	file        string   // Path of the .env file; "" for an inherited variable.
	databases   []string // See sources.withDatabases and address.redirect.
}

// isAddress reports whether the variable contains a URL or a connection string for PostgreSQL.
func (v variable) isAddress() bool { return v.databases != nil }

// isIncomplete reports whether the variable contains an address whose database comes from another variable.
func (v variable) isIncomplete() bool {
	return slices.ContainsFunc(v.databases, func(name string) bool { return name == "" || strings.Contains(name, "$") })
}

// isOddName reports whether a shell may remove a variable with this name from the environment.
func isOddName(name string) bool { return strings.ContainsAny(name, ".-") }

// split returns the name of any variable for a host or a port in three pieces, the second of which is that word.
func (v variable) split() (prefix, word, suffix string) {
	if v.isAddress() {
		return "", "", ""
	}

	port, host := portName.FindStringSubmatch(v.name), hostName.FindStringSubmatch(v.name)
	switch {
	case port != nil && (host == nil || port[2] != ""): // POSTGRES_HOST_PORT is a port.
		return port[1] + port[4], port[2] + port[5], port[6]
	case host != nil:
		return host[1], host[2], host[3]
	}

	return "", "", ""
}

// sibling returns the name of another part of the address whose host or port the variable holds, or else "".
func (v variable) sibling(word string) string {
	prefix, own, suffix := v.split()
	switch own {
	case "":
		return ""
	case strings.ToLower(own):
		word = strings.ToLower(word)
	}

	return prefix + word + suffix
}

// portName returns the name of the variable for the port that belongs to a host, or "" if this one holds no host.
func (v variable) portName() string {
	if _, word, _ := v.split(); strings.EqualFold(word, "PORT") {
		return ""
	}
	return v.sibling("PORT")
}

// isLibpq reports whether the variable is one of libpq's connection variables.
func (v variable) isLibpq() bool { return connectionVariable.MatchString(v.name) }

// part returns the prefix and the last word of a variable for one part of an address, or two empty strings.
func (v variable) part() (prefix, word string) {
	if m := partVariable.FindStringSubmatch(v.name); m != nil && !v.isAddress() {
		return m[1], m[2]
	}
	return "", ""
}

// isOwnPart reports whether the variable is a part of an address, and belongs to the application instead of libpq.
func (v variable) isOwnPart() bool {
	prefix, _ := v.part()
	return prefix != "" && !v.isLibpq()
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

// serverPart is like part, for any variable that seems to hold the host or the port of a database.
func (v variable) serverPart() (prefix, word string) {
	m := serverVariable.FindStringSubmatch(v.name)
	if m == nil || otherService.MatchString(v.name) {
		return "", ""
	}

	word = m[len(m)-1]
	return strings.TrimSuffix(v.name, word), word
}

// isPartial reports whether the variable seems to hold a part of an address, even if seqd cannot redirect that part.
func (v variable) isPartial() bool {
	prefix, _ := v.part()
	serverPrefix, _ := v.serverPart()
	return prefix != "" || serverPrefix != "" || v.name == "PGSERVICE"
}
