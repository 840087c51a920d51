package testserver

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file finds the addresses through which the command could still reach a real server, and which therefore prevent
// the run. Its messages show no value, because a malformed address can have its password anywhere.

// remaining describes each such address, with the way to redirect it and the way to keep it.
func (all readings) remaining(set overrides, command []string) (problems []string) {
	named := map[string]bool{}
	for _, s := range slices.Backward(all) {
		for _, v := range s.all() {
			remedy := s.remedy(v, set, command)
			if remedy == "" || named[v.name] {
				continue
			}

			named[v.name] = true
			where := "the environment"
			if v.file != "" {
				where = pgsql.Printable(v.file)
			}

			problems = append(problems, fmt.Sprintf("%s in %s can lead to a real server, and cannot be redirected\n"+
				"  To use the temporary server, %s.\n"+
				"  To choose its value on purpose, run: seqd run -- env %[1]s=VALUE COMMAND", v.name, where, remedy))
		}
	}

	return problems
}

// remedy returns how to redirect the address in a variable. It returns "" if the variable does not lead to a real
// server, or if the command chooses its value.
func (s sources) remedy(v variable, set overrides, command []string) string {
	if v.value == "" || v.isLibpq() || s.value(v.name) != v.value {
		return ""
	}

	port := v.portName()
	chosen := assigned(command, v.name)
	// The temporary server's host with the old port can be a real server on this machine.
	needsPort := strings.Contains(chosen, "PGHOST") && !strings.Contains(chosen, "PGPORT") && s.value(port) != ""
	isHere := isLocal(s.expand(v.value, set))

	switch {
	case chosen != "" && !needsPort:
		return ""
	case assigned(command, port) != "" && (chosen != "" || set[v.name] != "" || isHere):
		return ""
	case s.isMovedHost(v, set):
		return fmt.Sprintf("make the tests read %s, and export %[1]s=5432 before you start seqd run", port)
	case v.file == "":
		return ""
	case v.isAddress() && v.hasOddName() && !s.followsServer(v):
		return "give the variable a name without dots and hyphens"
	case set[v.name] != "" || (isHere && set[port] != ""):
		return ""
	case s.borrowsPort(v.value, set) || s.borrowsPort(s.value(port), set):
		return ""
	case s.isRealServer(v):
		return "set all parts of the address from $PGHOST, $PGPORT, $PGUSER, $PGPASSWORD and $PGDATABASE in the command, with sh -c 'NAME=VALUE… COMMAND'"
	}

	return ""
}

// assigned returns the last assignment to a variable in the arguments of env or of a shell, or "".
func assigned(command []string, name string) string {
	text := strings.Join(command, " ")
	if name == "" || !strings.Contains(text, name+"=") {
		return ""
	}

	m := regexp.MustCompile(`(?s)^(?:.*[\s;&|(])?(` + regexp.QuoteMeta(name) + `=[^\s;]*)`).FindStringSubmatch(text)
	if m == nil || strings.Trim(m[1][len(name):], `="'${}`) == name { // NAME=$NAME changes nothing.
		return ""
	}

	return m[1]
}

// hostName matches the name of any variable for a host. The submatches are the text before and after that word.
var hostName = regexp.MustCompile(`(?i)^(.*)(?:HOSTNAME|HOST|SERVER|ADDRESS|ADDR)(.*)$`)

// portName returns the name of the variable for the port that belongs to a host, or "" if this one holds no host.
func (v variable) portName() string {
	m := hostName.FindStringSubmatch(v.name)
	switch {
	case m == nil || v.isAddress():
		return ""
	case v.name == strings.ToLower(v.name):
		return m[1] + "port" + m[2]
	}

	return m[1] + "PORT" + m[2]
}

// isMovedHost reports whether an application may combine the new value of a host with a port from its code and a name
// that is not redirected, and so reach a real server on this machine.
func (s sources) isMovedHost(v variable, set overrides) bool {
	if !v.isOwnPart() || !is(hostWords...)(v) || set[v.name] != host {
		return false
	}

	prefix, _ := v.part()
	getsName := slices.ContainsFunc(databaseWords, func(word string) bool { return set[prefix+word] != "" })
	readsPort := slices.ContainsFunc(s.all(), func(v variable) bool { return v.isOwnPart() && is("PORT")(v) })
	isInFiles := !s.inherits(v.name) && slices.ContainsFunc(s.dotenv, variable.namesDatabase)
	return !getsName && !readsPort && (isInFiles || !isLocal(s.expand(v.value, nil)))
}

// isLocal reports whether a host reaches the same server as the constant host. Other loopback addresses do not.
func isLocal(name string) bool {
	return slices.Contains([]string{host, "localhost", "::1", "0.0.0.0"}, name) || strings.HasPrefix(name, "/")
}

// borrowsPort reports whether a value gets the temporary server's port from a reference.
func (s sources) borrowsPort(value string, set overrides) bool {
	return slices.ContainsFunc(reference.FindAllString(value, -1), func(text string) bool {
		return strings.Contains(":"+s.expand(text, set)+"/", ":"+set["PGPORT"]+"/")
	})
}

// isRealServer reports whether a variable stands for an address in parts: it is the host, or else the port.
func (s sources) isRealServer(v variable) bool {
	port := v.portName()
	hasUsualPort := port != "" && (s.value(port) == "5432" || strings.HasSuffix(v.value, ":5432"))

	prefix, word := v.serverPart()
	if prefix == "" { // The name does not suggest a database.
		return hasUsualPort
	}

	defined := func(word string) bool { return s.value(prefix+word) != "" }
	if s.hasOtherProduct(prefix) || (word == "PORT" && slices.ContainsFunc(hostWords, defined)) {
		return false
	}

	return slices.ContainsFunc(databaseWords, defined) || hasUsualPort
}
