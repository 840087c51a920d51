package sqlscript

import (
	"path/filepath"
	"regexp"
)

// A migration has an "up" half, and a "down" half that undoes it. Migration tools separate the halves with a comment,
// or put them into two files. psql knows neither convention, and runs both.
var (
	// downComment and upComment match the comments of goose, sql-migrate, dbmate and node-pg-migrate. The former also
	// matches those of tern and MyBatis.
	downComment = regexp.MustCompile(`(?i)^--\s*(\+goose\s+down\b|\+migrate\s+down\b|migrate:down\b|down migration\s*$|` +
		`-- create above / drop below --|//\s*@undo\b)`)
	upComment = regexp.MustCompile(`(?i)^--\s*(\+goose\s+up\b|\+migrate\s+up\b|migrate:up\b|up migration\s*$)`)
	// downName matches the file names of golang-migrate, sqlx, Diesel and Flyway.
	downName = regexp.MustCompile(`^((.*\.)?down|U\d[\d._]*__.*)\.sql(\.gz)?$`)
)

// isDownFile reports whether a file's name marks it as the down half of a migration.
func isDownFile(path string) bool { return downName.MatchString(filepath.Base(path)) }

// isDownAfter reports whether the text after a comment belongs to a down half, given whether the text before it does.
func isDownAfter(comment string, before bool) bool {
	if before {
		return !upComment.MatchString(comment)
	}
	return downComment.MatchString(comment)
}
