package connstring

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/e2e/harness/testskip"
)

// formats has valid and mistyped connection strings. The password replaces %s.
var formats = []string{
	"postgres://u:%s@localhost/db", "postgres://u:%s@localhost?sslmode=disable",
	"postgres://u:%s@localhost:1,localhost:2/db",
	"postgres://localhost/db?password=%s", "postgres://localhost?password=%s", "postgres://localhost/db&password=%s",
	"postgres://localhost&password=%s", "postgres://localhost/db?user=u?password=%s",
	"postgres://localhost/db?sslpassword=%s",
	"postgres://localhost/db?search_path=a?password=%s", "postgres://localhost/db password=%s",
	"postgre://u:%s@localhost/db?a=b",
	"u:%s@localhost/db", "dbname=postgres://u:%s@localhost", "user=u:%s@localhost", "host=u:%s@localhost",
	"host=localhost password=%s", "host=localhost password='%s'", "host=localhost password = %s dbname=db",
	"host=localhost sslpassword=%s",
	"host=localhost;password=%s", "host=/tmp,password=%s", "host=localhost dbname= sslpassword=%s",
	"host=localhost dbname= pwd=%s",
	"host=localhost Password=%s", "host=localhost dbname='db password=%s", "host=localhost options='-c password=%s'",
	"host=localhost sslrootcert=postgres://u:%s@localhost",
}

func init() {
	for key := range strings.FieldsSeq(
		`host port user dbname service sslmode sslrootcert sslkey connect_timeout application_name timezone
		options target_session_attrs channel_binding require_auth min_protocol_version work_mem`) {
		formats = append(formats, "host=localhost "+key+"= password=%s")
	}
}

// randomPassword returns words that start with "zq" or "77", joined by characters that would need escaping.
func randomPassword(rng *rand.Rand) string {
	const special = `@/#%?:,&= '\[;"é`
	var b strings.Builder
	for i := range 1 + rng.IntN(4) {
		if i > 0 {
			b.WriteRune([]rune(special)[rng.IntN(len([]rune(special)))])
		}
		b.WriteString([]string{"zq", "zqLonger", "777", "zq" + strings.Repeat("a", 70)}[rng.IntN(4)])
	}

	return b.String()
}

// printed returns everything that a tool could print for a connection string, if the server repeats all that it gets.
func printed(text string) string {
	c, err := pgconn.ParseConfig(text)
	if err != nil {
		return Reason(err)
	}

	s := Show(text, c)
	echo := fmt.Sprintf("database \"%.63s\" role %q %s:%d", c.Database, c.User, c.Host, c.Port)
	for _, f := range c.Fallbacks {
		echo += fmt.Sprintf(" %s:%d", f.Host, f.Port)
	}

	for key, value := range c.RuntimeParams {
		echo += fmt.Sprintf(" parameter \"%.63s\": %q", strings.ToLower(key), value)
	}

	return fmt.Sprint(s.User, s.Database, s.Host, s.Port, s.Hide(echo))
}

func leaks(text string) bool { return strings.Contains(text, "zq") || strings.Contains(text, "777") }

func TestPasswordIsNeverShown(t *testing.T) {
	testskip.Sequential(t)

	for seed := range testskip.Seeds(t, testskip.Count(t, 40, 400)) {
		password := randomPassword(rand.New(rand.NewPCG(seed, 0)))
		for _, format := range formats {
			text := fmt.Sprintf(format, password)
			if shown := printed(text); leaks(shown) {
				t.Fatalf("seed %d: %s shows %s", seed, text, shown)
			}
			if strings.Contains(format, "pwd") {
				continue
			}

			for _, args := range [][]string{{"sync", text}, strings.Fields("sync --from " + text + " --check")} {
				for _, arg := range args {
					for piece := range strings.SplitSeq(arg, ",") {
						if shown := HideArguments(fmt.Sprintf("unexpected argument %q", piece), args); leaks(shown) {
							t.Fatalf("seed %d: %q shows %s", seed, args, shown)
						}
					}
				}
			}
		}
	}
}

func TestOrdinaryNamesAreShown(t *testing.T) {
	const message = `password authentication failed for user "postgres" in "shop" at 127.0.0.1:5432`
	for text, want := range map[string]string{
		"postgres://postgres:postgres@127.0.0.1/shop":                   "postgres shop 127.0.0.1 5432",
		"postgres://me%40corp:a%40b@[::1]:7/a&b?password=a@b":           "me@corp a&b ::1 7",
		"host=/run/a@b user=me@corp password='a b' dbname=password":     "me@corp password /run/a@b 5432",
		"host=db_1.example user=u password=shop dbname=shop work_mem=9": "u shop db_1.example 5432",
		"host=localhost user=u dbname=a=b options=-csearch_path=shop":   "u a=xxxxx localhost 5432",
	} {
		c, err := pgconn.ParseConfig(text)
		if err != nil {
			t.Fatal(err)
		}

		s := Show(text, c)
		if fmt.Sprintln(s.User, s.Database, s.Host, s.Port) != want+"\n" || s.Hide(message) != message {
			t.Errorf("%s: got %+v and %s", text, s, s.Hide(message))
		}
	}

	for name, want := range map[string]string{
		"a&b=c":           "a&b=c",
		"a:b@c":           "a:b@c",
		"shop&password=x": "shop&password=xxxxx",
	} {
		if got := Name(name); got != want {
			t.Errorf("Name(%q) = %q, want %q", name, got, want)
		}
	}

	args := []string{"serve", "--password-file=secret", "--listen", "localhost:1",
		"--archive", "postgres://me@localhost:5/shop", "--bad"}
	if line := strings.Join(args, " "); HideArguments(line, args) != line {
		t.Errorf("got %s", HideArguments(line, args))
	}
}

// A usage error quotes an argument that no parser of connection strings has seen.
func TestMistypedKeywordInAnArgument(t *testing.T) {
	for _, arg := range []string{
		"host=h pasword=Hunter2",
		"host=h pwd=Hunter2",
		"host=h password:Hunter2",
		"host=h password Hunter2",
		"user=apppassword=Hunter2",
		"postgres://h/db?user=app:Hunter2",
		"postgres://app;Hunter2@h/db",
	} {
		got := HideArguments("unexpected argument "+arg, []string{"sync", arg})
		if strings.Contains(got, "Hunter2") || !strings.HasPrefix(got, "unexpected argument ") {
			t.Errorf("%s: %s", arg, got)
		}
	}

	const safe = "cannot read /etc/secret"
	if got := HideArguments(safe, []string{"--auth", "password", "--password-file", "/etc/secret"}); got != safe {
		t.Error(got)
	}
}

func TestHideInName(t *testing.T) {
	for text, want := range map[string]string{
		"postgres://joe:secret@localhost/shop":          "postgres://joe:xxxxx@localhost/shop",
		"postgres://joe:1secr":                          "postgres://joe:xxxxx",
		`database "postgres://joe:secr" does not exist`: `database "postgres://joe:xxxxx" does not exist`,
		"postgres://localhost:5432/shop":                "postgres://localhost:5432/shop",
		"postgres://[::1]:5432":                         "postgres://[::1]:5432",
	} {
		if got := HideInName(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
