// Package entrypoint starts seqd in its container image. It translates the environment variables and arguments of
// the postgres image into seqd's configuration, and then replaces itself with seqd.
//
// With a variable of the postgres image, the server listens on all addresses, on PGPORT or 5432. Otherwise it uses port
// 5433, and listens only on 127.0.0.1 unless a password is set. The superuser, the password, the database and the
// locale take effect only when the cluster is created.
//
// A test container and a production container that lacks its volume can have the same variables and arguments. Only the
// name of the entry point therefore decides whether an empty server waits, or seqd init runs first.
//
// In "postgres -c name=value", the parameters for addresses, authentication and TLS set the equivalent flags, and
// session parameters become defaults. Tuning parameters such as fsync are ignored with a log message, and a parameter
// that would be unsafe to ignore is rejected.
package entrypoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"

	"seqd/protocol/textfile"
	"seqd/server/session/settings"
)

// Names of the entry point.
const (
	Name     = "docker-entrypoint.sh"
	TestName = "test-entrypoint.sh" // It creates a cluster if there is none.
)

// Program is the path of seqd. The name "seqd" leads to this package first, because a command from "docker exec" does
// not pass through the entry point, and seqd init and seqd restore must find the server's data directory.
const Program = "/usr/bin/seqd"

// Directories of the image.
const (
	DataDir           = "/var/lib/seqd"
	postgresHome      = "/var/lib/postgresql"
	PostgresDataDir   = postgresHome + "/data"
	Postgres18DataDir = postgresHome + "/18/docker"
	InitDir           = "/docker-entrypoint-initdb.d"
	SocketDir         = "/var/run/postgresql"
)

// Container describes how a container was started.
type Container struct {
	Name     string // The name under which this program runs.
	Args     []string
	Env      map[string]string
	Files    fs.FS    // The container's root directory.
	Mounts   []string // Mount points.
	ReadOnly []string // The mount points that are read-only.
	// Unwritable lists the mount points in which this process cannot create files. It includes ReadOnly.
	Unwritable []string
	// Waits reports whether a server is waiting for data in a directory.
	Waits func(dir string) bool
}

// Plan is the command that the entry point runs.
type Plan struct {
	Args    []string          // The program's name and its arguments.
	Env     map[string]string // Environment variables to add or replace. An empty value counts as unset in seqd.
	Notes   []string          // Messages for the container's log.
	DataDir string            // The data directory, or "" if the command uses none.
	// Init holds the arguments with which seqd runs first, unless DataDir holds a cluster. It is usually nil.
	Init      []string
	DropIn    bool // The container replaces a postgres container.
	Ephemeral bool // The command is a server without a data directory.
}

// postgresVariables lists the variables of the postgres image. Other names that start with POSTGRES_ do not count,
// because Kubernetes sets variables such as POSTGRES_PORT in all pods if a service is named postgres.
var postgresVariables = []string{
	"POSTGRES_PASSWORD", "POSTGRES_PASSWORD_FILE", "POSTGRES_USER", "POSTGRES_USER_FILE",
	"POSTGRES_DB", "POSTGRES_DB_FILE",
	"POSTGRES_HOST_AUTH_METHOD", "POSTGRES_INITDB_ARGS", "POSTGRES_INITDB_ARGS_FILE", "POSTGRES_INITDB_WALDIR",
}

// DropIn reports whether an environment contains a variable of the postgres image.
func DropIn(getenv func(string) string) bool {
	return slices.ContainsFunc(postgresVariables, func(name string) bool { return getenv(name) != "" })
}

// programs lists the first arguments that select another program than the seqd server.
var programs = []string{"sh", "psql", "pg_isready"}

type translator struct {
	Container
	Plan
	host, port string // The values of listen_addresses and port; empty if not given.
	ssl        bool
	tls        map[string]string // The variables to set if ssl is on.
	defaults   []string          // Arguments that set session defaults.
}

// Translate returns the command to run in a container. It has no side effects.
func Translate(c Container) (Plan, error) {
	args := c.Args
	if c.Name == "seqd" {
		if command, _ := splitCommand(args); command != "init" && command != "restore" {
			return Plan{Args: append([]string{"seqd"}, args...)}, nil
		}
	}
	if len(args) > 0 && (slices.Contains(programs, args[0]) || (strings.Contains(args[0], "/") && args[0][0] != '-')) {
		return Plan{Args: args}, nil
	}

	t := &translator{Container: c, Plan: Plan{Env: map[string]string{}}, tls: map[string]string{}}
	t.DropIn = DropIn(t.get)
	if len(args) > 0 && (args[0] == "seqd" || args[0] == "postgres") {
		args = args[1:]
	}

	var err error
	switch command, _ := splitCommand(args); {
	case command == "serve":
		args, err = t.forServer(args)
	case command == "init":
		args, err = t.forInit(args)
	case command == "restore" || (command == "cluster" && slices.Contains(args, "recover")):
		err = t.chooseDataDir(toRestore)
	}

	t.Plan.Args = append([]string{"seqd"}, args...)
	return t.Plan, err
}

// splitCommand returns the command of seqd that the arguments select, and all other arguments. The command is "" if
// they ask for the help or the version.
func splitCommand(args []string) (command string, rest []string) {
	i := 0
	for ; i < len(args) && strings.HasPrefix(args[i], "--config") && !strings.HasPrefix(args[i], "--config_"); i++ {
		if args[i] == "--config" {
			i++
		}
	}

	switch {
	case slices.Contains(args, "--help") || slices.Contains(args, "--version") ||
		(len(args) > 0 && args[len(args)-1] == "-h"):
		return "", args
	case i >= len(args) || strings.HasPrefix(args[i], "-"):
		return "serve", args
	}

	return args[i], slices.Concat(args[:i], args[i+1:])
}

// forServer returns the arguments of seqd for the arguments that start a server.
func (t *translator) forServer(args []string) ([]string, error) {
	args, err := t.translateOptions(args)
	if err == nil {
		args, err = t.translateVariables(args)
	}
	if err != nil {
		return nil, err
	}

	if prefix := t.execPrefix(); prefix != "" && !t.given("exec-prefix") {
		t.set("SEQD_EXEC_PREFIX", prefix)
	}
	if t.ephemeral() {
		t.Ephemeral = true
		return args, t.showDataToEphemeral()
	}

	// Nodes with --join would each create a cluster of their own, and then none would serve.
	if t.Name != TestName || t.given("join") {
		return args, t.chooseDataDir(toServe)
	}

	err = t.chooseDataDir(toCreate)
	_, flags := splitCommand(args)
	t.Init = slices.Concat([]string{"init"}, flags, []string{"--data-dir", t.DataDir})
	return args, err
}

// forInit returns the arguments of seqd for the arguments of seqd init. A waiting server provides the translated
// variables itself. They are more exact, because they also depend on that server's arguments.
func (t *translator) forInit(args []string) ([]string, error) {
	args, err := t.translateOptions(args)
	if err == nil {
		err = t.chooseDataDir(toCreate)
	}
	if err != nil {
		return nil, err
	}
	if !t.Waits(t.DataDir) {
		return t.translateVariables(args)
	}

	t.set("SEQD_SET", "") // The server's list may also have the time zone.
	return append(args, t.defaults...), nil
}

// get returns a variable as seqd will see it.
func (t *translator) get(name string) string {
	if value, ok := t.Plan.Env[name]; ok {
		return value
	}
	return t.Container.Env[name]
}

// set sets a variable for seqd.
func (t *translator) set(name, value string) { t.Plan.Env[name] = value }

// given reports whether a seqd flag is set, by an argument or by its environment variable.
func (t *translator) given(flag string) bool {
	return t.get("SEQD_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))) != "" || t.hasArgument(flag)
}

// hasArgument reports whether an argument sets a seqd flag.
func (t *translator) hasArgument(flag string) bool {
	return slices.ContainsFunc(t.Container.Args, func(arg string) bool {
		return arg == "--"+flag || strings.HasPrefix(arg, "--"+flag+"=")
	})
}

func (t *translator) note(format string, args ...any) {
	t.Notes = append(t.Notes, fmt.Sprintf(format, args...))
}

func (t *translator) exists(file string) bool {
	_, err := fs.Stat(t.Files, relative(file))
	return err == nil
}

// relative converts a path to the form that package fs requires. The working directory is DataDir.
func relative(file string) string {
	if !path.IsAbs(file) {
		file = path.Join(DataDir, file)
	}
	return cmp.Or(path.Clean(file)[1:], ".")
}

// translateVariables sets seqd's variables, and completes the arguments that translateOptions has returned.
func (t *translator) translateVariables(args []string) ([]string, error) {
	if t.ssl {
		if t.tls["SEQD_TLS_CERT"] == "" && !t.given("tls-cert") {
			return nil, errors.New("ssl=on requires ssl_cert_file and ssl_key_file")
		}
		maps.Copy(t.Plan.Env, t.tls)
	}

	if t.DropIn {
		if err := errors.Join(t.translateNames(), t.translatePassword()); err != nil {
			return nil, err
		}
		t.set("SEQD_POSTGRES_READY", "true")
		t.translateTimeZone(args)
		t.translateLocale()
	}

	// Also pass on a directory that cannot be read, so that seqd reports the error.
	entries, err := fs.ReadDir(t.Files, relative(InitDir))
	if len(entries) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		if t.given("init") {
			t.note("ignoring %s, because --init is set", InitDir)
		} else {
			t.set("SEQD_INIT", InitDir)
		}
	}

	t.chooseAddresses()
	return append(args, t.defaults...), nil
}

// variable returns the value of a variable, or the content of the file that its _FILE variant names.
func (t *translator) variable(name string) (string, error) {
	file := t.get(name + "_FILE")
	if file == "" {
		return t.get(name), nil
	}
	if t.get(name) != "" {
		return "", fmt.Errorf("both %s and %[1]s_FILE are set; remove one of them", name)
	}

	content, err := t.readFile(file)
	if err != nil {
		return "", fmt.Errorf("%s_FILE: %w", name, err)
	}

	return strings.TrimRight(string(content), "\r\n"), nil
}

// readFile returns the text of a file in UTF-8.
func (t *translator) readFile(name string) ([]byte, error) {
	content, err := fs.ReadFile(t.Files, relative(name))
	if err == nil {
		content, err = textfile.Decode(content)
	} else {
		err = cmp.Or(errors.Unwrap(err), err) // The path in the error is relative.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", name, err)
	}

	return content, nil
}

// translateNames handles the variables that name the superuser and the database.
func (t *translator) translateNames() error {
	user, err1 := t.variable("POSTGRES_USER")
	database, err2 := t.variable("POSTGRES_DB")
	if user != "" && !t.given("superuser") {
		t.set("SEQD_SUPERUSER", user)
	}

	database = cmp.Or(database, user)
	if database != "" && !t.given("database") {
		t.set("SEQD_DATABASE", database)
	}
	if t.get("POSTGRES_INITDB_WALDIR") != "" {
		t.note("ignoring POSTGRES_INITDB_WALDIR, because seqd does not run initdb")
	}

	return errors.Join(err1, err2)
}

// translatePassword handles the variables for authentication. Like the postgres image, it requires either a
// password or another choice of how clients log in.
func (t *translator) translatePassword() error {
	password, err := t.variable("POSTGRES_PASSWORD")
	own := t.given("password") || t.given("password-file")
	switch method := t.get("POSTGRES_HOST_AUTH_METHOD"); {
	case err != nil:
		return err
	case password != "" && own:
		return errors.New("both POSTGRES_PASSWORD and seqd's own password (SEQD_PASSWORD or --password-file) are set; remove one of them")
	case method == "trust" && t.given("hba-file"):
		t.note("POSTGRES_HOST_AUTH_METHOD is trust, so no password is set; the rules in hba_file decide who can log in")
	case method == "trust":
		t.set("SEQD_ALLOW_UNAUTHENTICATED", "true")
		t.note("POSTGRES_HOST_AUTH_METHOD is trust, so no password is set; anyone who can reach the port can log in as a superuser")
	case !slices.Contains([]string{"", "scram-sha-256", "md5", "password"}, method):
		return fmt.Errorf("POSTGRES_HOST_AUTH_METHOD=%s is not supported; use scram-sha-256 or trust, or pass --hba-file", method)
	case password != "":
		t.set("SEQD_PASSWORD", password)
	case !own && !t.given("hba-file") && !t.given("tls-cert") && !t.given("allow-unauthenticated"):
		return errors.New("the superuser password is not specified; set POSTGRES_PASSWORD to a non-empty value, " +
			"or set POSTGRES_HOST_AUTH_METHOD=trust to allow all connections without a password")
	}

	return nil
}

var setsTimeZone = regexp.MustCompile(`(?i)\btimezone\s*=`)

// translateTimeZone makes TZ the default time zone of sessions, as initdb does. An explicit setting takes precedence.
func (t *translator) translateTimeZone(args []string) {
	zone := strings.TrimPrefix(t.get("TZ"), ":")
	others := t.get("SEQD_SET")
	explicit := strings.Join(slices.Concat(args, t.defaults, []string{others}), " ")

	// The flag --set replaces SEQD_SET, and either replaces the list in a configuration file.
	switch {
	case zone == "" || setsTimeZone.MatchString(explicit):
	case settings.New().SetServer("timezone", zone) != nil:
		t.note("sessions do not use TZ, because %q is not a known time zone", zone)
	case len(t.defaults) > 0 || t.hasArgument("set"):
		t.defaults = append(t.defaults, "--set=timezone="+zone)
	case others == "" && t.given("config"):
		t.note("sessions do not use TZ, because --config is set; set timezone in that file")
	default:
		t.set("SEQD_SET", strings.TrimSpace(others+"\ntimezone="+zone))
	}
}

// chooseAddresses sets the addresses of the client port and the cluster port.
func (t *translator) chooseAddresses() {
	password := t.given("password") || t.given("password-file")
	if t.DropIn && !t.given("cluster-listen") && !t.given("config") {
		// The default depends on the client port, but the health check and seqd cluster connect to this port.
		t.set("SEQD_CLUSTER_LISTEN", "127.0.0.1:5533")
	}

	parameters := t.host != "" || t.port != ""
	if parameters && t.given("listen") {
		t.note("ignoring listen_addresses and port, because --listen or SEQD_LISTEN is set")
	}
	if t.given("listen") || (!parameters && !t.DropIn && t.given("config")) {
		return
	}

	host := "127.0.0.1"
	port := "5433"
	if t.DropIn {
		port = cmp.Or(t.get("PGPORT"), "5432")
	}

	if t.DropIn || password {
		host = "*"
	} else if t.host == "" {
		t.note("no client outside this container can connect, because seqd listens on 127.0.0.1 only. " +
			"To accept clients, set POSTGRES_PASSWORD (for port 5432) or SEQD_PASSWORD (for port 5433)")
	}

	var addresses []string
	for name := range strings.SplitSeq(cmp.Or(t.host, host), ",") {
		addresses = append(addresses, net.JoinHostPort(strings.TrimSpace(name), cmp.Or(t.port, port)))
	}

	t.set("SEQD_LISTEN", strings.Join(addresses, ","))
}
