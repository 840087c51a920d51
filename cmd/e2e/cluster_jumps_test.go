package e2e

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// jumps tracks a sequence with CACHE 10. One client repeatedly advances it with setval to the next multiple of jumpBy
// (a jump), while the other clients call nextval. Once setval has returned, no client may receive a value from before
// the jump, although sessions on all nodes have such values cached. Values must also be unique.
type jumps struct {
	mu      sync.Mutex
	begun   int64            // Number of the latest jump that was requested.
	done    int64            // Number of the latest jump that succeeded.
	at      [2]time.Duration // Start and end times of that jump.
	unknown map[int64]bool   // Jumps that returned an error, and may still take effect at any time.
	seen    map[int64]bool
	wrong   []string
}

const (
	jumpSequence = "jumping"
	jumpBy       = 1_000_000
)

func newJumps() *jumps { return &jumps{unknown: map[int64]bool{}, seen: map[int64]bool{}} }

// jump calls setval if this is the first client, and nextval otherwise.
func (client *loadClient) jump(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()

	j, began := client.load.jumps, client.load.now()
	if client == client.load.clients[0] {
		n := j.begin()
		_, err := conn.Exec(ctx, "SELECT setval($1, $2)", jumpSequence, n*jumpBy)
		j.ended(n, err, [2]time.Duration{began, client.load.now()})
		if err != nil {
			client.fail(began, err)
		}
		return
	}

	before := j.returned()
	var v int64
	if err := conn.QueryRow(ctx, "SELECT nextval($1)", jumpSequence).Scan(&v); err != nil {
		client.fail(began, err)
		return
	}

	j.checkValue(v, before, client, began)
}

func (j *jumps) begin() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.begun++
	return j.begun
}

func (j *jumps) ended(n int64, err error, at [2]time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if err != nil {
		j.unknown[n] = true
		return
	}

	j.done = n
	j.at = at
}

func (j *jumps) returned() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.done
}

// checkValue checks the value v. before is the latest jump that had succeeded when the value was requested.
func (j *jumps) checkValue(v, before int64, client *loadClient, began time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	n := v / jumpBy
	if n < before && !j.unknown[n] {
		j.wrong = append(j.wrong, fmt.Sprintf(
			"%s: session %d on node %d asked at %v and got %d at %v; setval %d, asked for at %v, had returned at %v",
			jumpSequence, client.session, client.node+1, began, v, client.load.now(), j.done*jumpBy, j.at[0], j.at[1]))
	}
	if j.seen[v] {
		j.wrong = append(j.wrong, fmt.Sprintf("%s: %d came twice", jumpSequence, v))
	}

	j.seen[v] = true
}

// check returns the violations found since the previous call.
func (j *jumps) check() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	wrong := j.wrong
	j.wrong = nil
	return wrong
}
