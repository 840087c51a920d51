// The program migrate runs goose's and golang-migrate's migrations, up and down, with rows.
package main

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"

	"clients/report"

	"github.com/golang-migrate/migrate/v4"
	migratepgx "github.com/golang-migrate/migrate/v4/database/pgx/v5"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
)

//go:embed goose golang-migrate
var files embed.FS

func main() {
	db, err := sql.Open("pgx", "sslmode=disable default_query_exec_mode=exec")
	report.Must(err)
	defer db.Close()
	withGoose(db)
	withMigrate(db)
}

// state prints all tables but their times.
func state(db *sql.DB) {
	names := rows(db, "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")
	for _, n := range names {
		fmt.Println(" ", n[0], rows(db, fmt.Sprintf("SELECT * FROM %s ORDER BY 1", n[0])))
	}
	fmt.Println(" ", rows(db, "SELECT sequencename, last_value FROM pg_sequences ORDER BY 1"))
}

func rows(db *sql.DB, query string) (out [][]any) {
	r, err := db.Query(query)
	report.Must(err)
	defer r.Close()

	columns, _ := r.Columns()
	for r.Next() {
		row, at := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			at[i] = &row[i]
		}

		report.Must(r.Scan(at...))
		for i, c := range columns {
			if c == "tstamp" {
				row[i] = "now"
			}
		}

		out = append(out, row)
	}

	report.Must(r.Err())
	return out
}

func withGoose(db *sql.DB) {
	ctx := context.Background()
	dir, err := fs.Sub(files, "goose")
	report.Must(err)
	p, err := goose.NewProvider(goose.DialectPostgres, db, dir)
	report.Must(err)

	show := func(results []*goose.MigrationResult, err error) {
		var partial *goose.PartialError
		if errors.As(err, &partial) {
			results = append(partial.Applied, partial.Failed)
		}

		for _, r := range results {
			fmt.Println(r.Source.Version, r.Direction, r.Empty)
		}

		if err != nil {
			report.Failure("failed", err)
		}

		state(db)
	}

	report.Section("goose: up")
	show(p.UpTo(ctx, 1))
	show(p.UpTo(ctx, 3))
	report.Section("goose: a migration that fails")
	show(p.Up(ctx))
	report.Section("goose: down")
	one, err := p.Down(ctx)
	show([]*goose.MigrationResult{one}, err)
	one, err = p.UpByOne(ctx)
	show([]*goose.MigrationResult{one}, err)
	show(p.DownTo(ctx, 0))
	status, err := p.Status(ctx)
	report.Must(err)

	for _, s := range status {
		fmt.Println(s.Source.Version, s.State)
	}

	_, err = db.Exec("DROP TABLE goose_db_version")
	report.Must(err)
}

func withMigrate(db *sql.DB) {
	report.Section("golang-migrate: up")
	source, err := iofs.New(files, "golang-migrate")
	report.Must(err)
	driver, err := migratepgx.WithInstance(db, &migratepgx.Config{MultiStatementEnabled: true})
	report.Must(err)
	m, err := migrate.NewWithInstance("iofs", source, "pgx5", driver)
	report.Must(err)

	step := func(what string, err error) {
		version, dirty, none := m.Version()
		fmt.Println(what, version, dirty, none)
		if err != nil {
			report.Failure("failed", err)
		}
		state(db)
	}

	step("to 1", m.Migrate(1))
	step("2 more", m.Steps(2))
	report.Section("golang-migrate: a migration that fails")
	step("up", m.Up())
	step("again", m.Up())
	step("forced", m.Force(3))
	report.Section("golang-migrate: down")
	step("one", m.Steps(-1))
	step("all", m.Down())
	step("no more", m.Down())
	step("up", m.Migrate(3))
	step("drop", m.Drop())
}
