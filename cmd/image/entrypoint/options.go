package entrypoint

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/server/session/settings"
)

// shortOptions maps options of the postgres command to the parameters that they set. An option without a value
// maps to a complete assignment.
var shortOptions = map[string]string{
	"-B": "shared_buffers=", "-D": "data_directory=", "-N": "max_connections=", "-S": "work_mem=", "-c": "",
	"-h": "listen_addresses=", "-k": "unix_socket_directories=", "-p": "port=",
	"-F": "fsync=off", "-i": "listen_addresses=*", "-l": "ssl=on",
}

// translateOptions applies the options of the postgres command, and returns the remaining arguments for seqd.
func (t *translator) translateOptions(args []string) (rest []string, err error) {
	var fromFile, given []settings.Parameter
	for i := 0; i < len(args); i++ {
		arg := args[i]
		assignment, short := shortOptions[arg[:min(2, len(arg))]]
		switch {
		case short && assignment != "" && !strings.HasSuffix(assignment, "=") && len(arg) == 2:
		case short && len(arg) > 2:
			assignment += strings.TrimSpace(arg[2:])
		case short && i+1 < len(args):
			i++
			assignment += args[i]
		case short:
			return nil, fmt.Errorf("option %s requires a value", arg)
		case isLongOption(arg):
			assignment = arg[2:]
		default:
			rest = append(rest, arg)
			continue
		}

		name, value, ok := strings.Cut(assignment, "=")
		if !ok {
			return nil, fmt.Errorf("-c %s requires a value", name)
		}

		name = parameterName(name)
		if name != "config_file" {
			given = append(given, settings.Parameter{Name: name, Value: value})
		} else if fromFile, err = t.readConfigFile(value); err != nil {
			return nil, err
		}
	}

	for _, p := range append(fromFile, given...) { // The command line overrides the file.
		if err := t.apply(p.Name, p.Value); err != nil {
			return nil, err
		}
	}

	return rest, nil
}

func parameterName(written string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimSpace(written), "-", "_"))
}

// isLongOption reports whether an argument has the form --parameter=value of the postgres command. The flags that
// seqd shares with PostgreSQL are left to seqd.
func isLongOption(arg string) bool {
	written, ok := strings.CutPrefix(arg, "--")
	written, _, assigns := strings.Cut(written, "=")
	if !ok || !assigns || slices.Contains([]string{"max-connections", "hba-file", "ident-file"}, written) {
		return false
	}

	_, known := settings.New().Get(parameterName(written))
	return known || strings.ContainsAny(written, "_.")
}

// sameMeaning maps server parameters to the variables of the equivalent seqd flags.
var sameMeaning = map[string]string{
	"max_connections":         "SEQD_MAX_CONNECTIONS",
	"authentication_timeout":  "SEQD_AUTH_TIMEOUT",
	"data_directory":          "SEQD_DATA_DIR",
	"hba_file":                "SEQD_HBA_FILE",
	"ident_file":              "SEQD_IDENT_FILE",
	"unix_socket_directories": "SEQD_SOCKET_DIR",
}

// tlsFiles is like sameMeaning, for the parameters that take effect only with ssl=on.
var tlsFiles = map[string]string{
	"ssl_cert_file": "SEQD_TLS_CERT", "ssl_key_file": "SEQD_TLS_KEY", "ssl_ca_file": "SEQD_TLS_CLIENT_CA",
}

// unsafeToIgnore matches the server parameters that restrict access or start a recovery.
var unsafeToIgnore = regexp.MustCompile(`^(ssl_|unix_socket_|recovery_target|primary_conninfo|restore_command)`)

// apply translates one parameter.
func (t *translator) apply(name, value string) error {
	s := settings.New()
	standard, known := s.Get(name)

	switch {
	case sameMeaning[name] != "":
		t.set(sameMeaning[name], value)
		return nil
	case tlsFiles[name] != "":
		t.tls[tlsFiles[name]] = value
		return nil
	case name == "listen_addresses" && value == "":
		return errors.New("listen_addresses must not be empty, because seqd always opens a TCP port; use localhost")
	case name == "listen_addresses":
		t.host = value
		return nil
	case name == "port":
		t.port = value
		return nil
	}

	err := s.SetServer(name, value)
	if err == nil {
		t.defaults = append(t.defaults, "--set="+name+"="+value)
		return nil
	}
	if !known {
		return err
	}

	if slices.Contains([]string{"lc_messages", "lc_monetary", "lc_numeric", "lc_time"}, name) {
		// Every postgresql.conf that initdb has written sets these parameters.
		t.note("ignoring the parameter %q, because seqd does not have the locale %q", name, value)
		return nil
	}

	rows := s.All()
	i := slices.IndexFunc(rows, func(r settings.Row) bool { return strings.EqualFold(r.Name, name) })
	if i < 0 || (rows[i].Context != "postmaster" && rows[i].Context != "sighup") {
		return err
	}

	// The parameter configures a part of the PostgreSQL server.
	canonical, err := settings.Canonical(name, value)
	switch {
	case err != nil:
		return err
	case name == "ssl":
		t.ssl = canonical == "on"
	case unsafeToIgnore.MatchString(name) && canonical != standard:
		return fmt.Errorf("seqd does not support the parameter %q, and ignoring it would be unsafe; remove it", name)
	default:
		t.note("ignoring the parameter %q, which has no effect in seqd", name)
	}

	return nil
}

// configLine matches a line of postgresql.conf. Its groups are the name, a quoted value and an unquoted value.
var configLine = regexp.MustCompile(`^\s*(?:([\w.]+)(?:\s*=\s*|\s+)(?:'((?:[^'\\]|''|\\.)*)'|([^\s'#]+)))?\s*(?:#.*)?$`)

// readConfigFile returns the parameters in a postgresql.conf.
func (t *translator) readConfigFile(file string) (list []settings.Parameter, err error) {
	content, err := t.readFile(file)
	if err != nil {
		return nil, fmt.Errorf("config_file: %w", err)
	}

	unescape := strings.NewReplacer(`''`, `'`, `\'`, `'`, `\\`, `\`)
	for i, line := range strings.Split(string(content), "\n") {
		switch m := configLine.FindStringSubmatch(line); {
		case m == nil:
			return nil, fmt.Errorf("syntax error in file %q line %d", file, i+1)
		case strings.HasPrefix(m[1], "include"):
			return nil, fmt.Errorf("%s, line %d: %s is not supported; copy the included settings into this file",
				file, i+1, m[1])
		case m[1] != "":
			list = append(list, settings.Parameter{Name: parameterName(m[1]), Value: unescape.Replace(m[2]) + m[3]})
		}
	}

	return list, nil
}
