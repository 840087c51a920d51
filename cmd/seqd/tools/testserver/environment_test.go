package testserver

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// temporary is the server to which the tests redirect.
var temporary = target{port: "7", user: "me", password: "PW", database: "app", serviceFile: "file"}

func environmentFor(s sources, to target) []string {
	var inherited []string
	for _, v := range s.inherited {
		inherited = append(inherited, v.name+"="+v.value)
	}
	return readings{s}.overrides(to).environment(inherited)
}

// withCommand returns the readings for a command line. The text after "-c " is one argument.
func withCommand(s sources, line string) readings {
	before, script, hasScript := strings.Cut(line, " -c ")
	words := strings.Fields(before)
	if hasScript {
		words = append(words, "-c", script)
	}

	s.command = newInvocation(words, sources{inherited: s.inherited}.value)
	return readings{s}
}

func TestEnvironment(t *testing.T) {
	const (
		place    = "me:PW@127.0.0.1:7/app"
		keywords = "host=127.0.0.1 port=7 dbname='app' user='me' password=PW"
		npgsql   = "Host=127.0.0.1;Port=7;Database=app;Username=me;Password=PW"
		kept     = "(kept)"
	)

	always := environmentFor(sources{}, temporary)
	want := "DATABASE_URL=postgresql://" + place +
		" PGDATABASE=app PGHOST=127.0.0.1 PGPASSWORD=PW PGPORT=7 PGSSLMODE=disable PGUSER=me"
	if strings.Join(always, " ") != want {
		t.Errorf("got %q, want %s", always, want)
	}

	for inherited, want := range map[string]string{
		"PGHOST=/tmp": "", "PGHOSTADDR=127.0.0.2": "", "PGSERVICE=live": "",
		"PGSERVICEFILE=f": "", "PGCLUSTER=15/main": "",
		"PGPASSWORD=x": "", "PGSSLMODE=require": "", "PGSSLROOTCERT=system": "",
		"PGTARGETSESSIONATTRS=standby": "", "PGUSERNAME=u": "",
		"DATABASE_URL=sqlite:///db": "", "DATABASE_URL=": "",

		"DATABASE_URL=postgresql+asyncpg://u:p@127.0.0.2/live?host=/tmp": "DATABASE_URL=postgresql+asyncpg://" +
			place,
		"TEST_DATABASE_URL=postgres:///live": "TEST_DATABASE_URL=postgres://" +
			place,
		`DIRECT_URL="postgresql://127.0.0.2/live"`: `DIRECT_URL="postgresql://` + place +
			`"`,
		"PRISMA=postgres://127.0.0.2/live?sslmode=require&schema=app&host=/tmp": "PRISMA=postgres://" + place +
			"?schema=app",
		"RESULT_BACKEND=db+postgresql://127.0.0.2/live": "RESULT_BACKEND=db+postgresql://" +
			place,
		"PYTEST_ADDOPTS=--db=postgres://127.0.0.2/live -q": "PYTEST_ADDOPTS=--db=postgres://" +
			place + " -q",
		`CONFIG={"a":"postgres:///a","b":"postgres:///b"}`: `CONFIG={"a":"postgres://` + place +
			`","b":"postgres://` + place + `"}`,
		"DSN=host=127.0.0.2 port=5432":                          "DSN=" + keywords,
		"DSN=user=u password='a b' host = 127.0.0.2":            "DSN=" + keywords,
		"DB=Database=live; Host=127.0.0.2":                      "DB=" + npgsql,
		"DB=Server=127.0.0.2;Port=5432;User Id=u":               "DB=" + npgsql,
		"URLS=postgres:///a?schema=a,postgres://127.0.0.2/live": "URLS=postgres://" + place,
		"TAGS=env=ci service=web":                               kept, "TAGS=host=runner": kept,
		"DB=Server=127.0.0.2;Database=live;User Id=sa": kept, "DB=Server=127.0.0.2,1433;Database=live": kept,
		"DB=server=a;mode=b": kept,
		"DB=Server=127.0.0.2;Database=live;Trusted_Connection=True": kept,
		"DSN=dbi:mysql:host=127.0.0.2;database=live":                kept,

		"DB=Server=127.0.0.2;Database=live;User Id=u;Password=\"a;b\";Search Path=app;SSL Mode=Require": "DB=" +
			npgsql + ";Search Path=app",
		"DB=Host=127.0.0.2;Database=live;SSL Mode=Disable": "DB=" +
			npgsql + ";SSL Mode=Disable",
		"DB=Server=127.0.0.2;Database=live;Uid=u;Pwd=p":          kept,
		"RUN=NODE_ENV=test node s.js --host=0.0.0.0 --port=3000": kept,
		"DSN=host=127.0.0.2 dbname=live password=a;b=c": "DSN=" +
			keywords,
		"URL=postgres://127.0.0.2/live?%70ort=5432": "URL=postgres://" + place,
		"DSN=dbi:Pg:dbname=live": "DSN=dbi:Pg:" +
			keywords,
		"DSN=dbi:Pg:db=live;host=127.0.0.2;options='-c a=b;c'": "DSN=dbi:Pg:" +
			keywords + " options='-c a=b;c'",
		"DSN=host=127.0.0.2 user=u sslmode=disable TimeZone=Asia/Tokyo sslrootcert=f": "DSN=" +
			keywords + " sslmode=disable TimeZone=Asia/Tokyo",
		"DSN=host=127.0.0.2 user=u options='-c search_path=a,b;x=y' sslmode=verify-full": "DSN=" +
			keywords + " options='-c search_path=a,b;x=y'",
		"URL=postgres://127.0.0.2/live?sslmode=disable&socket_timeout=5&password=p": "URL=postgres://" +
			place + "?sslmode=disable&socket_timeout=5",
		"URL=postgres://127.0.0.2/live?target_session_attrs=standby&channel_binding=require&ssl=true": "URL=postgres://" + place,
		"SPRING_DATASOURCE_URL=jdbc:postgresql://127.0.0.2/live": "SPRING_DATASOURCE_URL=" +
			"jdbc:postgresql://127.0.0.1:7/app?user=me&password=PW",
		"DSN=user=u dbname=live": "DSN=" +
			keywords,
		"DSN=host=127.0.0.2 user=u": "DSN=" +
			keywords,
		"DSN=service=live": "DSN=" +
			keywords,
		"DSN=pgsql:host=127.0.0.2;dbname=live": "DSN=pgsql:" +
			keywords,
		"DB=Host=127.0.0.2;Database=live": "DB=" + npgsql,

		"URL=postgres://127.0.0.2/live?sslmode=prefer&schema=a": "URL=postgres://" + place + "?schema=a",
		"URL=postgres://127.0.0.2/live?sslmode=allow":           "URL=postgres://" + place,
		"URL=postgres://127.0.0.2/live?sslmode=off":             "URL=postgres://" + place,
		"MYSQL_URL=Server=127.0.0.2;Database=live":              kept,

		"PGTZ=UTC": kept, "PGOPTIONS=-c search_path=app": kept, "PGAPPNAME=tests": kept,
		"PGP_KEY=k": kept, "REDIS_URL=redis://127.0.0.2": kept,
		"MONGO_DB_HOST=127.0.0.2": kept, "URL=perfecto://127.0.0.2": kept,
		"OTEL_RESOURCE_ATTRIBUTES=service=web,team=a": kept,
		"DSN=mysql:host=127.0.0.2;dbname=live":        kept, "LABELS=host=a,team=b": kept,
		"PATH=/usr/lib/postgresql/15/bin": kept,
	} {
		if want == kept {
			want = inherited
		}
		all := environmentFor(newSources([]string{inherited}, nil), temporary)
		added := slices.DeleteFunc(slices.Clone(all), func(entry string) bool { return slices.Contains(always, entry) })
		if got := strings.Join(added, " "); got != want || len(all) < len(always) {
			t.Errorf("%s: got %q, want %q", inherited, got, want)
		}
	}
}

func TestOddNamesSurviveInConnectionStrings(t *testing.T) {
	to := address{port: "7", user: "a:b@c d", password: "PW", database: `x/y?z='\+%é`}
	redirected, _ := to.redirect("dbname=x user=y")
	for _, text := range []string{to.url("postgresql", nil), redirected} {
		c, err := pgconn.ParseConfig(text)
		if err != nil || c.User != to.user || c.Password != "PW" || c.Database != to.database || c.Port != 7 {
			t.Errorf("%s: got %+v, %v", text, c, err)
		}
	}
}

// parts returns the values of some variables in an environment. A missing one is shown as "-".
func parts(environment []string, names string) string {
	var values []string
	for name := range strings.FieldsSeq(names) {
		value := "-"
		for _, entry := range environment {
			if rest, ok := strings.CutPrefix(entry, name+"="); ok {
				value = rest
			}
		}
		values = append(values, value)
	}

	return strings.Join(values, " ")
}

// sourcesOf returns the sources for an environment and a .env file, each given as assignments with spaces between them.
func sourcesOf(environment, dotenv string) sources {
	variables := findVariables(strings.ReplaceAll(dotenv, " ", "\n"), ".env", false)
	return newSources(strings.Fields(environment), lastOfEach(variables))
}

func TestAddressIsRedirectedAsAWhole(t *testing.T) {
	const whole, untouched = "127.0.0.1 7 app me", "- - - -"
	for _, c := range []struct{ environment, dotenv, names, want string }{
		{"DB_NAME=test", "", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"DBHOST=127.0.0.2", "", "DBHOST DBPORT DBDATABASE DBUSERNAME", whole},
		{"TEST_DB_NAME=test", "", "DB_HOST DB_PORT TEST_DB_NAME DB_USER", whole},
		{"POSTGRES_DB=test", "", "DB_HOST DATABASE_PORT POSTGRES_DB POSTGRES_USER", whole},
		{"POSTGRES_DB=test", "SQL_HOST=127.0.0.2", "SQL_HOST SQL_PORT POSTGRES_DB SQL_USER", whole},
		{"PGDATABASE=test", "DB_HOST=127.0.0.2 DB_PORT=5432", "DB_HOST DB_PORT PGDATABASE PGUSER", whole},
		{"DB_HOST=127.0.0.2:5432 SQL_HOST=::1", "", "DB_HOST DB_PORT SQL_HOST", "127.0.0.1:7 7 127.0.0.1"},
		{"URL=postgres:///live?schema=${S}", "S=a", "URL", "postgres://me:PW@127.0.0.1:7/app?schema=a"},
		{"DB_HOST=127.0.0.2 DB_PASSWORD=x", "DB_PASS=x", "DB_PASSWORD DB_PASS DB_PWD", "PW PW -"},
		{"DB_SSLMODE=require", "", "DB_SSLMODE", "disable"},
		{"", "URL=postgres://127.0.0.2:5432", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"", "URL=postgres://127.0.0.2/${DB_NAME}", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"PGSERVICE=test", "PGSERVICE=live PGHOSTADDR=127.0.0.2", "PGSERVICE PGSERVICEFILE PGHOSTADDR",
			"seqd file 127.0.0.1"},
		{"", "DB_HOST=127.0.0.2 DB_NAME=other", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"", "DB_HOST=mysql DB_PORT=5432", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"DB_HOST=127.0.0.2", "DB_CONNECTION=sqlite", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"", "URL=postgres://127.0.0.2/other?schema=a", "URL", "postgres://me:PW@127.0.0.1:7/app?schema=a"},
		{"", "DATABASE_URL=postgres://127.0.0.2/other?schema=a", "DATABASE_URL", "postgresql://me:PW@127.0.0.1:7/app"},
		{"URL=", "URL=postgres://127.0.0.2/other", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"", "DB_URL=sqlite:// DB_PORT=1", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"DB_HOST=", "", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"", "DB_CONNECTION=sqlite DB_PORT=5432", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"DB_DRIVER=pg", "DB_CONNECTION=sqlite DB_PORT=1", "DB_HOST DB_PORT DB_NAME DB_USER", whole},
		{"", "DB_CONNECTION=sqlite TEST_DB_PORT=1", "TEST_DB_HOST TEST_DB_PORT DB_PORT", "127.0.0.1 7 -"},
		{"", "DB_HOST=127.0.0.2 DB_PORT=1 DB_NAME=live A_DB_HOST=${DB_HOST} A_DB_PORT=${DB_PORT} A_DB_NAME=$DB_NAME",
			"A_DB_HOST A_DB_PORT A_DB_NAME", "127.0.0.1 7 app"},
		{"", "DB_HOST=127.0.0.2 DB_PORT=1 A_DB_ADDR=$DB_HOST:$DB_PORT", "A_DB_ADDR", "127.0.0.1:7"},

		{"", "POSTGRES_DB=a POSTGRES_PASSWORD=x DB_PASSWORD=x", "POSTGRES_PASSWORD DB_PASSWORD POSTGRES_PORT", "- - 7"},
		{"", "POSTGRES_HOST=127.0.0.2 POSTGRES_PASSWORD=x", "POSTGRES_PASSWORD", "PW"},
		{"DB_HOST=127.0.0.2 DB_PASSWORD_FILE=f", "", "DB_PASSWORD DB_PASSWORD_FILE", "- f"},
		{"", "S=postgres URL=${S}://127.0.0.2/other", "S URL", "- postgres://me:PW@127.0.0.1:7/app"},
		{"", "A=postgres://127.0.0.2 URL=${A}/other", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"", "URL=${DATABASE_URL:-postgres://127.0.0.2/live}", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"", "PGPORT=5432 URL=postgres://localhost:$PGPORT/live", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"", "URL=jdbc:postgresql:live", "URL", "jdbc:postgresql://127.0.0.1:7/app?user=me&password=PW"},

		{"URL=sqlite://", "URL=postgres://127.0.0.2/other", "URL", "sqlite://"},
		{"", "URL=postgres://$PGHOST:${PGPORT}/shadow", "URL", "postgres://me:PW@127.0.0.1:7/shadow"},
		{"", "URL=postgres://u@$PGHOST:$PGPORT/a-b?sslmode=disable", "URL",
			"postgres://u:PW@127.0.0.1:7/a-b?sslmode=disable"},
		{"DB_PORT=1", "URL=postgres://localhost:$DB_PORT/shadow", "URL", "postgres://me:PW@127.0.0.1:7/shadow"},
		{"", "URL=postgres://$PGHOST:$PGPORT/live?port=1", "URL", "postgres://me:PW@127.0.0.1:7/app"},
		{"DB_PORT=3306", "", "DB_HOST DB_PORT DB_NAME DB_USER", "- 3306 - -"},
		{"POSTGRES_USER=u", "DB_HOST=127.0.0.2 DB_PORT=3306 DB_NAME=other",
			"DB_HOST DB_PORT DB_NAME DB_USER", untouched},
		{"PGHOST=127.0.0.2 MONGO_DB_NAME=x", "", "DB_HOST DB_PORT DB_NAME DB_USER", untouched},
		{"POSTGRES_HOST=127.0.0.2 POSTGRES_DB=test", "", "DB_HOST DB_PORT DB_NAME DB_USER", untouched},
	} {
		environment := environmentFor(sourcesOf(c.environment, c.dotenv), temporary)
		if got := parts(environment, c.names); got != c.want {
			t.Errorf("with %q and the file %q, %s are %q, want %q", c.environment, c.dotenv, c.names, got, c.want)
		}
	}
}

func TestOtherVariablesInFilesAreLeftAlone(t *testing.T) {
	always := environmentFor(sources{}, temporary)
	for _, dotenv := range []string{
		"A=mysql://127.0.0.2/live B=redis://127.0.0.2 C=sqlite:///db D=jdbc:mysql://127.0.0.2/live E=${A}",
		"SECRET=x HOST=127.0.0.2 PORT=8000 DB_PASSWORD=x REDIS_HOST=127.0.0.2 REDIS_PORT=6379 REDIS_DB=1",
		"A=Host=127.0.0.2;Port=3306;Database=live MYSQL_DSN=Host=127.0.0.2;Database=live",
		"DB_CONNECTION=mysql DB_HOST=127.0.0.2 DB_DATABASE=live TEST_DB_NAME=test",
		"DB_ENGINE=django.db.backends.sqlite3 DB_NAME=live",
		"DB_HOST=127.0.0.2 DB_PORT=${P} DB_NAME=live P=3306",
		"DB_HOST=127.0.0.2:3306 DB_NAME=live",
		"DB_HOST=mysql DB_NAME=live",
		"DB_URI=mongodb://127.0.0.2 DB_NAME=live",
		"DB_NAME=app.sqlite3",
		"DB_DATABASE=:memory:",
		"DB_CONNECTION=sqlite DB_PORT=5432 DB_DATABASE=:memory:",
		"VECTOR_DB_HOST=localhost VECTOR_DB_PORT=6333 VECTOR_DB_NAME=docs",
		"NEO4J_DB_HOST=localhost NEO4J_DB_NAME=neo4j GRAPH_DB_PORT=7687 GRAPH_DB_NAME=neo4j",
		"POSTGRES_HOST_PORT=127.0.0.1:5432",
		"CACHE_DB_HOST=127.0.0.2 CACHE_DB_PORT=6379 CACHE_DB_NAME=0",
	} {
		s := sourcesOf("", dotenv)
		if got := environmentFor(s, temporary); !slices.Equal(got, always) {
			t.Errorf("%s: got %q", dotenv, got)
		}
		if got := (readings{s}).remaining(s.overrides(temporary)); got != nil {
			t.Errorf("%s: got %q", dotenv, got)
		}
	}
}

func TestOwnDatabaseAddsNoNameOrUser(t *testing.T) {
	to := temporary
	to.hasOwnDatabase = true

	for _, c := range []struct{ environment, dotenv, want string }{
		{"DB_HOST=127.0.0.2", "", "127.0.0.1 7 - - app"},
		{"DB_HOST=127.0.0.2", "DB_NAME=shop DB_USER=u", "127.0.0.1 7 - - app"},
		{"DB_NAME=live", "", "127.0.0.1 7 app - app"},
	} {
		environment := environmentFor(sourcesOf(c.environment, c.dotenv), to)
		if got := parts(environment, "DB_HOST DB_PORT DB_NAME DB_USER PGDATABASE"); got != c.want {
			t.Errorf("with %q and the file %q: got %q, want %q", c.environment, c.dotenv, got, c.want)
		}
	}
}

func TestReferencesInFile(t *testing.T) {
	const (
		old    = "postgresql+asyncpg://${U}:${P}@${H}/${N}"
		url    = "postgresql+asyncpg://me:PW@127.0.0.1:7/app"
		npgsql = "Host=127.0.0.1;Port=7;Database=app;Username=me;Password=PW"
		kept   = "-"
	)

	for dotenv, want := range map[string]string{
		"X=" + old + "?schema=${S}&sslmode=prefer S=blog":   url + "?schema=blog",
		"X=" + old + "?schema=$EXPORTED EXPORTED=file":      url + "?schema=shell",
		"X=" + old + "?a=${A:-${B:-b}}&c=${C-c}":            url + "?a=b&c=c",
		"X=" + old + "?a=${MISSING}&b=$(whoami)":            url,
		"X=" + old + "?a=${A} A=$A$A$B B=$A":                url,
		"X=" + old + "?${Q} Q=port=1&sslmode=require&a=b":   url + "?a=b",
		"X=" + old + "?application_name=${PGDATABASE}":      url + "?application_name=app",
		"X=" + old + "?search_path=$user,a":                 url + "?search_path=$user,a",
		"X=${Y:-" + old + "}":                               url,
		`X=["` + old + `","pa$word"]`:                       `["` + url + `","pa$word"]`,
		"X=postgresql+asyncpg://u:${P:?missing}@${H}/${N?}": url,

		"X=Server=127.0.0.2;Database=${N};Username=maria":      npgsql,
		"X=Server=127.0.0.2;Database=${N};Username=$U U=root":  npgsql,
		"X=Server=127.0.0.2;Port=$P;Database=$N;User=u P=5432": npgsql,
		"X=Server=127.0.0.2;Database=${MARIANA_DB}":            npgsql,
		"X=Server=127.0.0.2;Port=6432;Database=$N;User=u":      npgsql,
		"X=Server=127.0.0.2;Database=${POSTGRES_DB};User=u":    npgsql,
		"X=Server=127.0.0.2;Database=${N};User=u":              kept,
		"X=Server=127.0.0.2;Database=${MYSQL_DATABASE}":        kept,
		"X=Server=127.0.0.2;Port=${P};Database=${N} P=3306":    kept,
		"X=Server=127.0.0.2;Port=3306;Password=54321":          kept,
		"X=Server=127.0.0.2;Database=${N};SslMode=None":        kept,
	} {
		if got := parts(environmentFor(sourcesOf("EXPORTED=shell", dotenv), temporary), "X"); got != want {
			t.Errorf("%s: got %q, want %q", dotenv, got, want)
		}
	}
}

func TestRemaining(t *testing.T) {
	const url = "=postgres://u:secret@127.0.0.2:5432/live "
	const complete = "DB_HOST=127.0.0.2 DB_PORT=5432 DB_NAME=live DB_PASSWORD=secret "
	const unusual = "APP_DB_HOST=127.0.0.2 APP_DB_PORT=5432 APP_DB_NAME=live APP_DB_PASSWORD=secret "
	const both = `APP_DB_HOST="$PGHOST" APP_DB_PORT=$PGPORT`

	for _, c := range []struct{ environment, dotenv, command, want string }{
		{"", "a.b" + url + "c-d" + url, "pytest --a.b=1 aa.b=1", "a.b c-d"},
		{"", unusual, "", "APP_DB_HOST"},
		{unusual, unusual, "", "APP_DB_HOST"},
		{"", unusual, "echo APP_DB_HOST=$APP_DB_HOST", "APP_DB_HOST"},
		{"", unusual, "env APP_DB_PORT=1", "APP_DB_HOST"},
		{"", unusual, "sh -c APP_DB_HOST=$PGHOST pytest", "APP_DB_HOST"},
		{"", "APP_DB_PORT=5433 APP_DB_NAME=live", "", "APP_DB_PORT"},
		{"", "DB_ADDR=127.0.0.1:5432", "", "DB_ADDR"},
		{"", "RDS_HOSTNAME=127.0.0.2 RDS_PORT=5432", "", "RDS_HOSTNAME"},
		{"", "DB_HOST_TEST=127.0.0.2 DB_PORT_TEST=5432", "", "DB_HOST_TEST"},
		{"", "db_host=127.0.0.2 db_port=5432", "", "db_host"},
		{"APP_DB_HOST=", unusual, "", "APP_DB_HOST"},
		{"", complete + "DB_PORT_TEST=1 DB_NAME_TEST=live", "", "DB_PORT_TEST"},

		{"", unusual, "sh -c " + both + " migrate && pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c " + both + "; pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c migrate; export " + both + "; pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c (export " + both + "; migrate); pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c export " + both + " | pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c export APP_DB_HOST=$MISSING; pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c echo " + both, "APP_DB_HOST"},
		{"", unusual, "env APP_DB_HOST= APP_DB_PORT= pytest", "APP_DB_HOST"},
		{"", "a.b" + url, "env a.b=x sh -c pytest", "a.b"},
		{"", "a.b" + url, "env a.b=x npm test", "a.b"},
		{"", "a.b" + url, "sh -c a.b=x pytest", "a.b"},

		{"", "A" + url, "sh -c set -a; . ./.env; pytest", "A"},
		{"A=x", "A" + url, "bash -c if [ -f .env ]; then source '.env'; fi; pytest", "A"},
		{"", complete, "sh -c export $(grep -v '^#' .env | xargs) && pytest", "DB_HOST DB_PORT"},
		{"", "A" + url + "B" + url, "sh -c env -i B=$B pytest", "A"},
		{"", "PGHOST=localhost PGPORT=5432", "sh -c . ./.env; pytest", "PGPORT"},
		{"", unusual, "sh -c export " + both + "; . ./.env; pytest", "APP_DB_HOST"},
		{"", "DB_PORT=1 A=postgres://localhost:$DB_PORT/a", "sh -c . ./.env; pytest", "DB_PORT A"},

		{"", "A" + url, "bash -c set -a; source <(grep -v '^#' .env); pytest", "A"},
		{"", "A" + url + "B" + url, "sh -c export $(grep -v B .env | xargs); pytest", "A"},
		{"", "A" + url, "sh -c . ./.env; export $(grep -v A .env); pytest", "A"},
		{"", "POSTGRES_PORT=5432 POSTGRES_DB=live", "sh -c . ./.env; pytest", "POSTGRES_PORT"},
		{unusual, unusual, "sh -c psql -h $APP_DB_HOST && " + both + " pytest", "APP_DB_HOST"},
		{"", "PGPORT=5432", "sh -c . ./.env; dropdb a; PGPORT=1 pytest", "PGPORT"},
		{"", unusual, "sh -c env -u APP_DB_HOST migrate; pytest", "APP_DB_HOST"},
		{"", unusual, "sh -c createdb a && export " + both + "; pytest", "APP_DB_HOST"},
		{"", "A" + url, "sh -c export $(grep -v '^ *#' .env); pytest", "A"},
		{"", "A" + url, "sh -c export $(grep -Ev '^#|=$' .env); pytest", "A"},
		{"", "A" + url, "sh -c export $(grep -v 'A|B' .env); pytest", "A"},
		{"", "A" + url, "sh -c export $(cat .env | grep -Ev '^$|^A=' | xargs); pytest", ""},
		{"", unusual, "sh -c createdb a &&\nexport " + both + " && pytest", ""},
		{"", "A" + url, "sh -c . ./.env; export A=$DATABASE_URL; migrate; A=postgres://$PGHOST:$PGPORT/b pytest", ""},
		{"", "A" + url, "foreman start web -e other", ""},
		{"", "A" + url, "env-cmd -e test jest", ""},

		{"", "A" + url, "dotenv run -- pytest -f x", "A"},
		{"", "A" + url, "python3 -m dotenv --file ./.env run pytest", "A"},
		{"", "A" + url, "pipenv run pytest", "A"},
		{"", "A" + url, "bundle exec foreman run rake -e x", "A"},
		{"", "A" + url, "foreman run --env=other,.env rake", "A"},
		{"", "A" + url, "npx env-cmd jest -f x", "A"},
		{"", "A" + url, "env-cmd -x -- jest -f x", "A"},

		{"", "A" + url, "dotenv run --no-override pytest", ""},
		{"", "A" + url, "dotenv -f other run pytest", ""},
		{"", "A" + url, "dotenv -- npm run test", ""},
		{"", "A" + url, "dotenv -e .env -- npm run test", ""},
		{"", "A" + url, "dotenvx run -- jest", ""},
		{"", "A" + url, "sh -c pipenv sync && pytest", ""},
		{"", "A" + url, "env PIPENV_DONT_LOAD_ENV=1 pipenv run pytest", ""},
		{"PIPENV_DOTENV_LOCATION=other", "A" + url, "pipenv run pytest", ""},
		{"", "A" + url, "foreman run -e other rake", ""},
		{"", "A" + url, "env-cmd -f other -- jest", ""},

		{"", unusual, "sh -c " + both + " migrate && " + both + " pytest", ""},
		{"", unusual, "sh -c createdb shadow && psql $DATABASE_URL -f a.sql && " + both + " pytest | tee log", ""},
		{"", unusual, "sh -c export " + both + "; migrate && pytest", ""},
		{"", unusual, "bash -e -c set -u\ncd app && export " + both + " # comment\n\nmigrate; pytest", ""},
		{"", unusual, "sh -c " + both + " pytest -k 'a; b' 2>&1;", ""},
		{"", unusual, "sh -c timeout 9 make test " + both, ""},
		{"", unusual, "sh -c . ./.env; export " + both + "; pytest", ""},
		{"", unusual, "env -u APP_DB_HOST pytest", ""},
		{"", "a.b" + url, "sh -c env a.b=$DATABASE_URL pytest", ""},
		{"", "A" + url, "sh -c . .env/bin/activate; . ./.env.test; export F=.env; node --env-file .env .", ""},
		{"", "POSTGRES_PORT=5432 POSTGRES_DB=live A=postgres://$PGHOST:$PGPORT/a", "sh -c . ./.env; pytest", ""},
		{"", "DB_HOST=${DB_HOST:-localhost} DB_PORT=${DB_PORT:-5432}", "sh -c . ./.env; pytest", ""},
		{"", complete + "DB_PORT_FORWARD=1 DB_NAME_TEST=test", "", ""},

		{"", "DATABASE_URL" + url + "DIRECT_URL" + url + complete, "", ""},
		{"", "a.b" + url, "env a.b" + url + "pytest", ""},
		{"", unusual, "env APP_DB_HOST=127.0.0.2 pytest", ""},
		{"", unusual, "sh -c APP_DB_HOST=$PGHOST APP_DB_PORT=$PGPORT", ""},
		{"", unusual + "APP_DB_HOST=${H:-localhost}", "sh -c APP_DB_PORT=$PGPORT pytest", ""},
		{"", unusual + "APP_DB_PORT=${PGPORT}", "", ""},
		{"", unusual + "APP_DB_PORT=3306", "", ""},
		{"", unusual + "APP_DB_PORT=1 APP_DB_CONNECTION=sqlite", "", ""},
		{"", "DB_ADDR=localhost DB_PORT=5432 DB_NAME=live", "", ""},
		{"", "PGHOST=127.0.0.2 PGPORT=5432 PGDATABASE=live", "", ""},
		{"", "POSTGRES_PORT=5432 POSTGRES_DB=live FORWARD_DB_PORT=5432 VECTOR_DB_HOST=127.0.0.2", "", ""},
		{"", "MONGO_DB_HOST=127.0.0.2 MONGO_DB_NAME=live", "", ""},
	} {
		all := withCommand(sourcesOf(c.environment, c.dotenv), c.command)
		problems := all.remaining(all.overrides(temporary))
		if namesOf(problems) != c.want || strings.Contains(describe(problems), "secret") {
			t.Errorf("%+v: got %q", c, problems)
		}
	}
}

func TestHints(t *testing.T) {
	for dotenv, want := range map[string]string{
		"RDS_HOSTNAME=127.0.0.2 RDS_PORT=5432 RDS_DB_NAME=live": "RDS_DB_NAME=$PGDATABASE",
		"a.b=postgres://u:1@127.0.0.2/live":                     "env -u PGPORT -u a.b COMMAND",
		"a.b=postgres://127.0.0.2:1/live":                       "env -u a.b COMMAND",
	} {
		all := withCommand(sourcesOf("", dotenv), "pytest")
		if got := describe(all.remaining(all.overrides(temporary))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", dotenv, got, want)
		}
	}
}

func TestCommandChoosesDriver(t *testing.T) {
	for _, c := range []struct{ driver, command, want string }{
		{"sqlite", "env DB_CONNECTION=pgsql pytest", "7"},
		{"sqlite", "sh -c lint && DB_CONNECTION=pgsql pytest", "7"},
		{"pgsql", "sh -c DB_CONNECTION=sqlite lint && pytest", "7"},
		{"pgsql", "env DB_CONNECTION=sqlite pytest", ""},
	} {
		all := withCommand(sourcesOf("", "DB_PORT=1 DB_CONNECTION="+c.driver), c.command)
		if got := all.overrides(temporary)["DB_PORT"]; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestMovedHost(t *testing.T) {
	for _, c := range []struct {
		environment, dotenv, command string
		hasOwnDatabase, want         bool
	}{
		{"DB_HOST=127.0.0.2 PGPORT=5432", "", "", true, true},
		{"", "DB_HOST=localhost DB_NAME=live", "", true, true},
		{"", "DB_HOST=127.0.0.2 DB_NAME=live POSTGRES_PORT=1", "", true, true},

		{"DB_HOST=127.0.0.2", "", "", false, false},
		{"DB_HOST=127.0.0.2 DB_PORT=5432", "", "", true, false},
		{"DB_HOST=127.0.0.2 DB_NAME=live", "", "", true, false},
		{"DB_HOST=127.0.0.2", "", "env DB_HOST=127.0.0.2", true, false},
		{"DB_HOST=localhost PGHOST=127.0.0.2", "DB_NAME=live", "", true, false},
		{"DB_PORT=5432", "DB_HOST=localhost DB_NAME=live", "", true, false},
	} {
		all := withCommand(sourcesOf(c.environment, c.dotenv), c.command)
		to := temporary
		to.hasOwnDatabase = c.hasOwnDatabase

		if got := all.remaining(all.overrides(to)); (got != nil) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestHasPartialAddress(t *testing.T) {
	for _, c := range []struct {
		environment, dotenv string
		want                bool
	}{
		{"", "", false},
		{"PGUSER=u PGHOSTADDR=127.0.0.2 MYSQL_HOST=127.0.0.2 MONGO_DB_PORT=1 DB_EXPORT=1", "", false},
		{"URL=postgres://127.0.0.1", "HOST=127.0.0.1 PORT=8000", false},
		{"", "URL=postgres://127.0.0.1:5432/live", false},

		{"DB_NAME=test", "", true},
		{"PGDATABASE=test", "", true},
		{"APP_DB_PORT=5432", "", true},
		{"", "DB_PORT=5432", true},
		{"", "DB_ADDR=127.0.0.1:5432", true},
		{"", "PGSERVICE=live", true},
		{"", "URL=postgres://127.0.0.1:5432/$DB_NAME", true},
	} {
		if got := sourcesOf(c.environment, c.dotenv).hasPartialAddress(); got != c.want {
			t.Errorf("with %q and the file %q: got %t", c.environment, c.dotenv, got)
		}
	}
}

func TestMerged(t *testing.T) {
	for variables, want := range map[string]string{
		"A=postgres:///app B=postgres:///shadow":                    "A B",
		"A=postgres:///app DB_NAME=other":                           "A DB_NAME",
		"A=postgres://127.0.0.1:1/app B=postgres://127.0.0.1:2/app": "",
		"A=postgres:///a%20b B=postgres:///?dbname=a%20b":           "",
		"A=postgres:///app DB_NAME=app PGDATABASE=mine":             "",
		"A=postgres:///app B=postgres://127.0.0.1 DB_NAME=":         "",
		"A=postgres:///${DB_NAME} DB_NAME=app":                      "",
		"A=postgres:///app TEST_A=postgres:///test":                 "",
		"A=postgres:///app CHOSEN=postgres:///shadow":               "",
		"A=postgres:///app DB_NAME=other DB_PORT=3306":              "",
	} {
		for _, s := range []sources{sourcesOf(variables, ""), sourcesOf("", variables)} {
			s = withCommand(s, "sh -c createdb shadow && CHOSEN=x pytest")[0]
			if got := strings.Join(s.merged(s.overrides(temporary)), " "); got != want {
				t.Errorf("%s: got %q, want %q", variables, got, want)
			}
		}
	}
}
