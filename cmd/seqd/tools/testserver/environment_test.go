package testserver

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestEnvironment(t *testing.T) {
	const (
		place    = "me@127.0.0.1:7/app"
		keywords = "host=127.0.0.1 port=7 dbname='app' user='me'"
		kept     = "(kept)"
	)
	to := address{port: "7", user: "me", database: "app"}
	always := to.environment(nil)
	if want := "DATABASE_URL=postgresql://" + place + " PGDATABASE=app PGHOST=127.0.0.1 PGPORT=7 PGSSLMODE=disable PGUSER=me"; strings.Join(always, " ") != want {
		t.Errorf("got %q, want %s", always, want)
	}
	for inherited, want := range map[string]string{
		"PGHOST=/tmp": "", "PGHOSTADDR=127.0.0.2": "", "PGSERVICE=live": "", "PGSERVICEFILE=f": "", "PGCLUSTER=15/main": "",
		"PGPASSWORD=x": "", "PGSSLMODE=require": "", "PGSSLROOTCERT=system": "", "PGTARGETSESSIONATTRS=standby": "", "PGUSERNAME=u": "",
		"DATABASE_URL=sqlite:///db": "", "DATABASE_URL=": "",

		"DATABASE_URL=postgresql+asyncpg://u:p@127.0.0.2/live?host=/tmp":        "DATABASE_URL=postgresql+asyncpg://" + place,
		"TEST_DATABASE_URL=postgres:///live":                                    "TEST_DATABASE_URL=postgres://" + place,
		`DIRECT_URL="postgresql://127.0.0.2/live"`:                              `DIRECT_URL="postgresql://` + place + `"`,
		"PRISMA=postgres://127.0.0.2/live?sslmode=require&schema=app&host=/tmp": "PRISMA=postgres://" + place + "?schema=app",
		"RESULT_BACKEND=db+postgresql://127.0.0.2/live":                         "RESULT_BACKEND=db+postgresql://" + place,
		"PYTEST_ADDOPTS=--db=postgres://127.0.0.2/live -q":                      "PYTEST_ADDOPTS=--db=postgres://" + place + " -q",
		`CONFIG={"a":"postgres:///a","b":"postgres:///b"}`:                      `CONFIG={"a":"postgres://` + place + `","b":"postgres://` + place + `"}`,
		"DSN=host=127.0.0.2 port=5432":                                          "DSN=" + keywords,
		"DSN=user=u password='a b' host = 127.0.0.2":                            "DSN=" + keywords,
		"DB=Database=live; Host=127.0.0.2":                                      "DB=Host=127.0.0.1;Port=7;Database=app;Username=me",
		"DB=Server=127.0.0.2;Port=5432;User Id=u":                               "DB=Host=127.0.0.1;Port=7;Database=app;Username=me",
		"URLS=postgres:///a?schema=a,postgres://127.0.0.2/live":                 "URLS=postgres://" + place,
		"TAGS=env=ci service=web":                                               kept, "TAGS=host=runner": kept, "DB=Server=127.0.0.2;Database=live": kept,
		"DBHOST=127.0.0.2":   "DBHOST=127.0.0.1 DBPORT=7",
		"SQL_PORT=5432":      "SQL_PORT=7",
		"DB_SSLMODE=require": "DB_SSLMODE=disable",
		"SPRING_DATASOURCE_URL=jdbc:postgresql://127.0.0.2/live": "SPRING_DATASOURCE_URL=jdbc:postgresql://127.0.0.1:7/app?user=me",
		"DSN=user=u dbname=live":                                 "DSN=" + keywords,
		"DSN=host=127.0.0.2 user=u":                              "DSN=" + keywords,
		"DSN=service=live":                                       "DSN=" + keywords,
		"DSN=pgsql:host=127.0.0.2;dbname=live":                   "DSN=pgsql:" + keywords,
		"DB=Host=127.0.0.2;Database=live":                        "DB=Host=127.0.0.1;Port=7;Database=app;Username=me",
		"DB_HOST=127.0.0.2":                                      "DB_HOST=127.0.0.1 DB_PORT=7",
		"POSTGRES_DB=live":                                       "POSTGRES_DB=app",
		"TEST_DATABASE_USER=u":                                   "TEST_DATABASE_USER=me",

		"PGTZ=UTC": kept, "PGOPTIONS=-c search_path=app": kept, "PGAPPNAME=tests": kept, "PGP_KEY=k": kept, "REDIS_URL=redis://127.0.0.2": kept,
		"MONGO_DB_HOST=127.0.0.2": kept, "URL=perfecto://127.0.0.2": kept, "OTEL_RESOURCE_ATTRIBUTES=service=web,team=a": kept,
		"DSN=mysql:host=127.0.0.2;dbname=live": kept, "LABELS=host=a,team=b": kept, "PATH=/usr/lib/postgresql/15/bin": kept,
	} {
		if want == kept {
			want = inherited
		}
		all := to.environment([]string{inherited})
		added := slices.DeleteFunc(slices.Clone(all), func(entry string) bool { return slices.Contains(always, entry) })
		if got := strings.Join(added, " "); got != want || len(all) < len(always) {
			t.Errorf("%s: got %q, want %q", inherited, got, want)
		}
	}
}

func TestOddNamesSurviveInConnectionStrings(t *testing.T) {
	to := address{port: "7", user: "a:b@c d", database: `x/y?z='\+%é`}
	for _, text := range []string{to.url("postgresql", ""), to.keywords("dbname=x")} {
		if c, err := pgconn.ParseConfig(text); err != nil || c.User != to.user || c.Database != to.database || c.Port != 7 {
			t.Errorf("%s: got %+v, %v", text, c, err)
		}
	}
}
