package testserver

import (
	"maps"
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

// overrides applies the rules. Each step leaves alone what an earlier one has set.
func (s sources) overrides(to target) overrides {
	set := overrides{}
	templates := s.redirectInherited(set, to)
	templates = append(templates, s.redirectIncomplete(set, to)...)
	s.setStandard(set, to)
	s.redirectParts(set, to)

	// Rule 4. A reference can expand to a host or an sslmode, so the result is redirected again.
	for _, name := range templates {
		set[name], _ = to.redirect(s.expand(set[name], set))
	}

	return set
}

// add sets a variable, unless it is set already.
func (set overrides) add(name, value string) {
	if set[name] == "" {
		set[name] = value
	}
}

// redirectInherited redirects the URLs and connection strings in the environment (rule 1). It returns the variables
// whose URLs have references, as they do after a .env file was exported without a shell.
func (s sources) redirectInherited(set overrides, to target) (names []string) {
	for _, v := range s.inherited {
		if !v.isAddress() || v.isLibpq() {
			continue
		}

		set[v.name], _ = to.redirect(simplifyReferences(v.value))
		if wholeURL.MatchString(set[v.name]) && strings.Contains(set[v.name], "${") {
			names = append(names, v.name)
		}
	}

	return names
}

// setStandard sets DATABASE_URL and libpq's variables (rule 1).
func (s sources) setStandard(set overrides, to target) {
	set.add("DATABASE_URL", to.url("postgresql", nil))
	set.add("PGHOST", host)
	set.add("PGPORT", to.port)
	set.add("PGUSER", to.user)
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

// redirectIncomplete overrides the incomplete addresses in the files (rule 2), and returns their variables. A complete
// address stays, because the tests reach the same database through it as without seqd run. See remaining.go.
func (s sources) redirectIncomplete(set overrides, to target) (names []string) {
	for _, v := range s.dotenv {
		if v.isIncomplete() && !s.inherits(v.name) {
			set[v.name], _ = to.redirect(simplifyReferences(v.value))
			names = append(names, v.name)
		}
	}

	return names
}

// redirectParts sets all parts of each address that is spread over several variables (rule 3).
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

// prefixes returns the prefixes of the variables to which rule 3 applies. The application may mix prefixes, so they are
// either all redirected, or none of them.
func (s sources) prefixes() (prefixes []string) {
	if !slices.ContainsFunc(s.inherited, variable.isOwnPart) && slices.ContainsFunc(s.dotenv, variable.namesDatabase) {
		return nil // The address in the files is complete (rule 2).
	}

	parts := slices.DeleteFunc(s.all(), func(v variable) bool { return !v.isOwnPart() })
	for _, v := range parts {
		prefix, _ := v.part()
		prefixes = append(prefixes, prefix, strings.ReplaceAll(prefix, "TEST_", ""))
	}

	if slices.ContainsFunc(parts, variable.namesDatabase) && !slices.ContainsFunc(parts, is(serverWords...)) {
		// The application has defaults, for variables whose names are unknown.
		prefixes = append(prefixes, commonPrefixes...)
	}

	return slices.DeleteFunc(prefixes, func(prefix string) bool {
		inherited := slices.ContainsFunc(s.inherited, hasPrefix(prefix))
		isOther := func(v variable) bool { return v.name == prefix+"PORT" && otherPort.MatchString(v.value) }
		return !inherited && slices.ContainsFunc(s.dotenv, isOther)
	})
}

// hasPartialAddress reports whether the default database must be renamed (rule 5). An application that puts its address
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
func (s sources) environment(set overrides) (list []string) {
	for _, v := range s.inherited {
		if set[v.name] == "" && !v.isLibpq() {
			list = append(list, v.name+"="+v.value)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(set)) {
		list = append(list, name+"="+set[name])
	}

	return list
}
