package gotest

import (
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestInsert(t *testing.T) {
	for _, dsn := range []string{os.Getenv("DATABASE_URL"), ""} {
		conn, err := pgconn.Connect(t.Context(), dsn)
		if err != nil {
			t.Fatal(err)
		}
		results, err := conn.Exec(t.Context(), "INSERT INTO customers (name) VALUES ('a') RETURNING id > 2 ^ 53").ReadAll()
		if err != nil || string(results[0].Rows[0][0]) != "t" {
			t.Errorf("%q: got %v, %v", dsn, results, err)
		}
	}
}
