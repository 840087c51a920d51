package testserver

import (
	"maps"
	"slices"
	"strings"

	"seqd/cmd/seqd/config"
)

// An application puts its address together from its variables, its .env files, libpq's variables and its own defaults.
// If only some of those parts were redirected, the tests could reach another database of the real server. An address is
// therefore redirected as a whole or not at all. Where it is uncertain that the application will use the new host and port,
// the database gets the name config.DatabaseAlias, which no real server has.
//
// An application that takes only the database's name from an inherited variable, and has a fixed host and port, cannot
// be detected. Its tests reach the real server, in the database that --database names.

// isBorrowed reports whether the database of an address in a .env file comes from another variable.
func isBorrowed(database string) bool { return database == "" || strings.Contains(database, "$") }

// sources holds the variables from which the command may take an address.
type sources struct {
	inherited []variable
	dotenv    []variable // Most libraries use one of these only if the environment lacks it.
}

func newSources(environment []string, dotenv []variable) sources {
	s := sources{dotenv: dotenv}
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		s.inherited = append(s.inherited, variable{name, value})
	}
	return s
}

// environment returns the command's environment, in which no variable names another PostgreSQL server. The argument
// serviceFile is as for needsServiceFile.
//
// An application's own variables are overridden and not removed, because it would replace a missing one by a default or
// by the value in a .env file.
func (s sources) environment(a address, serviceFile string) (list []string) {
	aliased := address{port: a.port, user: a.user, database: config.DatabaseAlias}
	parts := a
	if s.mayKeepServer() {
		parts = aliased
	}

	set := map[string]string{
		"DATABASE_URL": a.url("postgresql", nil), "PGHOST": host, "PGPORT": a.port, "PGUSER": a.user, "PGDATABASE": parts.database,
		"PGSSLMODE": "disable", // Some drivers require TLS by default, and others reject this parameter in a URL.
	}

	// A complete address in a file stays as it is, because it takes nothing from the variables that change.
	for _, v := range s.dotenv {
		switch redirected, old := a.redirect(v.value); {
		case v.name == "PGHOSTADDR":
			set[v.name] = host
		case v.name == "PGSERVICE":
			set[v.name], set["PGSERVICEFILE"] = serviceName, serviceFile
		case slices.ContainsFunc(old, isBorrowed) && !s.inherits(v.name):
			set[v.name] = redirected
		}
	}

	for _, prefix := range s.prefixes() {
		for _, word := range slices.Concat(hostWords, userWords, databaseWords, []string{"PORT"}) {
			switch name := prefix + word; {
			case set[name] != "":
			case s.inherits(name):
				set[name] = parts.part(word)
			default: // The application may have a safe default for this variable, beside a fixed host.
				set[name] = aliased.part(word)
			}
		}

		if s.defines(prefix + "SSLMODE") {
			set[prefix+"SSLMODE"] = "disable"
		}
	}

	for _, v := range s.inherited {
		redirected, old := a.redirect(v.value)
		switch {
		case connectionVariable.MatchString(v.name):
		case old != nil:
			set[v.name] = redirected
		case set[v.name] == "":
			list = append(list, v.name+"="+v.value)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(set)) {
		list = append(list, name+"="+set[name])
	}

	return list
}

// inherits reports whether the environment has a variable.
func (s sources) inherits(name string) bool { return has(s.inherited, name) }

// defines reports whether the environment or a file has a variable.
func (s sources) defines(name string) bool { return s.inherits(name) || has(s.dotenv, name) }

// prefixes returns the prefixes of the application's variables whose parts must all be set. The application may mix
// prefixes, so they are either all redirected, or none of them.
func (s sources) prefixes() (prefixes []string) {
	if !slices.ContainsFunc(s.inherited, variable.isOwnPart) && slices.ContainsFunc(s.dotenv, variable.namesDatabase) {
		return nil // The address in the files takes no name from the environment.
	}

	all := slices.DeleteFunc(slices.Concat(s.inherited, s.dotenv), func(v variable) bool { return !v.isOwnPart() })
	for _, v := range all {
		prefix, _ := v.part()
		prefixes = append(prefixes, prefix, strings.ReplaceAll(prefix, "TEST_", ""))
	}

	if slices.ContainsFunc(all, variable.namesDatabase) && !slices.ContainsFunc(all, is(append(hostWords, "PORT")...)) {
		prefixes = append(prefixes, commonPrefixes...) // The application has defaults, for variables whose names are unknown.
	}

	return slices.DeleteFunc(prefixes, func(prefix string) bool {
		inherited := slices.ContainsFunc(s.inherited, hasPrefix(prefix))
		isOther := func(v variable) bool { return v.name == prefix+"PORT" && otherPort.MatchString(v.value) }
		return !inherited && slices.ContainsFunc(s.dotenv, isOther)
	})
}

// part returns the value for a variable whose name ends with the given word.
func (a address) part(word string) string {
	switch {
	case slices.Contains(hostWords, word):
		return host
	case slices.Contains(userWords, word):
		return a.user
	case word == "PORT":
		return a.port
	}

	return a.database
}

// serviceName names the empty service that replaces the one in a .env file.
const serviceName = "seqd"

// needsServiceFile reports whether the environment must name a file that defines serviceName. A service overrides libpq's
// other variables, and only another service keeps the application from loading the one in its .env file.
func (s sources) needsServiceFile() bool { return has(s.dotenv, "PGSERVICE") }

// mayKeepServer reports whether the application may combine a redirected name with the real server. That server can be in
// a variable that seqd does not know, or in a .env file, which some applications let override the environment.
func (s sources) mayKeepServer() bool {
	if slices.ContainsFunc(slices.Concat(s.inherited, s.dotenv), variable.isUnknownServer) {
		return true
	}

	onlyInherited := func(v variable) bool { return v.namesDatabase() && !has(s.dotenv, v.name) }
	for _, v := range s.dotenv {
		prefix, _ := v.part()
		ownDatabase := func(other variable) bool { return hasPrefix(prefix)(other) && other.namesDatabase() }
		leavesDatabase := !slices.ContainsFunc(s.dotenv, ownDatabase) || slices.ContainsFunc(s.inherited, onlyInherited)
		if (is("PORT")(v) && leavesDatabase) || v.name == "PGSERVICE" || slices.ContainsFunc(v.databases(), isBorrowed) {
			return true
		}
	}

	return false
}

// merged returns one variable for each of the databases that the environment names, if there are several.
func (s sources) merged() (names []string) {
	var databases []string
	for _, v := range s.inherited {
		found := v.databases()
		if v.namesDatabase() {
			found = []string{v.value}
		}

		for _, database := range found {
			if database != "" && !slices.Contains(databases, database) {
				databases, names = append(databases, database), append(names, v.name)
			}
		}
	}

	if len(databases) < 2 {
		return nil
	}

	slices.Sort(names)
	return slices.Compact(names)
}
