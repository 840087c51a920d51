package pgstore

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

func TestTarget(t *testing.T) {
	for want, urls := range map[string][]string{
		"postgres://localhost:5432/db": {
			"postgresql://u:p@LocalHost/db?sslmode=require&keepalives=1&gssencmode=disable\n",
			"postgres://db@localhost",
			"postgres://localhost/db?user=me@corp&password=a@b",
			"postgres://u:a#b?c:d=e&f@localhost/db",
			"host=localhost dbname=db password='a@b ://'",
		},
		"postgres://127.0.0.1:7,[::1]:5432/db?search_path=x": {
			"postgres://[::1],127.0.0.1:7/db?search_path=X",
			"postgres://127.0.0.1:7,[::1]/db?options=-csearch_path=x",
			"postgres://127.0.0.1:7,[::1]/db?options=-c%20search_path%3D%22x%22%20-cwork_mem%3D1MB",
			"host=::1,127.0.0.1 port=5432,7 dbname=db options='--search-path=pg_catalog,x'",
		},
		"postgres://%2FRun:5432/a%20b?search_path=%22C%20d%22,e": {
			`host=/Run dbname='a b' search_path='"C d", e'`,
			`host=/Run dbname='a b' options='-c search_path="C\\ d",e'`,
		},
	} {
		for _, url := range append(urls, want) {
			s, err := New(url)
			must.OK(t, err)
			if s.Target() != want {
				t.Errorf("%s has the target %s, want %s", url, s.Target(), want)
			}
		}
	}
}

func TestInvalidURL(t *testing.T) {
	for url, cause := range map[string]string{
		"":                                       "does not start with postgres://",
		"postgress://localhost/db?sslmode=a":     "does not start with postgres://",
		"postgres://localhost:x/db":              "invalid port",
		"postgres://localhost/db?schema=a":       `unsupported parameter "schema"`,
		"postgres://localhost/db?search_path=":   "names no schema",
		"postgres://localhost/db?sslmode=a":      "sslmode is invalid",
		"sslmode=require host=::1 sslrootcert=x": "unable to read CA file",
		"host=localhost gssencmode=require":      "is not supported",
		"service=a servicefile=missing":          "failed to read service",
	} {
		_, err := New(url)
		(&fixture{TB: t}).fails(err, cause)
	}
}

// TestPasswordIsNeverShown puts unescaped passwords into valid and mistyped connection strings. No part of them may
// reach an error, the target, or a name that the server could quote.
func TestPasswordIsNeverShown(t *testing.T) {
	testskip.Sequential(t)
	special := []rune(`@=/#%?:,& '\[`)
	seconds := testskip.Cases(t, special[:2], special)
	var passwords []string
	for _, a := range special {
		for _, b := range seconds {
			passwords = append(passwords, fmt.Sprintf("zzz%czzz%czzz", a, b), fmt.Sprintf("777%c777%czzz", a, b))
		}
	}

	for _, format := range []string{
		"postgres://u:%s@localhost/db", "postgres://u:%s@localhost?sslmode=disable", "postgre://u:%s@localhost/db?a=b",
		"postgres://localhost/db?password=%s", "postgres://localhost?password=%s",
		"postgres://localhost/db&password=%s",
		"postgres://localhost/db?search_path=a?password=%s", "u:%s@localhost/db", "dbname=postgres://u:%s@localhost",
		"host=localhost password=%s", "host=localhost user= password=%s", "host=localhost;password=%s",
		"host=localhost sslrootcert= password=%s", "service= password=%s", "host=u:%s@localhost",
	} {
		for _, password := range passwords {
			url := fmt.Sprintf(format, password)
			s, err := New(url)
			shown := fmt.Sprint(err)
			if err == nil {
				config, err := s.source.configFor(s.source.hosts[0])
				must.OK(t, err)
				shown = fmt.Sprint(s.Target(), config.User, config.RuntimeParams)
			}

			if strings.Contains(shown, "zzz") || strings.Contains(shown, "777") {
				t.Errorf("%s shows %s", url, shown)
			}
		}
	}
}

func TestPasswordFromEnvironment(t *testing.T) {
	t.Setenv("PGPASSWORD", "variable")

	for url, want := range map[string]string{
		"postgres://u@localhost": "variable", "postgres://u:url@localhost": "url", "host=localhost password=YQ=": "YQ=",
		"host=localhost password = YQ=": "YQ=", "host=localhost application_name=": "variable",
	} {
		s, err := New(url)
		must.OK(t, err)
		config, err := s.source.configFor(s.source.hosts[0])
		must.OK(t, err)
		if config.Password != want {
			t.Errorf("%s has the password %q, want %q", url, config.Password, want)
		}
	}
}
