package pgstore

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/connstring"
	"seqd/protocol/sqlstate"
)

// source is a parsed connection string. The place that it names is fixed, even if a service file changes.
type source struct {
	text     string // The connection string, which may contain a password.
	hosts    []host
	database string
	path     []string // Schemas to search, or nil for the role's search path.
	target   string
}

type host struct {
	name string // Host name, IP address or socket directory.
	port uint16
}

func (h host) isSocket() bool { return strings.HasPrefix(h.name, "/") }

func (h host) String() string {
	name := strings.ToLower(h.name)
	if h.isSocket() {
		name = escape(h.name)
	}
	return net.JoinHostPort(name, strconv.Itoa(int(h.port)))
}

var (
	// emptyLastValue matches a keyword/value string whose last value would absorb an appended keyword.
	emptyLastValue = regexp.MustCompile(`^(\w+\s*=\s*('(\\.|[^'\\])*'\s*|\S+\s+))*\w+\s*=$`)

	// ignoredParameters tune libpq, and are unknown to pgconn.
	ignoredParameters = []string{
		"fallback_application_name", "keepalives", "keepalives_count", "keepalives_idle", "keepalives_interval",
		"load_balance_hosts", "sslcompression", "tcp_user_timeout",
	}
)

func parseSource(text string) (*source, error) {
	text, err := normalize(strings.TrimSpace(text))
	if err != nil {
		return nil, err
	}
	config, err := parseConfig(text)
	if err != nil {
		return nil, err
	}
	s := &source{text: text, database: cmp.Or(config.Database, config.User), path: takePath(config.RuntimeParams)}
	if s.path != nil && len(s.path) == 0 {
		return nil, invalid("search_path names no schema that can hold a table")
	}
	s.hosts = hostsOf(config)
	var hosts, schemas []string
	for _, h := range s.hosts {
		hosts = append(hosts, h.String())
	}
	slices.Sort(hosts)
	s.target = "postgres://" + strings.Join(slices.Compact(hosts), ",") + "/" + escape(s.database)
	for _, name := range s.path {
		schemas = append(schemas, escape(quote(name)))
	}
	if schemas != nil {
		s.target += "?search_path=" + strings.Join(schemas, ",")
	}
	return s, nil
}

// normalize returns a connection string to which parameters can be appended. It rejects a URL in which an unescaped
// character would move part of the password into a name, because names appear in messages.
func normalize(text string) (string, error) {
	parts := connstring.SplitURL(text)
	switch {
	case parts == nil && !strings.Contains(text, "="):
		return "", invalid("it does not start with postgres://")
	case parts == nil && emptyLastValue.MatchString(text):
		return text + "'' ", nil
	case parts == nil:
		return text + " ", nil
	}
	if connstring.Misplaced(text) {
		return "", invalid(`it contains an unescaped "@" or "/"`)
	}
	text = parts[0] + parts[1] + parts[2] + "?"
	for pair := range strings.SplitSeq(parts[3], "&") {
		key, value, _ := strings.Cut(pair, "=")
		if key == "options" {
			pair = "options=" + strings.ReplaceAll(value, "=", "%3D")
		}
		if pair != "" {
			text += pair + "&"
		}
	}
	return text, nil
}

// parseConfig is pgconn.ParseConfig with errors that never quote a password. Like libpq, it rejects unknown parameters.
func parseConfig(text string) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig(text)
	if err != nil {
		return nil, invalid(connstring.Reason(err))
	}
	names := []string{config.User, config.Database}
	for _, key := range slices.Sorted(maps.Keys(config.RuntimeParams)) {
		switch value := config.RuntimeParams[key]; {
		case connstring.IsServerSetting(key):
			names = append(names, value)
		case slices.Contains(ignoredParameters, key), key == "gssencmode" && value != "require":
			delete(config.RuntimeParams, key)
		case strings.Contains(key, "://"):
			return nil, invalid("it does not start with postgres://")
		case connstring.MayBePassword(text, key):
			return nil, invalid("unsupported parameter (not shown, because it may be part of the password)")
		default:
			return nil, invalid(fmt.Sprintf("unsupported parameter %q", key))
		}
	}
	for _, h := range hostsOf(config) {
		if !h.isSocket() && strings.ContainsAny(h.name, "@=/ ") {
			return nil, invalid("invalid host name")
		}
		names = append(names, h.name)
	}
	if slices.ContainsFunc(names, connstring.HasCredentials) {
		return nil, invalid("a password or URL is part of another parameter")
	}
	return config, nil
}

func hostsOf(config *pgconn.Config) []host {
	hosts := []host{{config.Host, config.Port}}
	for _, f := range config.Fallbacks {
		if h := (host{f.Host, f.Port}); !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// configFor reads the password, service and certificate files again. It does so for a single host, because pgconn
// would use the first host's password for all of them.
func (s *source) configFor(h host) (*pgconn.Config, error) {
	format, encode := "host='%s' port=%d dbname='%s'", strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	if connstring.SplitURL(s.text) != nil {
		format, encode = "host=%s&port=%d&dbname=%s", escape
	}
	config, err := parseConfig(s.text + fmt.Sprintf(format, encode(h.name), h.port, encode(s.database)))
	if err != nil {
		return nil, err
	}
	params := config.RuntimeParams
	takePath(params)
	params["application_name"] = cmp.Or(params["application_name"], "seqd archive")
	params["client_encoding"] = "UTF8"
	config.ValidateConnect = nil // The caller compares all servers, whatever target_session_attrs says.
	// The limit keeps the reply of a server with another protocol from being taken for the length of a huge message.
	config.MaxProtocolMessageBodyLen = 64 << 20
	return config, nil
}

// escape percent-encodes a part of a URL. libpq does not decode "+".
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func invalid(reason string) error {
	return rejected(sqlstate.InvalidParameterValue, "invalid archive URL: "+reason).WithHint("%s",
		"Write postgres://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode special characters "+
			"(@ as %40, / as %2F, % as %25, & as %26).")
}
