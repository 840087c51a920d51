package testserver

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the complete addresses in .env files through which the command can still reach a real server.

// remaining returns a warning for each such address. It names the variable, but shows no value, because a malformed
// address can have its password anywhere. A variable that the command itself sets is the user's choice.
func (s sources) remaining(set overrides, command []string) (warnings []string) {
	settled := assignedIn(command)
	for _, v := range slices.Backward(s.dotenv) {
		if settled[v.name] || set[v.name] != "" || s.inherits(v.name) || v.isLibpq() {
			continue
		}
		settled[v.name] = true // The last definition takes precedence.

		remedy := "export " + v.name + " with the same value before you start seqd run"
		switch {
		case s.isRealAddress(v, set):
		case !s.isRealServer(v, set):
			continue
		case !v.isOwnPart():
			remedy = "set its parts to $PGHOST, $PGPORT, $PGUSER and $PGDATABASE in the command, as in sh -c '" + v.name + "=… COMMAND'"
		}

		warnings = append(warnings, fmt.Sprintf("%s in %s still leads to a real server; to redirect this address, %s",
			v.name, pgsql.Printable(v.file), remedy))
	}

	slices.Reverse(warnings)
	return warnings
}

// commandAssignment matches an assignment in the arguments of env or of a shell. The submatch is the name.
var commandAssignment = regexp.MustCompile(`(?:^|[\s;&|(])(\w+)=`)

// assignedIn returns the variables that a command sets.
func assignedIn(command []string) map[string]bool {
	names := map[string]bool{}
	for _, m := range commandAssignment.FindAllStringSubmatch(strings.Join(command, " "), -1) {
		names[m[1]] = true
	}
	return names
}

// isRealAddress reports whether a variable holds a URL or a connection string that does not lead to the temporary server.
func (s sources) isRealAddress(v variable, set overrides) bool {
	return v.isAddress() && !s.borrowsPort(v.value, set)
}

// borrowsPort reports whether a value gets the temporary server's port from a reference.
func (s sources) borrowsPort(value string, set overrides) bool {
	return slices.ContainsFunc(reference.FindAllString(value, -1), func(text string) bool {
		return strings.HasSuffix(s.expand(text, set), set["PGPORT"])
	})
}

// isRealServer reports whether a variable stands for a complete address in parts: it is the host, or else the port.
func (s sources) isRealServer(v variable, set overrides) bool {
	prefix, word := v.serverPart()
	if prefix == "" || v.value == "" || s.hasOtherProduct(prefix) || s.borrowsPort(s.value(prefix+"PORT"), set) {
		return false
	}

	defined := func(word string) bool { return s.value(prefix+word) != "" }
	hasDatabase := slices.ContainsFunc(databaseWords, defined)
	if word == "PORT" {
		// Without a host, POSTGRES_PORT and POSTGRES_DB configure a container.
		return hasDatabase && !slices.ContainsFunc(hostWords, defined) && prefix != "POSTGRES_"
	}

	return hasDatabase || (v.isOwnPart() && slices.ContainsFunc(s.dotenv, variable.namesDatabase))
}
