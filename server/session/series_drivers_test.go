package session_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// driverSeries lists the statements that each driver sends, with the sequence's name and the number 100 as arguments.
var driverSeries = []string{
	"SELECT nextval(?) FROM generate_series(1, ?)",
	"SELECT nextval(?::regclass) FROM generate_series(1, ?::integer)",
	"SELECT nextval(?::varchar) FROM generate_series(1, ?::bigint)",
	"SELECT nextval(?)::text FROM generate_series(1, ?)",
	"SELECT array_agg(nextval(?)) FROM generate_series(1, ?)",
}

// driverRepeats is how often a driver sends each statement. JDBC and psycopg 3 prepare one after five uses.
const driverRepeats = 9

// checkDriver checks that each statement of a driver has allocated 100 values with one request.
func checkDriver(t *testing.T, send func(host, port string)) {
	server := startServer(t)
	c := logIn(t, server.Pipe())
	c.exec("CREATE SEQUENCE s")

	host, port, err := net.SplitHostPort(server.Addr())
	must.OK(t, err)
	send(host, port)

	statements := int64(len(driverSeries) * driverRepeats)
	if got := server.requests.Load(); got != statements {
		t.Errorf("%d statements took %d requests", statements, got)
	}
	if got, want := c.exec("SELECT last_value FROM s")[0], fmt.Sprint(100*statements); got != want {
		t.Errorf("the last value is %s, want %s", got, want)
	}
}

// numbered replaces the two placeholders of a statement with PostgreSQL's.
func numbered(sql string) string {
	return strings.Replace(strings.Replace(sql, "?", "$1", 1), "?", "$2", 1)
}

func TestSeriesFromPgx(t *testing.T) {
	for _, mode := range []string{"cache_statement", "describe_exec", "exec", "simple_protocol"} {
		t.Run(mode, func(t *testing.T) {
			checkDriver(t, func(host, port string) {
				const dsn = "host=%s port=%s user=postgres dbname=postgres sslmode=disable default_query_exec_mode=%s"
				conn, err := pgx.Connect(t.Context(), fmt.Sprintf(dsn, host, port, mode))
				must.OK(t, err)
				defer conn.Close(t.Context())

				for _, sql := range driverSeries {
					for range driverRepeats {
						_, err := conn.Exec(t.Context(), numbered(sql), "s", 100)
						must.OK(t, err)
					}
				}
			})
		})
	}
}

func TestSeriesFromOtherDrivers(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	// run starts a program in testdata/series, which takes the address, the number of repetitions and the statements.
	run := func(t *testing.T, cmd *exec.Cmd, placeholders func(string) string, env ...string) {
		checkDriver(t, func(host, port string) {
			cmd.Args = append(cmd.Args, host, port, fmt.Sprint(driverRepeats))
			for _, sql := range driverSeries {
				cmd.Args = append(cmd.Args, placeholders(sql))
			}

			cmd.Dir = "testdata/series"
			cmd.Env = append(env, "PATH="+os.Getenv("PATH"))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		})
	}

	for _, module := range []string{"psycopg", "psycopg2"} {
		t.Run(module, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), clientenv.Python(t), "series.py", module)
			run(t, cmd, strings.NewReplacer("?", "%s").Replace)
		})
	}

	t.Run("node-postgres", func(t *testing.T) {
		node, modules := clientenv.Node(t)
		run(t, exec.CommandContext(t.Context(), node, "series.js"), numbered, "NODE_PATH="+modules)
	})

	t.Run("JDBC", func(t *testing.T) {
		const jar = "/usr/share/java/postgresql.jar"
		cmd := exec.CommandContext(t.Context(), "java", "-cp", jar, "Series.java")
		if _, err := os.Stat(jar); err != nil || cmd.Err != nil {
			testskip.Missing(t, testskip.Clients, fmt.Errorf("JDBC needs java and %s", jar))
		}
		run(t, cmd, strings.Clone)
	})
}
