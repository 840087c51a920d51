package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
	"github.com/alecthomas/kong"
)

// synonyms maps the names that postgresql.conf and other programs use to seqd's flags.
var synonyms = map[string]string{
	"listen-addresses": "listen", "port": "listen", "host": "listen", "address": "listen", "bind": "listen",
	"data-directory": "data-dir", "data": "data-dir", "dir": "data-dir",
	"authentication-timeout": "auth-timeout", "log-min-messages": "log-level",
	"ssl-cert-file": "tls-cert", "ssl-key-file": "tls-key", "ssl-ca-file": "tls-client-ca",
	"metrics": "admin-listen", "node": "node-id", "name": "node-id", "peers": "join", "db": "database",
}

// replaced maps the names of former settings to advice. The nearest name would mislead.
var replaced = map[string]string{
	"archive-restore":  `remove it; to restore an archive, run "seqd restore --from-archive ID"`,
	"archive-complete": `remove it; to restore an archive without a hold, run "seqd restore --from-archive ID --complete"`,
}

// nearest returns the name in known that the user most likely meant by key, or "" if no name is similar.
func nearest(key string, known []string) string {
	key = strings.TrimPrefix(strings.TrimLeft(key, "-"), "seqd-")
	if name := synonyms[key]; slices.Contains(known, name) {
		return name
	}

	best := ""
	least := min(max(2, len(key)/3), (len(key)-1)/2) + 1
	for _, name := range known {
		// Ignore hyphens, so that dataDir matches data-dir exactly.
		d := levenshtein.ComputeDistance(strings.ReplaceAll(key, "-", ""), strings.ReplaceAll(name, "-", ""))
		if d < least {
			best = name
			least = d
		}
	}

	if best != "" {
		return best
	}

	for _, name := range known { // The key may be one word of a name, as "prelog" is of prelog-max.
		if slices.Contains(strings.Split(name, "-"), key) {
			return name
		}
	}

	return ""
}

// foreignFlags maps the options of postgres and psql to the flags that have their purpose in one of seqd's commands.
var foreignFlags = map[string][]string{
	"-p":       {"listen", "port", "node"},
	"--port":   {"node"},
	"--host":   {"node"},
	"-D":       {"data-dir"},
	"--pgdata": {"data-dir"},
	"-k":       {"socket-dir"},
	"-c":       {"set"},
	"-N":       {"max-connections"},
	"-U":       {"superuser"},
	"-d":       {"database"},
}

var unknownFlag = regexp.MustCompile(`^unknown flag (-[^ ,]*)`)

// suggestFlag improves the parser's error for an unknown flag. The parser only compares spellings, so it suggests -h
// for every other letter. Any other error is returned unchanged.
func suggestFlag(err error, args []string) error {
	var parsing *kong.ParseError
	m := unknownFlag.FindStringSubmatch(err.Error())
	if m == nil || !errors.As(err, &parsing) || parsing.Context == nil {
		return err
	}

	typed, node := m[1], parsing.Context.Selected()
	if node == nil {
		node = parsing.Context.Model.DefaultCmd
	}

	flags := describeFlags(slices.Concat(node.AllFlags(true)...))
	meant := slices.Concat(foreignFlags[typed], []string{synonyms[flagName(strings.TrimLeft(typed, "-"))]})
	for _, arg := range args { // The parser reads -listen as -l followed by other letters.
		name, _, _ := strings.Cut(arg, "=")
		if strings.HasPrefix(name, typed) &&
			slices.ContainsFunc(flags, func(f Flag) bool { return "-"+f.Name == name }) {
			typed = name
			meant = []string{name[1:]}
		}
	}

	for _, f := range flags {
		if slices.Contains(meant, f.Name) {
			return fmt.Errorf("unknown flag %s, did you mean %s?", typed, f.Usage())
		}
	}

	switch advice := replaced[strings.TrimLeft(typed, "-")]; {
	case advice != "":
		return fmt.Errorf("unknown flag %s (%s)", typed, advice)
	case typed == "-V" || typed == "-v":
		return fmt.Errorf(`unknown flag %s; to print the version, run "seqd version"`, typed)
	case !strings.HasPrefix(typed, "--"):
		return fmt.Errorf("unknown flag %s", typed)
	}

	return err
}
