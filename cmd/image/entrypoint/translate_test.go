package entrypoint

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// dropIn is the result for POSTGRES_PASSWORD=p, in the format of the function summary.
const dropIn = "CLUSTER_LISTEN=127.0.0.1:5533 LISTEN=*:5432 PASSWORD=p POSTGRES_READY=true"

type testCase struct {
	name      string // The name of the entry point.
	env, args string
	files     map[string]string
	// Mount points, separated by spaces. Those that end with "certs" are read-only, and "root" unwritable.
	mount string
	want  string // The summary of the plan, or a part of the error.
	note  string // A part of the notes; empty if there must be none.
}

func (c testCase) translate() (Plan, error) {
	files := fstest.MapFS{}
	for name, content := range c.files {
		files[name[1:]] = &fstest.MapFile{Data: []byte(content)}
	}

	env := map[string]string{"SEQD_DATA_DIR": DataDir}
	for assignment := range strings.FieldsSeq(c.env) {
		name, value, _ := strings.Cut(assignment, "=")
		env[name] = value
	}

	mounts := strings.Fields("/ " + DataDir + " " + c.mount)
	readOnly := slices.DeleteFunc(slices.Clone(mounts), func(m string) bool { return !strings.HasSuffix(m, "certs") })
	unwritable := slices.DeleteFunc(slices.Clone(mounts), func(m string) bool { return !strings.HasSuffix(m, "root") })
	return Translate(Container{
		Name:       c.name,
		Args:       strings.Fields(c.args),
		Env:        env,
		Files:      files,
		Mounts:     mounts,
		ReadOnly:   readOnly,
		Unwritable: append(unwritable, readOnly...),
		Waits:      func(dir string) bool { return c.files[dir+"/waiting"] == "locked" },
	})
}

// summary returns a plan's variables without their prefix, followed by its commands. It omits the default locale,
// which TestLocale checks.
func summary(p Plan) string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		if name != "SEQD_IMAGE_LOCALE" {
			words = append(words, strings.TrimPrefix(name, "SEQD_")+"="+p.Env[name])
		}
	}

	if p.Init != nil {
		words = slices.Concat(words, p.Init, []string{"&&"})
	}

	return strings.Join(append(words, p.Args...), " ")
}

func TestTranslate(t *testing.T) {
	const p = "POSTGRES_PASSWORD=p"
	id := "0123456789ab" + strings.Repeat("c", 52)
	inDocker := map[string]string{"/proc/self/mountinfo": "/docker/containers/" + id + "/hostname /etc/hostname rw"}
	for _, c := range []testCase{
		// Invocations with seqd's own flags and variables.
		{args: "--listen 0.0.0.0:5433 --allow-unauthenticated",
			want: "seqd --listen 0.0.0.0:5433 --allow-unauthenticated"},
		{env: "SEQD_LISTEN=:1 POSTGRES_PORT=tcp://x PGDATA=/x", args: "serve --max-connections=5",
			want: "seqd serve --max-connections=5"},
		{args: "--config /c.yaml", want: "seqd --config /c.yaml"},
		{env: "POSTGRES_DB=d", args: "--config /c.yaml cluster status", want: "seqd --config /c.yaml cluster status"},
		{env: "POSTGRES_DB=d", args: "-h", want: "seqd -h"},
		{want: "LISTEN=127.0.0.1:5433 seqd", note: "no client outside this container can connect"},
		// Other programs.
		{env: "POSTGRES_DB=d", args: "psql -c x", want: "psql -c x"},
		{args: "seqd version", want: "seqd version"},
		{args: "postgres --version", want: "seqd --version"},
		{name: "seqd", env: p, args: "--listen :1", mount: PostgresDataDir, want: "seqd --listen :1"},
		{name: "seqd", env: "POSTGRES_DB=d", args: "init --help", want: "seqd init --help"},
		// seqd init.
		{env: p, args: "init -c work_mem=1MB", want: dropIn + " seqd init --set=work_mem=1MB"},
		{name: "seqd", env: p + " PGDATA=/d", args: "init", mount: "/d",
			files: map[string]string{"/d/waiting": "stale"},
			want:  strings.Replace(dropIn, " ", " DATA_DIR=/d ", 1) + " seqd init"},
		{name: "seqd", env: p + " PGDATA=/d TZ=Asia/Tokyo", args: "init", mount: "/d",
			files: map[string]string{"/d/waiting": "locked"}, want: "DATA_DIR=/d SET= seqd init"},
		{name: "seqd", args: "restore -", mount: PostgresDataDir,
			want: "DATA_DIR=" + PostgresDataDir + " seqd restore -"},
		// The entry point for tests.
		{name: TestName, env: p, args: "postgres -c work_mem=1MB",
			want: dropIn + " init --set=work_mem=1MB --data-dir " + DataDir + " && seqd --set=work_mem=1MB"},
		{name: TestName, args: "--config /c serve --data-dir d",
			want: "init --config /c --data-dir d --data-dir " + DataDir + "/d && seqd --config /c serve --data-dir d"},
		{name: TestName, env: p + " SEQD_EPHEMERAL=true", want: dropIn + " seqd"},
		{name: TestName, env: p + " SEQD_JOIN=127.0.0.1:1", want: dropIn + " seqd"},
		{name: TestName, args: "restore f", want: "seqd restore f"},
		// The command that reaches the container.
		{env: "SEQD_LISTEN=:1 HOSTNAME=db", want: "EXEC_PREFIX=docker exec 0123456789ab seqd",
			files: inDocker},
		{env: "SEQD_LISTEN=:1", want: "EXEC_PREFIX=podman exec 0123456789ab seqd", files: map[string]string{
			"/proc/self/mountinfo": "/overlay-containers/" + id + "/userdata/.containerenv /run/.containerenv rw"}},
		{env: "SEQD_LISTEN=:1 KUBERNETES_SERVICE_HOST=192.0.2.1 HOSTNAME=seqd-1",
			files: map[string]string{"/etc/resolv.conf": "search shop.svc.cluster.local svc.cluster.local\n"},
			want:  "EXEC_PREFIX=kubectl exec -n shop seqd-1 -- seqd"},
		{env: "SEQD_LISTEN=:1 KUBERNETES_SERVICE_HOST=192.0.2.1 HOSTNAME=machine", want: "seqd",
			files: inDocker},
		// The time zone.
		{env: p + " TZ=:Europe/Berlin", want: dropIn + " SET=timezone=Europe/Berlin seqd"},
		{env: p + " TZ=Asia/Tokyo SEQD_SET=work_mem=1MB", want: dropIn + " SET=work_mem=1MB\ntimezone=Asia/Tokyo seqd"},
		{env: p + " TZ=Asia/Tokyo", args: "-c work_mem=1MB",
			want: dropIn + " seqd --set=work_mem=1MB --set=timezone=Asia/Tokyo"},
		{env: p + " TZ=Asia/Tokyo", args: "-c TimeZone=UTC", want: dropIn + " seqd --set=timezone=UTC"},
		{env: p + " TZ=Asia/Tokyo", args: "--set timezone=UTC", want: dropIn + " seqd --set timezone=UTC"},
		{env: p + " TZ=Asia/Tokyo", args: "--config /c",
			want: "LISTEN=*:5432 PASSWORD=p POSTGRES_READY=true seqd --config /c", note: "set timezone in that file"},
		{env: p + " TZ=Nowhere", want: dropIn + " seqd", note: "not a known time zone"},
		// Variables.
		{env: "SEQD_PASSWORD=p", want: "LISTEN=*:5433 seqd"},
		{env: p, args: "postgres", want: dropIn + " seqd"},
		{env: p + " PGPORT=6000", want: strings.Replace(dropIn, "5432", "6000", 1) + " seqd"},
		{env: p + " SEQD_CLUSTER_LISTEN=off", args: "--listen=:1",
			want: "PASSWORD=p POSTGRES_READY=true seqd --listen=:1"},
		{env: "POSTGRES_PASSWORD_FILE=/p", files: map[string]string{"/p": "\xff\xfep\x00"}, want: dropIn + " seqd"},
		{env: "POSTGRES_PASSWORD_FILE=/p POSTGRES_HOST_AUTH_METHOD=md5",
			files: map[string]string{"/p": "p\n"}, want: dropIn + " seqd"},
		{env: p + " POSTGRES_USER=u", want: strings.Replace(dropIn, " ", " DATABASE=u ", 1) + " SUPERUSER=u seqd"},
		{env: p + " POSTGRES_INITDB_ARGS=-k", want: dropIn + " seqd", note: "ignoring -k in POSTGRES_INITDB_ARGS"},
		{env: p + " POSTGRES_HOST_AUTH_METHOD=trust", note: "anyone who can reach the port",
			want: "ALLOW_UNAUTHENTICATED=true " + strings.Replace(dropIn, " PASSWORD=p", "", 1) + " seqd"},
		{env: "SEQD_LISTEN=:1", files: map[string]string{InitDir + "/a.sh": ""}, want: "INIT=" + InitDir + " seqd"},
		// Data directory.
		{args: "restore f", mount: PostgresDataDir, want: "DATA_DIR=" + PostgresDataDir + " seqd restore f"},
		{args: "restore f", mount: "/var/lib/postgresql", want: "DATA_DIR=" + PostgresDataDir + " seqd restore f"},
		{env: p + " PGDATA=/d/e", args: "restore f", mount: "/d", want: "DATA_DIR=/d/e seqd restore f"},
		{env: p + " PGDATA=/data", args: "restore f", mount: "/d", want: "DATA_DIR=/data seqd restore f",
			note: "is not on a volume"},
		{env: p + " PGDATA=" + PostgresDataDir + "/new", args: "restore f", mount: PostgresDataDir,
			files: map[string]string{PostgresDataDir + "/identity.json": ""},
			want:  "DATA_DIR=" + PostgresDataDir + " seqd restore f", note: "already holds a cluster"},
		{args: "restore f --data-dir /e", mount: PostgresDataDir, want: "seqd restore f --data-dir /e",
			note: "is not on the volume"},
		{args: "doctor", mount: PostgresDataDir, want: "seqd doctor"},
		{args: "cluster recover", mount: PostgresDataDir,
			want: "DATA_DIR=" + PostgresDataDir + " seqd cluster recover"},
		{env: p + " PGDATA=/d SEQD_DATA_DIR=/e", want: dropIn + " seqd"},
		{env: p + " PGDATA=/d", files: map[string]string{DataDir + "/identity.json": ""},
			want: dropIn + " seqd", note: "already holds a cluster"},
		// Options of the postgres command.
		{env: p, args: "postgres -c fsync=off -F --shared-buffers=1GB", want: dropIn + " seqd",
			note: `ignoring the parameter "shared_buffers"`},
		{env: p, args: "-c TimeZone=UTC -clog_statement=all --my.x=1 --ephemeral",
			want: dropIn + " seqd --ephemeral --set=timezone=UTC --set=log_statement=all --set=my.x=1"},
		{env: p, args: "-c lc_time=en_US.utf8", want: dropIn + " seqd", note: "does not have the locale"},
		{args: "postgres -N 9 -p 1 -h localhost,::1", want: "LISTEN=localhost:1,[::1]:1 MAX_CONNECTIONS=9 seqd"},
		{
			env:  p + " SEQD_LISTEN=127.0.0.1:1",
			args: "-p 2",
			want: strings.Replace(dropIn, " LISTEN=*:5432", "", 1) + " seqd",
			note: "ignoring listen_addresses and port",
		},
		{env: p, args: "-c ssl=1 -c ssl_cert_file=/c -c ssl_key_file=/k",
			want: dropIn + " TLS_CERT=/c TLS_KEY=/k seqd"},
		{env: "POSTGRES_DB=d SEQD_TLS_CERT=/c",
			want: "CLUSTER_LISTEN=127.0.0.1:5533 DATABASE=d LISTEN=*:5432 POSTGRES_READY=true seqd"},
		{env: p, args: "-c ssl_cert_file=/c", want: dropIn + " seqd"},
		{args: "-p 2 -c config_file=/c", want: "LISTEN=*:2 seqd --set=application_name=a'#b",
			files: map[string]string{
				"/c": "# comment\r\nlisten_addresses = '*' # all\n\nport 1\napplication_name='a''#b'",
			}},
	} {
		plan, err := c.translate()
		notes := strings.Join(plan.Notes, "\n")
		got := summary(plan)
		if err != nil || got != c.want || !strings.Contains(notes, c.note) || (c.note == "" && notes != "") {
			t.Errorf("%s | %s:\n got %s (%v) %s\nwant %s %s", c.env, c.args, got, err, notes, c.want, c.note)
		}
	}
}

func TestTranslateRejects(t *testing.T) {
	for _, c := range []testCase{
		{env: "POSTGRES_DB=d POSTGRES_PASSWORD=", want: "password is not specified"},
		{env: "POSTGRES_PASSWORD_FILE=/p", files: map[string]string{"/p": "\n"}, want: "password is not specified"},
		{env: "POSTGRES_DB=d", args: "-c ssl_cert_file=/c", want: "password is not specified"},
		{env: "POSTGRES_PASSWORD_FILE=/p", want: "cannot read /p"},
		{env: "POSTGRES_PASSWORD_FILE=/p", files: map[string]string{"/p": "\xe4"}, want: "/p: line 1: the text is not"},
		{args: "postgres -c config_file=/c", files: map[string]string{"/c": "a\x00"}, want: "/c: line 1: the file"},
		{env: "POSTGRES_PASSWORD=p POSTGRES_PASSWORD_FILE=/p",
			want: "both POSTGRES_PASSWORD and POSTGRES_PASSWORD_FILE"},
		{env: "POSTGRES_PASSWORD=p SEQD_PASSWORD=q", want: "remove one"},
		{env: "POSTGRES_PASSWORD=p POSTGRES_HOST_AUTH_METHOD=ident", want: "not supported"},
		{args: "postgres -c fsink=off", want: `unrecognized configuration parameter "fsink"`},
		{args: "postgres --shared_bufers=1", want: `unrecognized configuration parameter "shared_bufers"`},
		{args: "postgres -c fsync=maybe", want: "requires a Boolean value"},
		{args: "postgres -c work_mem=much", want: "invalid value"},
		{args: "postgres -c block_size=1", want: "cannot be changed"},
		{args: "postgres -c fsync", want: "requires a value"},
		{args: "postgres -c", want: "requires a value"},
		{args: "postgres -c ssl=on", want: "requires ssl_cert_file"},
		{args: "postgres -c ssl_crl_file=/c", want: "unsafe"},
		{args: "postgres -c config_file=/c", files: map[string]string{"/c": "\na b c"}, want: "line 2"},
	} {
		if _, err := c.translate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s | %s: got %v, want %s", c.env, c.args, err, c.want)
		}
	}
}
