package testserver

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the addresses through which the command could still reach a real server, and which therefore prevent
// the run. Its messages show no value, because a malformed address can have its password anywhere.

// problem is a variable that prevents the run.
type problem struct {
	variable
	remedy string   // The way to redirect it.
	keep   []string // The arguments of env that make the command use its address on purpose.
}

// remaining returns a problem for each such address.
func (all readings) remaining(set overrides) (problems []problem) {
	for _, s := range slices.Backward(all) {
		for _, v := range s.all() {
			isKnown := slices.ContainsFunc(problems, func(p problem) bool { return p.name == v.name })
			if remedy := s.remedy(v, set); remedy != "" && !isKnown {
				problems = append(problems, problem{v, remedy, s.keep(v, set)})
			}
		}
	}

	return problems
}

// describe returns the message for some problems. A single command keeps all of their addresses.
func describe(problems []problem) string {
	var text strings.Builder
	var keep []string
	for i, p := range problems {
		fmt.Fprintf(&text, "seqd: %s in %s can lead to a real server, and cannot be redirected\n",
			p.name, cmp.Or(pgsql.Printable(p.file), "the environment"))
		if i+1 == len(problems) || problems[i+1].remedy != p.remedy {
			fmt.Fprintf(&text, "  To use the temporary server, %s\n", p.remedy)
		}
		keep = append(keep, p.keep...)
	}

	slices.Sort(keep) // The options must precede the assignments.
	fmt.Fprintf(&text, "  If that is another product, or you want the real server, run: seqd run -- env %s COMMAND\n",
		strings.Join(slices.Compact(keep), " "))
	return text.String()
}

// portInAddress matches the port in a URL or a connection string.
var portInAddress = regexp.MustCompile(`(?i):(\d+|\$[^/@]*)([/?]|$)|port\s*=`)

// keep returns the arguments of env that choose the old value of a variable, and of the redirected parts beside it.
func (s sources) keep(v variable, set overrides) (args []string) {
	names := []string{v.name}
	for _, word := range addressWords {
		if name := v.sibling(word); set[name] != "" && s.value(name) != "" {
			names = append(names, name)
		}
	}
	if port := v.sibling("PORT"); set[port] != "" {
		names = append(names, port)
	}

	for _, name := range names {
		if s.inherits(name) && !isOddName(name) && s.command.loader(v) == "" {
			args = append(args, fmt.Sprintf(`%s="$%[1]s"`, name))
		} else {
			args = append(args, "-u "+name)
		}
	}

	if v.isAddress() && !portInAddress.MatchString(v.value) {
		args = append(args, "-u PGPORT")
	}

	return args
}

// remedy returns how to redirect the address in a variable. It returns "" if the variable does not lead to a real
// server, or if the command chooses its value.
func (s sources) remedy(v variable, set overrides) string {
	if v.value == "" || s.command.removed[v.name] {
		return ""
	}

	port := v.portName()
	chosen := s.chosen(v.name, set)
	// The temporary server's host with the old port can be a real server on this machine.
	needsPort := strings.Contains(chosen, "PGHOST") && !strings.Contains(chosen, "PGPORT") && s.value(port) != ""
	isHere := isLocal(s.expand(v.value, set))
	loader := s.command.loader(v)
	isRedirected := set[v.name] != "" && loader == ""

	switch {
	case chosen != "" && !needsPort:
		return ""
	case s.chosen(port, set) != "" && (chosen != "" || isRedirected || isHere):
		return ""
	case loader != "" && s.overridesServer(v, set):
		return loader
	case v.isLibpq() || s.value(v.name) != v.value:
		return ""
	case s.isMovedHost(v, set):
		return fmt.Sprintf("make the tests read %s, and export %[1]s=5432 before you start seqd run", port)
	case v.file == "":
		return ""
	case v.isAddress() && isOddName(v.name) && !s.followsServer(v):
		return "give the variable a name without dots and hyphens"
	case set[v.name] != "" || (isHere && set[port] != "") || s.borrowsPort(s.value(port), set):
		return ""
	case !s.isRealServer(v) && !s.isStrayPort(v, set):
		return ""
	case isOddName(v.name):
		return "rename the parts of the address to DB_HOST, DB_PORT, DB_NAME, DB_USER and DB_PASSWORD"
	}

	return cmp.Or(loader, "run: seqd run -- sh -c 'export "+s.exports(v)+"; COMMAND'")
}

// chosen returns the value that the command assigns to a variable, or "" if it leaves the choice to the .env files.
func (s sources) chosen(name string, set overrides) string {
	value := s.command.assigned[name]
	isSame := strings.Trim(value, "${}") == name && (set[name] == "" || s.command.loaded[".env"].remedy != keepEnvironment)
	if isSame || (s.expand(value, set) == "" && !strings.Contains(value, "$(")) {
		return ""
	}

	return value
}

// exports returns the assignments that lead an address in parts to the temporary server. The variable is one of them.
func (s sources) exports(v variable) string {
	libpq := address{port: "$PGPORT", user: "$PGUSER", password: "$PGPASSWORD", database: "$PGDATABASE"}

	var list []string
	for _, word := range addressWords {
		name := v.sibling(word)
		value := strings.Replace(libpq.part(word), host, "$PGHOST", 1)
		if slices.Contains(anyHostWords, word) && hostWithPort.MatchString(s.value(name)) {
			value += ":$PGPORT"
		}
		if s.value(name) != "" || word == "PORT" {
			list = append(list, name+"="+value)
		}
	}

	return strings.Join(list, " ")
}

// overridesServer reports whether a variable leads to a real server if the value in its file takes effect.
func (s sources) overridesServer(v variable, set overrides) bool {
	// A reference gets a value from the environment only if the file does not replace that value too.
	kept := overrides{}
	for name, value := range set {
		if name == v.name || !has(s.dotenv, name) {
			kept[name] = value
		}
	}

	prefix, _ := v.part()
	isOtherAddress := func(other variable) bool {
		return other.isAddress() || (is(serverWords...)(other) && !hasPrefix(prefix)(other))
	}

	switch {
	case s.borrowsPort(v.value, kept) || s.borrowsPort(s.value(v.portName()), set):
		return false
	case s.configuresContainer(prefix) && slices.ContainsFunc(s.all(), isOtherAddress): // The application uses that one.
		return false
	case v.isLibpq(): // With any other, the port is still the temporary server's.
		return v.name == "PGPORT" || v.name == "PGSERVICE"
	}

	return v.isAddress() || (set[v.name] != "" && is(serverWords...)(v)) || s.isRealServer(v)
}

// isMovedHost reports whether an application may combine the new value of a host with a port from its code and a name
// that is not redirected, and so reach a real server on this machine.
func (s sources) isMovedHost(v variable, set overrides) bool {
	if !v.isOwnPart() || !is(hostWords...)(v) || set[v.name] != host {
		return false
	}

	getsName := slices.ContainsFunc(databaseWords, func(word string) bool { return set[v.sibling(word)] != "" })
	isInFiles := !s.inherits(v.name) && slices.ContainsFunc(s.dotenv, variable.namesDatabase)
	return !getsName && !s.defines(v, "PORT") && (isInFiles || !isLocal(s.expand(v.value, nil)))
}

// isStrayPort reports whether a variable such as DB_PORT_TEST can combine the new value of DB_HOST with a name that is
// not redirected.
func (s sources) isStrayPort(v variable, set overrides) bool {
	prefix, word, suffix := v.split()
	if word != "PORT" || suffix == "" || set[prefix+"PORT"] == "" || otherPort.MatchString(s.expand(v.value, nil)) {
		return false
	}

	return !s.defines(v, anyHostWords...) && s.defines(v, databaseWords...)
}

// isLocal reports whether a host reaches the same server as the constant host. Other loopback addresses do not.
func isLocal(name string) bool {
	return slices.Contains([]string{host, "localhost", "::1", "0.0.0.0"}, name) || strings.HasPrefix(name, "/")
}

// isRealServer reports whether a variable stands for an address in parts: it is the host, or else the port.
func (s sources) isRealServer(v variable) bool {
	port := v.portName()
	hasUsualPort := port != "" && (s.value(port) == "5432" || strings.HasSuffix(v.value, ":5432"))

	prefix, word := v.serverPart()
	if prefix == "" { // The name does not suggest a database.
		return hasUsualPort
	}

	if s.hasOtherProduct(prefix) || (word == "PORT" && s.defines(v, hostWords...)) {
		return false
	}

	return s.defines(v, databaseWords...) || hasUsualPort
}
