package hba

import (
	"slices"
	"strings"

	"seqd/protocol/textfile"
)

// The parts of the files that seqd cert wrote before release 2.0.0.
const (
	header010 = `# Who may log in, in PostgreSQL's format; the first line that fits decides.
# After a change: SELECT pg_reload_conf(), or kill -HUP the server.
#
# TYPE    DATABASE  USER  ADDRESS       METHOD
`
	header040 = `# Client authentication rules, in PostgreSQL's format. The first matching line applies.
# To reload this file, run SELECT pg_reload_conf() or send SIGHUP to the server.
#
# TYPE    DATABASE  USER  ADDRESS       METHOD
`
	socketRule = `local     all       all                 trust
`
	tcpRules = `host      all       all   127.0.0.1/32  trust
host      all       all   ::1/128       trust
hostssl   all       all   all           scram-sha-256
`
)

// generated lists those files, as of releases 0.1.0, 0.2.0 and 0.4.0.
var generated = []string{header010 + tcpRules, header010 + socketRule + tcpRules, header040 + socketRule + tcpRules}

// IsGenerated reports whether content is a pg_hba.conf that seqd cert once wrote, and that nobody has edited. Its trust
// rules were never an operator's decision. A change of only the encoding or the white space is no edit, because
// editors and deployment tools make those unasked.
func IsGenerated(content []byte) bool {
	text, err := textfile.Decode(content)
	return err == nil && isGenerated(string(text))
}

func isGenerated(text string) bool {
	words := strings.Fields(text)
	return slices.ContainsFunc(generated, func(file string) bool { return slices.Equal(words, strings.Fields(file)) })
}
