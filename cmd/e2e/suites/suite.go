package main

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
)

// suite describes the tests of one client, and the server that they expect.
type suite struct {
	name      string // the name in the flag -suites, and the name of the suite's list in testdata
	client    string // the client's name in docs/compatibility.md
	framework framework
	port      int
	// setup is the input of a psql session that runs before the tests. It starts in the database postgres.
	setup string
	// env contains the environment variables of the tests. $SOCKET_DIR is the directory of the server's socket,
	// and $SOURCE is a copy of the suite's source code.
	env []string
	// hba is the file of authentication rules. This path and the following ones are relative to $SOURCE.
	hba string
	// tlsCert, tlsKey and tlsCA are the server's certificate, its key and the CA of client certificates.
	tlsCert, tlsKey, tlsCA string
	// encoded lists files that the suite stores in base64, with the suffix .b64.
	encoded []string
}

// framework builds and runs the tests of one programming language.
type framework interface {
	// prepare builds the tests. It may keep files in dir.
	prepare(ctx context.Context, dir string) (*program, error)
	// list returns the names of all tests. The server is running.
	list(ctx context.Context, w *workspace) ([]string, error)
	// run runs some tests and returns the results of those that started. After a crash or a hang, it may return
	// before all tests have started. Unless parallel is set, the tests run one at a time.
	run(ctx context.Context, w *workspace, tests []string, parallel bool) (results, error)
}

// program is a suite that is ready to run.
type program struct {
	Version string
	Source  string // the directory of the source code
}

var suites = []*suite{
	{
		name:   "pgx",
		client: "pgx",
		framework: goTests{
			module:   "github.com/jackc/pgx/v5",
			packages: []string{".", "pgconn", "pgtype", "pgtype/zeronull", "pgxpool", "stdlib", "tracelog"},
		},
		port: 5432,
		setup: `CREATE DATABASE pgx_test;
			\connect pgx_test
			\include testsetup/postgresql_setup.sql`,
		env: []string{
			"PGX_TEST_DATABASE=host=127.0.0.1 user=pgx_md5 password=secret dbname=pgx_test sslmode=disable",
			"PGX_TEST_UNIX_SOCKET_CONN_STRING=host=$SOCKET_DIR user=postgres dbname=pgx_test",
			"PGX_TEST_TCP_CONN_STRING=host=127.0.0.1 user=pgx_md5 password=secret dbname=pgx_test",
			"PGX_TEST_MD5_PASSWORD_CONN_STRING=host=127.0.0.1 user=pgx_md5 password=secret dbname=pgx_test",
			"PGX_TEST_PLAIN_PASSWORD_CONN_STRING=host=127.0.0.1 user=pgx_pw password=secret dbname=pgx_test",
			"PGX_TEST_SCRAM_PASSWORD_CONN_STRING=host=127.0.0.1 user=pgx_scram password=secret dbname=pgx_test channel_binding=disable",
			"PGX_TEST_SCRAM_PLUS_CONN_STRING=" + pgxTLS + " user=pgx_ssl password=secret channel_binding=require",
			"PGX_TEST_TLS_CONN_STRING=" + pgxTLS + " user=pgx_ssl password=secret channel_binding=disable",
			"PGX_TEST_TLS_CLIENT_CONN_STRING=" + pgxTLS + " user=pgx_sslcert" +
				" sslcert=$SOURCE/testsetup/certs/pgx_sslcert.crt sslkey=$SOURCE/testsetup/certs/pgx_sslcert.key",
			"PGX_SSL_PASSWORD=certpw",
		},
		hba:     "testsetup/pg_hba.conf",
		tlsCert: "testsetup/certs/localhost.crt",
		tlsKey:  "testsetup/certs/localhost.key",
		tlsCA:   "testsetup/certs/ca.pem",
		encoded: []string{
			"testsetup/certs/localhost.crt", "testsetup/certs/localhost.key", "testsetup/certs/ca.pem",
			"testsetup/certs/pgx_sslcert.crt", "testsetup/certs/pgx_sslcert.key",
		},
	},
	{
		name:      "pq",
		client:    "lib/pq",
		framework: goTests{module: "github.com/lib/pq", packages: []string{".", "hstore"}},
		port:      5432,
		setup: `CREATE ROLE pqgo LOGIN SUPERUSER;
			CREATE DATABASE pqgo OWNER pqgo;
			CREATE ROLE pqgossl LOGIN;
			CREATE ROLE pqgosslcert LOGIN;
			CREATE ROLE pqgopassword LOGIN PASSWORD 'wordpass';
			CREATE ROLE pqgoscram LOGIN PASSWORD 'wordpass';
			SET password_encryption = md5;
			CREATE ROLE pqgomd5 LOGIN PASSWORD 'wordpass';`,
		env:     []string{"PGHOST=localhost"},
		hba:     "testdata/postgres/pg_hba.conf",
		tlsCert: "testdata/ssl/server.crt",
		tlsKey:  "testdata/ssl/server.key",
		tlsCA:   "testdata/ssl/root.crt",
	},
	{
		name:      "pgtestdb",
		client:    "pgtestdb",
		framework: goTests{module: "github.com/peterldowns/pgtestdb", packages: []string{"."}},
		port:      5433,
	},
	{
		name:   "psycopg",
		client: "psycopg 3",
		framework: pytest{
			module:        "psycopg",
			needs:         []string{"psycopg_pool", "pytest_asyncio"},
			sourcePackage: "psycopg3",
			args: []string{
				"-p", "pytest_asyncio.plugin", "--asyncio-mode=auto", "--group-parameters", "--assert=rewrite",
				"--cache-clear", // Otherwise psycopg runs no more tests after a crash.
				// testdata/psycopg.txt gives the reasons for these.
				"--ignore=tests/crdb", "--ignore-glob=tests/test_dns*", "--ignore=tests/test_typing.py", "tests",
			},
		},
		port:  5432,
		setup: "CREATE DATABASE psycopg_test;",
		env: []string{
			"PSYCOPG_TEST_DSN=host=127.0.0.1 user=postgres dbname=psycopg_test",
			// Some tests name no host. They must not use the default socket, which may belong to another server.
			"PGHOST=127.0.0.1", "PGUSER=postgres",
		},
	},
	{
		name:      "sqlalchemy",
		client:    "SQLAlchemy (dialect compliance suite)",
		framework: pytest{module: "sqlalchemy", needs: []string{"psycopg2"}},
		port:      5432,
		setup:     sqlalchemySetup,
	},
	{
		name:   "sqlalchemy-postgresql",
		client: "SQLAlchemy (PostgreSQL dialect)",
		framework: pytest{
			module: "sqlalchemy", needs: []string{"psycopg2"},
			sourcePackage: "sqlalchemy", testDir: "test", config: "setup.cfg",
			args: []string{
				// The suite's conftest.py would load this plugin and the library from the source package.
				"--noconftest", "-p", "sqlalchemy.testing.plugin.pytestplugin",
				"--maxfail=0", "--dburi=postgresql+psycopg2://postgres@127.0.0.1:5432/test",
				// The tests of the SQL compiler do not use a server.
				"--ignore=test/dialect/postgresql/test_compiler.py", "test/dialect/postgresql",
			},
		},
		port: 5432,
		setup: sqlalchemySetup + `
			CREATE EXTENSION hstore;
			CREATE EXTENSION btree_gist;`,
		env: []string{"SQLALCHEMY_WARN_20=true"},
	},
	{
		name:      "asyncpg",
		client:    "asyncpg",
		framework: pytest{module: "asyncpg", sourcePackage: "asyncpg"},
		port:      5432,
		// Without PGHOST, the tests would start their own PostgreSQL server.
		env: []string{"PGHOST=127.0.0.1", "PGPORT=5432", "PGUSER=postgres"},
	},
}

const sqlalchemySetup = `CREATE DATABASE test;
	\connect test
	CREATE SCHEMA test_schema;
	CREATE SCHEMA test_schema_2;`

const pgxTLS = "host=localhost dbname=pgx_test sslmode=verify-full sslrootcert=$SOURCE/testsetup/certs/ca.pem"

func findSuite(name string) *suite {
	if i := slices.IndexFunc(suites, func(s *suite) bool { return s.name == name }); i >= 0 {
		return suites[i]
	}
	return nil
}

// decodeFiles decodes the files of s.encoded in a copy of the source code.
func (s *suite) decodeFiles(source string) error {
	for _, name := range s.encoded {
		path := filepath.Join(source, name)
		text, err := os.ReadFile(path + ".b64")
		if err != nil {
			return err
		}

		data, err := base64.StdEncoding.DecodeString(string(text))
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, data, 0o600); err != nil {
			return err
		}
	}

	return nil
}
