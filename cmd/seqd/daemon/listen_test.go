package daemon

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestSilentListener checks that a session that has been idle for a long time receives notifications immediately
// and then becomes idle again.
func TestSilentListener(t *testing.T) {
	s := startSQL(t)
	sender := s.connect("postgres")

	config, err := pgconn.ParseConfig(fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", s.addr))
	if err != nil {
		t.Fatal(err)
	}

	var heard []string
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) { heard = append(heard, n.Payload) }

	listener, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close(context.Background())

	if err := execute(listener, "LISTEN c"); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for i := range 20 {
		if i%2 == 0 {
			shed(t, s.shed)
		}
		if err := execute(sender, fmt.Sprintf("NOTIFY c, '%d'", i)); err != nil {
			t.Fatal(err)
		}

		if i%3 == 0 { // Running a statement also delivers the notification.
			if err := execute(listener, "SELECT 1"); err != nil {
				t.Fatal(err)
			}
		}

		for len(heard) <= i {
			if err := listener.WaitForNotification(ctx); err != nil {
				t.Fatalf("notification %d: %v", i, err)
			}
		}

		if want := fmt.Sprint(i); heard[i] != want {
			t.Fatalf("heard %q, want %s", heard[i], want)
		}
	}
}
