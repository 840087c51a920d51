package sqlscript

import (
	"os"
	"path/filepath"
	"regexp"
)

// half is a part of a migration. The "down" half undoes the "up" half. Migration tools separate the two with comments,
// or put them into two files. psql knows neither convention, and runs both.
type half int

const (
	unmarked half = iota
	up
	down
)

var (
	// upComment and downComment match the comments of goose, sql-migrate, dbmate, node-pg-migrate and Play. The latter
	// also matches those of tern and MyBatis.
	upComment = regexp.MustCompile(
		`(?i)^--+\s*((\+goose\s+up|\+migrate\s+up|migrate:up|!ups)\b|up migration\s*$)`)
	downComment = regexp.MustCompile(
		`(?i)^--+\s*((\+goose\s+down|\+migrate\s+down|migrate:down|!downs|//\s*@undo)\b|down migration\s*$|` +
			`create above / drop below --)`)
	// These comments could mean something else, so they count only in this order.
	bareUpComment   = regexp.MustCompile(`(?i)^--\s*up\s*$`)
	bareDownComment = regexp.MustCompile(`(?i)^--\s*down\s*$`)

	// downName matches the file names of golang-migrate, sqlx, Diesel, yoyo, Postgrator and Flyway.
	downName = regexp.MustCompile(`^((.*\.)?down|.*\.rollback|\d+\.undo(\..*)?|U\d[\d._]*__.*)\.sql(\.gz)?$`)
	// pairedName matches a path that could mean something else, so it counts only beside the file for the up half.
	pairedName = regexp.MustCompile(`^(.*[-_])down(\.sql(?:\.gz)?)$`)
)

// halfOfFile returns the half with which a script begins, according to its name.
func halfOfFile(path string) half {
	if downName.MatchString(filepath.Base(path)) {
		return down
	}
	if m := pairedName.FindStringSubmatch(path); m != nil {
		if _, err := os.Stat(m[1] + "up" + m[2]); err == nil {
			return down
		}
	}

	return unmarked
}

// after returns the half that follows a comment in h.
func (h half) after(comment string) half {
	switch {
	case upComment.MatchString(comment), h == unmarked && bareUpComment.MatchString(comment):
		return up
	case downComment.MatchString(comment), h == up && bareDownComment.MatchString(comment):
		return down
	}

	return h
}
