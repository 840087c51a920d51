package daemon

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node/storage"
	"seqd/server"
)

// showAccess adds the authentication and TLS settings to the given map of values that SHOW reports. It omits values
// that equal PostgreSQL's defaults, to save memory in every session.
func showAccess(cfg *config.Serve, shown map[string]string) {
	if cfg.TLSCert != "" {
		shown["ssl"] = "on"
	}
	if cfg.AuthTimeout != time.Minute {
		shown["authentication_timeout"] = seconds(cfg.AuthTimeout)
	}

	for name, file := range map[string]string{
		"hba_file": cfg.HBAFile, "ident_file": cfg.IdentFile,
		"ssl_cert_file": cfg.TLSCert, "ssl_key_file": cfg.TLSKey, "ssl_ca_file": cfg.TLSClientCA,
	} {
		if path, err := filepath.Abs(file); file != "" && err == nil {
			shown[name] = path
		}
	}
}

// seconds formats d as SHOW does for a setting in seconds: rounded up, in the largest unit that divides it evenly.
func seconds(d time.Duration) string {
	n := int64((d + time.Second - 1) / time.Second)
	for _, unit := range []struct {
		name string
		size int64
	}{{"d", 24 * 60 * 60}, {"h", 60 * 60}, {"min", 60}} {
		if n%unit.size == 0 {
			return fmt.Sprint(n/unit.size, unit.name)
		}
	}

	return fmt.Sprint(n, "s")
}

// addresses returns the values that SHOW reports for the settings port, listen_addresses and
// unix_socket_directories.
func addresses(tcp server.Listeners, unix *sockets) map[string]string {
	var hosts, ports []string
	for _, l := range tcp {
		host, port, _ := net.SplitHostPort(l.Addr().String()) // A listener's address is always valid.
		hosts = append(hosts, host)
		ports = append(ports, port)
	}

	return map[string]string{
		"port":                    ports[0],
		"listen_addresses":        strings.Join(hosts, ","),
		"unix_socket_directories": strings.Join(unix.dirs(), ","),
	}
}

// dataDirectory returns the value of the setting data_directory: an absolute path, or "" with --ephemeral.
func dataDirectory(cfg *config.Serve) string {
	if cfg.Ephemeral {
		return ""
	}
	return storage.Absolute(cfg.DataDir)
}

// maxStaleness formats --max-staleness as a value of the setting seqd.max_staleness.
func maxStaleness(cfg *config.Serve) string {
	if cfg.MaxStaleness < 0 {
		return "-1"
	}
	return strconv.FormatInt(cfg.MaxStaleness.Milliseconds(), 10)
}
