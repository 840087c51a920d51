package auth

import (
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// consoleServer is a seqd process with an admin port.
type consoleServer struct {
	*seqdserver.Server
	t           *testing.T
	admin, peer string
}

const shuffleSecret = "5ec2e75ec2e75ec2e75ec2e75ec2e700"

func startConsole(t *testing.T, dataDir string) *consoleServer {
	t.Helper()
	s := &consoleServer{t: t, admin: ports.AddrForTest(t), peer: ports.AddrForTest(t)}
	s.Server = seqdserver.ForTest(t, seqdserver.Options{
		DataDir: dataDir,
		Args:    []string{"--cluster-listen", s.peer, "--admin-listen", s.admin},
	})
	return s
}

var tagsAndSpace = regexp.MustCompile(`(<[^>]*>|\s)+`)

// await polls the console until its text matches all patterns. No version of the page may contain the secret.
func (s *consoleServer) await(patterns ...string) {
	s.t.Helper()

	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		r, err := http.Get("http://" + s.admin + "/console")
		must.OK(s.t, err)
		body, err := io.ReadAll(r.Body)
		_ = r.Body.Close()

		if err != nil || strings.Contains(string(body), shuffleSecret[:8]) {
			s.t.Fatalf("error %v, or the page contains the secret:\n%s", err, body)
		}

		text := tagsAndSpace.ReplaceAllString(string(body), " ")
		missing := ""
		for _, p := range patterns {
			if !regexp.MustCompile(p).MatchString(text) {
				missing = p
			}
		}

		if missing == "" {
			return
		}
		if time.Since(began) > 30*time.Second {
			s.t.Fatalf("the console lacks %q:\n%s", missing, text)
		}
	}
}

// TestConsoleShowsKinds follows a sequence of each kind through use, a lock wait, a restore and its hold.
func TestConsoleShowsKinds(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	s := startConsole(t, "")
	const label = "SECURITY LABEL FOR seqd ON SEQUENCE orders IS 'values=shuffled secret=" + shuffleSecret + "'"
	sqltest.Run(t, s.DSN(),
		`CREATE EXTENSION seqd_keys; CREATE SEQUENCE users; CREATE SEQUENCE events; CREATE SEQUENCE orders;
		CREATE SEQUENCE "<i>"; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time';`+label)
	sqltest.Run(t, s.DSN(),
		`SELECT nextval('users'), nextval('orders'), nextval('"<i>"', 'a'), nextval('"<i>"', 'b', 'r'),
		setval('events', seqd.value_at('events', now() + interval '210 minutes')), nextval('events')`)

	// A restore also advances the position that nextval uses without a key.
	const keyed = `&lt;i&gt; per key postgres (· counter without a key at \S+ )?2 keys · 1 request · \S+ \S*B `
	s.await("users plain postgres · last value 1 ", "orders shuffled postgres · position 1 ", keyed, "Key memory",
		"events time-ordered .* 3 hours ahead of the clock .* years by the clock")

	// A sequence can be exhausted without any call of nextval.
	sqltest.Run(t, s.DSN(), `CREATE SEQUENCE idle MAXVALUE 3; CREATE SEQUENCE seats MAXVALUE 2; CREATE SEQUENCE unused`)
	sqltest.Run(t, s.DSN(), `SELECT setval('idle', 3), nextvals('seats', '{a,a}')`)
	s.await("Sequence idle in database postgres is exhausted", "seats in database postgres has an exhausted key",
		"unused plain postgres 0 ")
	sqltest.Run(t, s.DSN(), "DROP SEQUENCE idle, seats, unused")

	// The console shows the statements of a blocked session and of the session that blocks it.
	holder := sqltest.Connect(t, s.DSN())
	waiter := sqltest.Connect(t, s.DSN())

	holder.Exec("BEGIN; ALTER SEQUENCE orders CACHE 2;" + label)
	blocked := waiter.PgConn().Exec(t.Context(), label)
	s.await("Its latest statement: .*SECURITY LABEL .* has waited .* SECURITY LABEL")
	holder.Close()
	must.OK(t, blocked.Close())

	sqltest.Run(t, s.DSN(), "DO $$ BEGIN FOR i IN 1..20 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$")
	backup := filepath.Join(t.TempDir(), "backup")
	restored := filepath.Join(t.TempDir(), "data")
	seqdserver.RunForTest(t, "backup", "--node", s.peer, backup)
	seqdserver.RunForTest(t, "restore", "--data-dir", restored, backup)
	s = startConsole(t, restored)
	s.await("The cluster is on hold", keyed+"Suspended", " and 23 others are suspended", " s9 plain [^.]* Suspended")
	sqltest.EndHold(t, s.DSN())
	s.await(keyed+"0 ", "UTC (Healthy|Sequence events in database postgres is ahead)",
		`The hold has ended\..* The cluster was put on hold after a restore or a recovery\. (\d|$)`)
}
