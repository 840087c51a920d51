package testserver

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file implements the numbered rules under "Redirected addresses" in docs/reference.md.
//
// An application puts its address together from its variables, its .env files, libpq's variables and its own defaults.
// If only some of those parts were redirected, the tests could reach another database of the real server.

// target describes the temporary server.
type target struct {
	address
	hasOwnDatabase bool   // The scripts of --init have created a database.
	serviceFile    string // See needsServiceFile.
}

// overrides holds the variables that seqd run sets. An application's own variables are overridden and not removed,
// because it would replace a missing one by a default or by the value in a .env file.
type overrides map[string]string

// overrides applies the rules to each reading. If they disagree about a value, the most specific one decides.
func (all readings) overrides(to target) overrides {
	set := overrides{}
	for _, s := range all {
		maps.Copy(set, s.overrides(to))
	}

	// A password is often in another file than the rest of its address.
	whole := sources{inherited: all[0].inherited}
	for _, s := range all {
		whole.dotenv = append(whole.dotenv, s.dotenv...)
	}

	for _, s := range all {
		for _, prefix := range s.prefixes() {
			whole.setPassword(set, prefix, to.password)
		}
	}

	for _, s := range slices.Backward(all) {
		s.expandParts(set)
	}

	return set
}

// overrides applies the rules. Each step leaves alone what an earlier one has set.
func (s sources) overrides(to target) overrides {
	set := overrides{}
	templates := s.redirectAddresses(set, to)
	s.setStandard(set, to)
	s.redirectParts(set, to)

	// Rule 3. A reference can expand to a host or an sslmode, so the result is redirected again.
	for _, v := range templates {
		at := to.address
		if s.followsServer(v) {
			at.database = v.databases[0]
			if m := loginUser.FindStringSubmatch(s.expand(v.value, set)); m != nil {
				at.user = m[1] + m[2]
			}
		}

		set[v.name], _ = at.redirect(s.expand(set[v.name], set))
	}

	return set
}

// add sets a variable, unless it is set already.
func (set overrides) add(name, value string) {
	if set[name] == "" {
		set[name] = value
	}
}

// redirectAddresses redirects the URLs and connection strings (rule 1). It returns the variables whose references must
// be expanded. An inherited URL has some after a .env file was exported without a shell.
func (s sources) redirectAddresses(set overrides, to target) (templates []variable) {
	for _, v := range s.effective() {
		// A file has the dialect of one framework, such as Prisma's ?schema=public, which psql would reject.
		isStandard := v.name == "DATABASE_URL" && v.file != "" && !v.isIncomplete()
		if !v.isAddress() || v.isLibpq() || isStandard {
			continue
		}

		set[v.name], _ = to.redirect(simplifyReferences(v.value))
		if v.file != "" || (wholeURL.MatchString(set[v.name]) && strings.Contains(set[v.name], "${")) {
			templates = append(templates, v)
		}
	}

	return templates
}

var (
	// loginUser matches the user in a URL, or else in a connection string.
	loginUser = regexp.MustCompile(`(?i)://([\w.-]+)(?::[^@/]*)?@|\buser(?:name| id)?=([\w.-]+)`)
	// serverQuery matches a parameter of a URL that overrides its host or its port.
	serverQuery = regexp.MustCompile(`(?i)[?&](host(addr)?|port|service)=[^$]`)
)

// followsServer reports whether an address in a file already names a database of the temporary server, because it takes
// its port from a redirected variable of the environment. It then keeps its database and its user.
func (s sources) followsServer(v variable) bool {
	if v.file == "" || len(v.databases) != 1 || v.isIncomplete() || serverQuery.MatchString(v.value) {
		return false
	}

	return slices.ContainsFunc(reference.FindAllStringSubmatch(v.value, -1), func(m []string) bool {
		port := variable{name: m[1] + m[3], value: m[0]}
		return is("PORT")(port) && (s.inherits(port.name) || (port.name == "PGPORT" && !has(s.dotenv, port.name)))
	})
}

// setStandard sets DATABASE_URL and libpq's variables (rule 1).
func (s sources) setStandard(set overrides, to target) {
	set.add("DATABASE_URL", to.url("postgresql", nil))
	set.add("PGHOST", host)
	set.add("PGPORT", to.port)
	set.add("PGUSER", to.user)
	set.add("PGPASSWORD", to.password)
	set.add("PGDATABASE", to.database)
	set.add("PGSSLMODE", "disable") // Some drivers require TLS by default, and others reject this parameter in a URL.

	if has(s.dotenv, "PGHOSTADDR") {
		set.add("PGHOSTADDR", host)
	}
	if s.needsServiceFile() {
		set.add("PGSERVICE", serviceName)
		set.add("PGSERVICEFILE", to.serviceFile)
	}
}

// serviceName names the empty service that replaces the one in a .env file.
const serviceName = "seqd"

// needsServiceFile reports whether the environment must name a file that defines serviceName. A service overrides
// libpq's other variables, and only another service keeps the application from loading the one in its .env file.
func (s sources) needsServiceFile() bool { return has(s.dotenv, "PGSERVICE") }

// redirectParts sets all parts of each address that is spread over several variables (rule 2).
func (s sources) redirectParts(set overrides, to target) {
	for _, prefix := range s.prefixes() {
		for _, word := range serverWords {
			if hostWithPort.MatchString(s.value(prefix + word)) {
				set.add(prefix+word, host+":"+to.port)
			}
			set.add(prefix+word, to.part(word))
		}

		for _, word := range slices.Concat(userWords, databaseWords) {
			if s.inherits(prefix+word) || !to.hasOwnDatabase {
				set.add(prefix+word, to.part(word))
			}
		}

		if has(s.all(), prefix+"SSLMODE") {
			set.add(prefix+"SSLMODE", "disable")
		}
	}
}

// setPassword sets the password of an address in parts (rule 3).
func (s sources) setPassword(set overrides, prefix, password string) {
	if s.configuresContainer(prefix) { // A new volume would keep a password that nobody knows after the run.
		return
	}

	isGuess := !slices.ContainsFunc(s.all(), hasPrefix(prefix)) // Its password can belong to another product.
	for _, word := range passwordWords {
		exists := has(s.all(), prefix+word)
		isMissing := word == "PASSWORD" && !exists && !has(s.all(), prefix+"PASSWORD_FILE")
		if isMissing || (exists && !isGuess) {
			set.add(prefix+word, password)
		}
	}
}

// configuresContainer reports whether the variables with a prefix seem to be those of the postgres image.
func (s sources) configuresContainer(prefix string) bool {
	return prefix == "POSTGRES_" && !s.defines(variable{name: "POSTGRES_PORT"}, hostWords...)
}

// expandParts sets the parts with unusual names that refer to a redirected address, as APP_DB_PORT=${DB_PORT} does
// (rule 3). Some libraries would take the value of such a reference from the file.
func (s sources) expandParts(set overrides) {
	for _, v := range s.effective() {
		if v.sibling("PORT") == "" || !s.borrowsPort(v.value, set) {
			continue
		}

		for _, word := range addressWords {
			name := v.sibling(word)
			if value := s.expand(s.value(name), set); value != "" && value != s.expand(s.value(name), nil) {
				set.add(name, value)
			}
		}
		set.add(v.name, s.expand(v.value, set))
	}
}

// prefixes returns the prefixes of the variables to which rule 2 applies. The application may mix prefixes, so all are
// redirected, except those of another product. If a part is inherited, a file alone does not prove that.
func (s sources) prefixes() (prefixes []string) {
	isOther := func(prefix string) bool {
		isInherited := slices.ContainsFunc(s.inherited, hasPrefix(prefix))
		withoutFiles := sources{inherited: s.inherited, command: s.command}
		return s.hasOtherProduct(prefix) && (!isInherited || withoutFiles.hasOtherProduct(prefix))
	}

	parts := slices.DeleteFunc(s.all(), func(v variable) bool {
		prefix, _ := v.part()
		return !v.isOwnPart() || isOther(prefix)
	})
	for _, v := range parts {
		prefix, _ := v.part()
		prefixes = append(prefixes, prefix, strings.ReplaceAll(prefix, "TEST_", ""))
	}

	if slices.ContainsFunc(parts, variable.namesDatabase) && !slices.ContainsFunc(parts, is(serverWords...)) {
		// The application has defaults, for variables whose names are unknown.
		prefixes = append(prefixes, commonPrefixes...)
	}

	slices.Sort(prefixes)
	return slices.DeleteFunc(slices.Compact(prefixes), isOther)
}

// hasPartialAddress reports whether the default database must be renamed (rule 4). An application that puts its address
// together may take the name from a variable, but the server from its code, from a variable that seqd does not know, or
// from a .env file that it lets override the environment.
func (s sources) hasPartialAddress() bool {
	inFile := func(v variable) bool { return v.isPartial() || v.isIncomplete() }
	inherited := func(v variable) bool { // libpq's other variables are simply replaced.
		return v.isPartial() && (!v.isLibpq() || v.name == "PGDATABASE" || v.name == "PGSERVICE")
	}

	return slices.ContainsFunc(s.dotenv, inFile) || slices.ContainsFunc(s.inherited, inherited)
}

// environment returns the command's environment. It lacks libpq's inherited variables, which could choose another
// server or prevent the login.
func (set overrides) environment(inherited []string) (list []string) {
	for _, entry := range inherited {
		if name, _, _ := strings.Cut(entry, "="); set[name] == "" && !connectionVariable.MatchString(name) {
			list = append(list, entry)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(set)) {
		list = append(list, name+"="+set[name])
	}

	return list
}
