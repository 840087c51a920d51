// Package dbname holds the database names on which the server and the command "seqd run" must agree.
package dbname

const (
	// Default names the database that every new server has.
	Default = "postgres"

	// Run is a name that no real server has. seqd run can give it to the default database of its temporary server.
	Run = "seqd_run"
)
