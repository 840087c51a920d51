package certs

import (
	"errors"
	"io/fs"
	"os"
)

// RulesFile is the name of the authentication rules in the directory of a Set.
const RulesFile = "pg_hba.conf"

// initialRules is the pg_hba.conf that seqd cert creates. Local connections need no password, so that the
// administrator can set passwords. All other connections need a password and TLS.
const initialRules = `# Client authentication rules, in PostgreSQL's format. The first matching line applies.
# To reload this file, run SELECT pg_reload_conf() or send SIGHUP to the server.
#
# TYPE    DATABASE  USER  ADDRESS       METHOD
local     all       all                 trust
host      all       all   127.0.0.1/32  trust
host      all       all   ::1/128       trust
hostssl   all       all   all           scram-sha-256
`

// Rules creates the initial RulesFile unless the file exists, and reports whether it did.
func (s *Set) Rules() (created bool, err error) {
	f, err := os.OpenFile(s.Path(RulesFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	_, err = f.WriteString(initialRules)
	return true, errors.Join(err, f.Close())
}
