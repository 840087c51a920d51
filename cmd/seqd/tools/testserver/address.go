package testserver

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"seqd/protocol/conninfo"
)

// This file finds the PostgreSQL addresses in a variable's value, and replaces them.

const host = "127.0.0.1"

// address identifies the database of the temporary server. Only other OS users need the password, which is valid for
// every role. It consists of letters and digits, so no syntax needs to quote it.
type address struct{ port, user, password, database string }

// part returns the value for a variable whose name ends with the given word.
func (a address) part(word string) string {
	switch {
	case slices.Contains(anyHostWords, word):
		return host
	case slices.Contains(userWords, word):
		return a.user
	case slices.Contains(passwordWords, word):
		return a.password
	case word == "PORT":
		return a.port
	}

	return a.database
}

// urlScheme matches the start of a URL for PostgreSQL, in the spellings of common frameworks.
const urlScheme = `((?:\w+[:+])*(?:postgres|postgresql|postgis|pgsql|psql|pgx\d?|ecto)(?:\+\w+)?)://`

var (
	// wholeURL matches a value that is a URL for PostgreSQL, and embeddedURL one within an option or a JSON text. Their
	// submatches are the scheme, the rest up to the query, and the query.
	wholeURL    = regexp.MustCompile(`(?is)^\s*` + urlScheme + `([^?]*)\??(.*)`)
	embeddedURL = regexp.MustCompile(`(?i)\b` + urlScheme + `([^?\s"']*)\??([^\s"']*)`)
	// shortJDBC matches a JDBC URL without a host, which means the default port of this machine.
	shortJDBC = regexp.MustCompile(`^(jdbc:postgresql:)/?(\w|$)`)
	// urlPath matches a URL's second submatch. Its own submatch is the database.
	urlPath = regexp.MustCompile(`^(?:.*@)?[^/]*(?:/(.*))?$`)

	// keywordString matches the start of a connection string with keywords. The submatch is the prefix of PDO or DBI.
	keywordString = regexp.MustCompile(`(?i)^\s*(pgsql:|dbi:Pg(?:\(.*?\))?:)?[\w ]+=`)
	// semicolonKeyword distinguishes the syntax of Npgsql from that of libpq.
	semicolonKeyword = regexp.MustCompile(`;[\w ]+=`)
	quoted           = regexp.MustCompile(`'(?:\\.|[^'\\])*'`)
	// These patterns match one keyword with its value: in libpq's syntax, in Npgsql's, and in the mixture of
	// PDO and DBI.
	spacedPair    = regexp.MustCompile(`[^\s=]+\s*=\s*(?:'(?:\\.|[^'\\])*'|(?:\\.|\S)*)`)
	semicolonPair = regexp.MustCompile(`\w[\w ]*=\s*(?:"[^"]*"|'[^']*'|[^;])*`)
	mixedPair     = regexp.MustCompile(`[\w.]+\s*=\s*(?:'(?:\\.|[^'\\])*'|[^\s;]*)`)

	// addressKey matches the normalized keywords that choose a server or belong to the login.
	addressKey = regexp.MustCompile(
		`^(pg)?(host(addr|name)?|server|datasource|port|db(name)?|database|user(name|id)?|uid|` +
			`password|passfile|pwd|psw|service(file)?|socket(dir|factory\w*)?|unix\w+|cloudsqlinstance)$`)
	// demandKey matches the keywords that demand something of the server, and noDemand their values that do not.
	// The values allow and prefer are demands, because node-postgres takes them for require.
	demandKey = regexp.MustCompile(
		`^(ssl|gss|krb|require|channelbinding|targetse|(root|client)certificate|integratedsecurity)`)
	noDemand = regexp.MustCompile(`(?i)^(disable|false|off|0|any|read-?write|primary|prefer-?(standby|secondary))$`)
)

// parameter is a keyword with its value, as it was written.
type parameter string

// key returns the keyword in lower case, without the separators in which drivers differ.
func (p parameter) key() string {
	key, _, _ := strings.Cut(string(p), "=")
	if decoded, err := url.PathUnescape(key); err == nil {
		key = decoded
	}
	return strings.NewReplacer("_", "", " ", "").Replace(strings.ToLower(key))
}

func (p parameter) value() string {
	_, value, _ := strings.Cut(string(p), "=")
	return strings.Trim(value, ` '"`)
}

// parameters is the content of a connection string, or the query of a URL.
type parameters []string

// last returns the value of the last parameter that has one of the keys, or "".
func (all parameters) last(keys ...string) string {
	for _, p := range slices.Backward(all) {
		if slices.Contains(keys, parameter(p).key()) {
			return parameter(p).value()
		}
	}
	return ""
}

// database returns the database that the parameters name, or "".
func (all parameters) database() string { return all.last("dbname", "database", "db") }

// count returns the number of parameters that have one of the keys.
func (all parameters) count(keys ...string) (n int) {
	for _, p := range all {
		if slices.Contains(keys, parameter(p).key()) {
			n++
		}
	}
	return n
}

// kept returns the parameters that neither choose another server nor prevent the login.
func (all parameters) kept() []string {
	return slices.DeleteFunc(slices.Clone(all), func(text string) bool {
		p := parameter(text)
		if p.key() == "sslmode" {
			return !strings.EqualFold(p.value(), "disable")
		}

		isEmpty := strings.Index(text, "=") == len(text)-1
		isDemand := demandKey.MatchString(p.key()) && !noDemand.MatchString(p.value())
		return isEmpty || addressKey.MatchString(p.key()) || isDemand || strings.Contains(text, "://")
	})
}

// redirect returns a value in which each PostgreSQL address is replaced by a. It also returns the database of each
// old address, which is "" if that names none.
func (a address) redirect(value string) (redirected string, old []string) {
	value = shortJDBC.ReplaceAllString(value, "$1///$2")
	for _, pattern := range []*regexp.Regexp{wholeURL, embeddedURL} {
		redirected = pattern.ReplaceAllStringFunc(value, func(text string) string {
			m := pattern.FindStringSubmatch(text)
			query := parameters(strings.Split(m[3], "&"))
			old = append(old, urlDatabase(m[2], query))
			return a.url(m[1], query.kept())
		})

		if old != nil {
			return redirected, old
		}
	}

	if redirected, all := a.redirectKeywords(value); all != nil {
		return redirected, []string{all.database()}
	}

	return value, nil
}

// urlDatabase returns the database that a URL names, or "".
func urlDatabase(place string, query parameters) string {
	name := query.database()
	if m := urlPath.FindStringSubmatch(strings.TrimSpace(place)); m != nil {
		name = cmp.Or(name, m[1])
	}

	if decoded, err := url.PathUnescape(name); err == nil {
		return decoded
	}

	return name
}

// url returns the database's URL with further parameters.
func (a address) url(scheme string, query []string) string {
	user := conninfo.Escape(a.user) + ":" + a.password + "@"
	if strings.HasPrefix(scheme, "jdbc:") { // JDBC does not accept a user before the host.
		user = ""
		query = append(query, "user="+conninfo.Escape(a.user), "password="+a.password)
	}
	return strings.TrimSuffix(scheme+"://"+user+host+":"+a.port+"/"+conninfo.Escape(a.database)+
		"?"+strings.Join(query, "&"), "?")
}

// redirectKeywords redirects a connection string with keywords, and keeps its syntax. It returns the old parameters, or
// nil if the value is no such string.
func (a address) redirectKeywords(value string) (string, parameters) {
	m := keywordString.FindStringSubmatch(value)
	if m == nil {
		return "", nil
	}

	prefix := m[1]
	rest := strings.TrimPrefix(strings.TrimSpace(value), prefix)
	if prefix == "" && semicolonKeyword.MatchString(quoted.ReplaceAllString(rest, "")) {
		if all := parameters(semicolonPair.FindAllString(rest, -1)); all.nameDatabase(value) {
			place := []string{
				"Host=" + host, "Port=" + a.port, "Database=" + a.database,
				"Username=" + a.user, "Password=" + a.password,
			}
			return strings.Join(append(place, all.kept()...), ";"), all
		}
	}

	all := parameters(spacedPair.FindAllString(rest, -1))
	if prefix != "" {
		all = mixedPair.FindAllString(rest, -1)
	} else if !all.nameDatabase(value) {
		return "", nil
	}

	place := []string{
		"host=" + host,
		"port=" + a.port,
		"dbname=" + conninfo.Quote(a.database),
		"user=" + conninfo.Quote(a.user),
		"password=" + a.password,
	}
	return prefix + strings.Join(append(place, all.kept()...), " "), all
}

// nameDatabase reports whether the parameters of a value are a connection string for PostgreSQL. A single keyword is
// not enough, because it often means something else, and because PGHOST or PGPORT then still applies. A service is
// the exception.
func (all parameters) nameDatabase(value string) bool {
	switch {
	case all.count("server") > 0 && !strings.Contains(value, "5432"): // Other products use this keyword too.
		return all.count("database") > 0 && !otherKeyword.MatchString(value)
	case all.count("service") == 1 && strings.Count(value, "=") == 1:
		return true
	}

	return all.count("host", "hostaddr", "server", "port", "dbname", "database", "service",
		"user", "username", "userid", "sslmode") > 1
}
