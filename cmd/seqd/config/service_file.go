package config

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"
)

// ServiceFile is the configuration file of the packaged service, and ServiceUser is the user who runs the service.
// They are variables so that tests can replace them.
var (
	ServiceFile = "/etc/seqd/seqd.yaml"
	ServiceUser = "seqd"
)

// serviceWorkingDir is the service's WorkingDirectory, against which it resolves relative paths. It is a
// variable so that tests can replace it.
var serviceWorkingDir = "/var/lib/seqd"

// defaultDataDir is the default of --data-dir.
const defaultDataDir = "./seqd-data"

// ServiceTLSDir returns the directory that holds the service's certificates.
func ServiceTLSDir() string { return filepath.Join(filepath.Dir(ServiceFile), "tls") }

// ServiceUserFor returns ServiceUser if dir is the service's data directory or certificate directory, and otherwise
// "". The directory need not exist.
func ServiceUserFor(dir string) string {
	if s, err := readService(); err == nil && (samePath(dir, s.DataDir) || samePath(dir, ServiceTLSDir())) {
		return ServiceUser
	}
	return ""
}

// ReadSettings returns the settings of a configuration file for the service as text, keyed by flag name. The elements
// of a list are joined with commas.
func ReadSettings(in io.Reader) (map[string]string, error) {
	f := &file{}
	if _, err := f.load(in); err != nil {
		return nil, err
	}
	return f.settings(), nil
}

// settings implements ReadSettings for a file that has been loaded.
func (f file) settings() map[string]string {
	f.used = map[string]bool{} // Resolve must not mark the keys as used in the caller's copy.
	settings := map[string]string{}
	for name := range f.values {
		// The flag has no environment variables, because those of this process do not apply to the service.
		value, _ := f.Resolve(nil, nil, &kong.Flag{Value: &kong.Value{Name: name, Tag: &kong.Tag{}}})
		switch value := value.(type) {
		case string:
			settings[name] = unquote(value)
		case []string:
			settings[name] = strings.Join(value, ",")
		}
	}

	return settings
}

// readService reads the settings of ServiceFile that administrative commands need. It does not check the others, so
// that a mistake in an unrelated setting does not prevent a backup or a recovery.
func readService() (*Serve, error) {
	in, err := os.Open(ServiceFile)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	set, err := ReadSettings(in)
	if err != nil {
		return nil, err
	}

	s, err := serverOf(set)
	if err != nil {
		return nil, fmt.Errorf("configuration file %s: %w", ServiceFile, err)
	}

	return s, nil
}

// serverOf returns the addresses and paths of a server with the given settings. Relative paths are resolved as the
// service would resolve them.
func serverOf(set map[string]string) (*Serve, error) {
	path := func(text string) string { return inDir(serviceWorkingDir, text) }

	s := &Serve{
		Listen:  strings.Split(cmp.Or(set["listen"], "127.0.0.1:5433"), ","),
		DataDir: path(cmp.Or(set["data-dir"], defaultDataDir)),
	}
	s.TLSCert = path(set["tls-cert"])
	s.NodeID = set["node-id"]
	s.Archive = set["archive"]
	if margin, err := strconv.ParseUint(set["archive-margin"], 10, 64); err == nil {
		s.ArchiveMargin = &margin
	}
	s.ClusterListen = set["cluster-listen"]
	s.ClusterAdvertise = set["cluster-advertise"]
	s.Certificates = Certificates{
		ClusterCert: path(set["cluster-cert"]),
		ClusterKey:  path(set["cluster-key"]),
		ClusterCA:   path(set["cluster-ca"]),
	}

	if word, ok := keyword("cluster-listen", s.ClusterListen); ok {
		s.ClusterListen = word
	}

	return s, s.validateListen()
}

// inDir resolves a relative path against a directory. An empty path stays empty.
func inDir(dir, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// checkServiceDataDir fails if the service's data directory depends on the service's environment, which a command
// cannot see. Restoring to the unexpanded path would replace the service's data, because the server prefers that
// path if it exists.
func checkServiceDataDir(s *Serve) error {
	if exists(s.DataDir) ||
		(!pathVariable.MatchString(s.DataDir) && !strings.HasPrefix(s.DataDir, serviceWorkingDir+"/~")) {
		return nil
	}
	return fmt.Errorf("data-dir in %s contains ~ or a variable, so the service's data directory is unknown; pass --data-dir", ServiceFile)
}

// serviceUID returns the ID of the user who runs the service, or -1 if it is unknown. The argument may be nil.
func serviceUID(s *Serve) int {
	if s != nil {
		if info, err := os.Stat(s.DataDir); err == nil {
			return int(info.Sys().(*syscall.Stat_t).Uid)
		}
	}

	if u, err := user.Lookup(ServiceUser); err == nil {
		uid, _ := strconv.Atoi(u.Uid) // User IDs are always numbers on Unix.
		return uid
	}

	return -1
}

// administersService reports whether this process may write to the service's directories.
func administersService() bool { return os.Geteuid() == 0 || os.Geteuid() == serviceUID(nil) }

// privateServer reports whether the current user runs a server of their own on a local port. It reads Linux's table
// of sockets instead of connecting, because a server logs connections that do not complete the handshake.
func privateServer(port string, service *Serve) bool {
	number, err := strconv.Atoi(port)
	if err != nil || os.Geteuid() == serviceUID(service) {
		return false
	}
	// Without the table, assume that there is no such server.
	return slices.Contains(listenerUIDs(number), strconv.Itoa(os.Geteuid()))
}

// socketTables lists Linux's tables of TCP sockets. It is a variable so that tests can replace it.
var socketTables = []string{"/proc/net/tcp", "/proc/net/tcp6"}

// listenerUIDs returns the owner of each socket that listens on a port, or none if this system has no table of sockets.
func listenerUIDs(port int) (list []string) {
	const address, state, uid, listen = 1, 3, 7, "0A" // Columns of the table, and the state TCP_LISTEN.
	for _, table := range socketTables {
		in, err := os.Open(table)
		if err != nil {
			continue
		}

		lines := bufio.NewScanner(in)
		for lines.Scan(); lines.Scan(); { // The first line is the header.
			row := strings.Fields(lines.Text())
			if len(row) <= uid || row[state] != listen {
				break // Listening sockets come first.
			}
			if strings.HasSuffix(row[address], fmt.Sprintf(":%04X", port)) {
				list = append(list, row[uid])
			}
		}

		_ = in.Close()
	}

	return list
}

// samePath reports whether two paths name the same file, which need not exist.
func samePath(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return os.SameFile(infoA, infoB)
	}

	a, errA = filepath.Abs(a)
	b, errB = filepath.Abs(b)
	return errA == nil && errB == nil && a == b
}
