package testserver

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const host = "127.0.0.1"

// address identifies the database of the temporary server.
type address struct{ port, user, database string }

var (
	// connectionVariable matches the variables of libpq and its imitations that choose a server or can prevent the login.
	// PGCLUSTER belongs to Debian's wrapper for psql.
	connectionVariable = regexp.MustCompile(`^PG(HOST\w*|PORT|DATABASE|USER\w*|PASS\w*|SERVICE\w*|SYSCONFDIR|CLUSTER|SSL\w*|GSS\w*|KRB\w*|` +
		`REQUIRE\w*|CHANNELBINDING|TARGETSESSIONATTRS|LOADBALANCEHOSTS|M(IN|AX)PROTOCOLVERSION)$`)
	// partVariable matches the common names for the parts of an application's database address.
	partVariable = regexp.MustCompile(`^((?:TEST_)?(?:DB|DATABASE|PG|POSTGRES|POSTGRESQL|SQL)_?(?:TEST_)?)(HOST|HOSTNAME|SERVER|PORT|USER|USERNAME|NAME|DB|DATABASE|SSLMODE)$`)
	// wholeURL matches a value that is a URL for PostgreSQL, and embeddedURL one within an option or a JSON text. Their
	// submatches are the scheme and the query.
	wholeURL    = regexp.MustCompile(`(?is)^\s*` + urlScheme + `[^?]*\??(.*)`)
	embeddedURL = regexp.MustCompile(`(?i)\b` + urlScheme + `[^?\s"']*\??([^\s"']*)`)
	// addressParameter matches the parameters of a URL that choose a server or can prevent the login.
	addressParameter = regexp.MustCompile(`(?i)^($|host|port|dbname|database|user|pass|service|ssl|gss|krb|require|channel|target|load_?balance|socket|unix)|://`)
	// firstKeyword matches the start of a connection string of libpq, PDO or Npgsql, and keyword each part of its address.
	firstKeyword = regexp.MustCompile(`^\s*(pgsql:)?[\w ]+=`)
	keyword      = regexp.MustCompile(`(?i)(?:^|pgsql:|[\s;])(host|hostaddr|server|port|dbname|database|service|user|username|sslmode)\s*=`)
	// semicolonKeyword distinguishes the syntax of Npgsql from that of libpq.
	semicolonKeyword = regexp.MustCompile(`;[\w ]+=`)
)

// urlScheme matches the start of a URL for PostgreSQL, in the spellings of common frameworks.
const urlScheme = `((?:\w+[:+])*(?:postgres|postgresql|postgis|pgsql|psql|pgx\d?|ecto)(?:\+\w+)?)://`

// environment returns the command's environment, in which no variable names another PostgreSQL server.
//
// An application's own variables are overridden and not removed, because it would replace a missing one by a default or
// by the value in a .env file.
func (a address) environment(inherited []string) (list []string) {
	set := map[string]string{
		"DATABASE_URL": a.url("postgresql", ""), "PGHOST": host, "PGPORT": a.port, "PGUSER": a.user, "PGDATABASE": a.database,
		"PGSSLMODE": "disable", // Some drivers require TLS by default, and others reject this parameter in a URL.
	}
	for _, entry := range inherited {
		name, value, _ := strings.Cut(entry, "=")
		part := partVariable.FindStringSubmatch(name)
		switch {
		case connectionVariable.MatchString(name):
		case wholeURL.MatchString(value):
			set[name] = a.redirect(wholeURL, value)
		case embeddedURL.MatchString(value):
			set[name] = a.redirect(embeddedURL, value)
		case isKeywordString(value):
			set[name] = a.keywords(value)
		case part != nil:
			set[name] = a.part(part[2])
			if set[name] == host { // With the default port, the application would reach a local PostgreSQL.
				set[part[1]+"PORT"] = a.port
			}
		default:
			list = append(list, entry)
		}
	}
	list = slices.DeleteFunc(list, func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return set[name] != ""
	})
	for _, name := range slices.Sorted(maps.Keys(set)) {
		list = append(list, name+"="+set[name])
	}
	return list
}

// redirect replaces each URL that a pattern finds in a text.
func (a address) redirect(pattern *regexp.Regexp, text string) string {
	return pattern.ReplaceAllStringFunc(text, func(old string) string {
		found := pattern.FindStringSubmatch(old)
		return a.url(found[1], found[2])
	})
}

// url returns the database's URL with those parameters of a query that do not belong to an address, such as a schema.
func (a address) url(scheme, query string) string {
	// url.URL would leave some characters unescaped that libpq takes for delimiters.
	escape := func(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
	user, parameters := escape(a.user)+"@", slices.DeleteFunc(strings.Split(query, "&"), addressParameter.MatchString)
	if strings.HasPrefix(scheme, "jdbc:") { // JDBC does not accept a user before the host.
		user, parameters = "", append(parameters, "user="+escape(a.user))
	}
	return strings.TrimSuffix(scheme+"://"+user+host+":"+a.port+"/"+escape(a.database)+"?"+strings.Join(parameters, "&"), "?")
}

// isKeywordString reports whether a value is a connection string with keywords. A single keyword is not enough, because it
// often means something else, and because PGHOST or PGPORT then still applies. A service is the exception.
func isKeywordString(value string) bool {
	found := keyword.FindAllStringSubmatch(value, -1)
	switch {
	case !firstKeyword.MatchString(value) || found == nil:
		return false
	case slices.ContainsFunc(found, func(k []string) bool { return strings.EqualFold(k[1], "server") }):
		return strings.Contains(value, "5432") // Other database systems use this keyword too.
	}
	return len(found) > 1 || found[0][1] == "service" && strings.Count(value, "=") == 1
}

// keywords returns a connection string in the syntax of an old one.
func (a address) keywords(old string) string {
	quote := func(s string) string { return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s) + "'" }
	prefix := firstKeyword.FindStringSubmatch(old)[1]
	if prefix == "" && semicolonKeyword.MatchString(old) {
		return "Host=" + host + ";Port=" + a.port + ";Database=" + a.database + ";Username=" + a.user
	}
	return prefix + "host=" + host + " port=" + a.port + " dbname=" + quote(a.database) + " user=" + quote(a.user)
}

// part returns the value for a variable whose name ends with the given word.
func (a address) part(word string) string {
	switch word {
	case "HOST", "HOSTNAME", "SERVER":
		return host
	case "PORT":
		return a.port
	case "USER", "USERNAME":
		return a.user
	case "SSLMODE":
		return "disable"
	}
	return a.database
}
