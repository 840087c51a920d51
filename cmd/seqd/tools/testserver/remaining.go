package testserver

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the addresses through which the command can still reach a real server.

// remaining returns a warning for each address that stays in effect in either reading of the files. It shows no value,
// because a malformed address can have its password anywhere.
func (d dotenv) remaining(environment []string, set overrides, command []string) (warnings []string) {
	// Such a value consists of several lines, so an address in it can belong to another variable.
	spansLines := func(v variable) bool { return strings.Contains(v.value, "\r") }
	strict := slices.DeleteFunc(slices.Clone(d.strict), spansLines)

	named := map[string]bool{}
	for _, reading := range [][]variable{strict, d.lenient} {
		s := newSources(environment, reading)
		s.inherited = slices.DeleteFunc(s.inherited, variable.isLibpq) // The command does not inherit these.

		for _, v := range s.dotenv {
			if named[v.name] || !s.choosesServer(v, set) {
				continue
			}

			// The application may load only some of the files.
			loaded := s.preferring(v.file)
			remedy := loaded.remedy(v, set, command)
			if remedy == "" || loaded.value(v.name) != v.value {
				continue
			}

			named[v.name] = true
			warnings = append(warnings,
				fmt.Sprintf("%s in %s still leads to a real server; to use the temporary database instead, %s",
					v.name, pgsql.Printable(v.file), remedy))
		}
	}

	return warnings
}

// choosesServer reports whether a variable in a file names a server, and the command's environment does not override it.
func (s sources) choosesServer(v variable, set overrides) bool {
	if set[v.name] != "" || s.inherits(v.name) || v.value == "" {
		return false
	}
	if v.isLibpq() { // Only these two override PGHOST.
		return v.name == "PGSERVICE" || (v.name == "PGHOSTADDR" && s.expand(v.value, set) != host)
	}

	prefix, _ := v.serverPart()
	return prefix != "" || v.isAddress()
}

// preferring returns the sources in which one file takes precedence over the others.
func (s sources) preferring(file string) sources {
	own := slices.DeleteFunc(slices.Clone(s.dotenv), func(v variable) bool { return v.file != file })
	s.dotenv = slices.Concat(s.dotenv, own)
	return s
}

// remedy returns how to redirect the address in a variable, or "" if it does not lead to a real server.
func (s sources) remedy(v variable, set overrides, command []string) string {
	if v.isLibpq() && !s.changes(command, v.name) {
		return "write it as " + v.name + "=VALUE, and save the file with LF or CRLF line endings"
	}

	export := "export " + v.name + " with the same value before you start seqd run"
	if strings.ContainsAny(v.name, ".-") { // A shell cannot export such a name, and may remove it from the environment.
		export = "give it a name without dots and hyphens, and export it before you start seqd run"
	}

	if s.isRealAddress(v, set) && !s.changes(command, v.name) {
		return export
	}

	prefix, _ := v.serverPart()
	port := prefix + "PORT"
	if hostWithPort.MatchString(v.value) {
		port = v.name
	}

	changed := s.changes(command, port) && (isLocal(s.expand(v.value, set)) || s.changes(command, v.name))
	switch {
	case changed || !s.isRealServer(v, set):
		return ""
	case v.isOwnPart():
		return export
	}

	return "set all its parts from $PGHOST, $PGPORT, $PGUSER and $PGDATABASE in the command, with sh -c 'NAME=VALUE… COMMAND'"
}

// changes reports whether a command gives a variable another value, in the arguments of env or of a shell.
func (s sources) changes(command []string, name string) bool {
	lastAssignment := regexp.MustCompile(`(?s)^(?:.*[\s;&|(])?` + regexp.QuoteMeta(name) + `=["']?(.*)`)
	m := lastAssignment.FindStringSubmatch(strings.Join(command, " "))
	if m == nil {
		return false
	}

	for _, same := range []string{s.value(name), "$" + name, "${" + name + "}"} {
		if after, ok := strings.CutPrefix(m[1], same); ok && endOfWord.MatchString(after) {
			return false
		}
	}

	return true
}

var endOfWord = regexp.MustCompile(`^($|[\s;"'])`)

// movedHost returns a warning if an application may combine the new host with a port and a name from its code, and
// so reach a real server on this machine. It returns "" otherwise.
func (s sources) movedHost(set overrides) string {
	if slices.ContainsFunc(s.all(), func(v variable) bool { return v.isOwnPart() && is("PORT")(v) }) {
		return ""
	}

	for _, v := range s.all() {
		prefix, _ := v.part()
		getsName := slices.ContainsFunc(databaseWords, func(word string) bool { return set[prefix+word] != "" })
		getsHost := v.isOwnPart() && is(hostWords...)(v) && set[v.name] == host

		if getsHost && !getsName && !isLocal(s.expand(s.value(v.name), nil)) {
			return fmt.Sprintf("%s now names this machine, so tests with a fixed port can reach a real server here; "+
				"make them read %[2]sPORT, and export %[2]sPORT=5432 before you start seqd run", v.name, prefix)
		}
	}

	return ""
}

// isLocal reports whether a host reaches the same server as the constant host. Other loopback addresses do not.
func isLocal(name string) bool {
	return slices.Contains([]string{host, "localhost", "::1", "0.0.0.0"}, name) || strings.HasPrefix(name, "/")
}

// isRealAddress reports whether a variable holds a URL or a connection string that does not lead to the
// temporary server.
func (s sources) isRealAddress(v variable, set overrides) bool {
	return v.isAddress() && !s.borrowsPort(v.value, set)
}

// borrowsPort reports whether a value gets the temporary server's port from a reference.
func (s sources) borrowsPort(value string, set overrides) bool {
	return slices.ContainsFunc(reference.FindAllString(value, -1), func(text string) bool {
		return strings.Contains(":"+s.expand(text, set)+"/", ":"+set["PGPORT"]+"/")
	})
}

// isRealServer reports whether a variable stands for an address in parts: it is the host, or else the port.
func (s sources) isRealServer(v variable, set overrides) bool {
	prefix, word := v.serverPart()
	if prefix == "" || v.value == "" || s.hasOtherProduct(prefix) || s.borrowsPort(s.value(prefix+"PORT"), set) {
		return false
	}

	defined := func(word string) bool { return s.value(prefix+word) != "" }
	hasDatabase := slices.ContainsFunc(databaseWords, defined)
	if word != "PORT" {
		return hasDatabase || v.isOwnPart()
	}

	// Without a host, POSTGRES_PORT and POSTGRES_DB configure a container.
	if slices.ContainsFunc(hostWords, defined) || prefix == "POSTGRES_" {
		return false
	}

	usesDefaultDatabase := v.isOwnPart() && !slices.ContainsFunc(s.dotenv, variable.namesDatabase)
	return hasDatabase || usesDefaultDatabase
}
