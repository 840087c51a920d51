package daemon

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// TestSilentListener checks that a session that has been idle for a long time receives notifications immediately
// and then becomes idle again.
func TestSilentListener(t *testing.T) {
	s := startSQL(t)
	sender := s.connect("postgres")

	var heard []string
	listener := s.connect("postgres", func(config *pgx.ConnConfig) {
		config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) { heard = append(heard, n.Payload) }
	})

	listener.Exec("LISTEN c")

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for i := range 20 {
		if i%2 == 0 {
			shed(t, s.shed)
		}
		sender.Exec(fmt.Sprintf("NOTIFY c, '%d'", i))

		if i%3 == 0 { // Running a statement also delivers the notification.
			listener.Exec("SELECT 1")
		}

		for len(heard) <= i {
			if err := listener.PgConn().WaitForNotification(ctx); err != nil {
				t.Fatalf("notification %d: %v", i, err)
			}
		}

		if want := fmt.Sprint(i); heard[i] != want {
			t.Fatalf("heard %q, want %s", heard[i], want)
		}
	}
}
