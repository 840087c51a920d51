package config

import (
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

// synonyms maps the names that postgresql.conf and other programs use to seqd's flags.
var synonyms = map[string]string{
	"listen-addresses": "listen", "port": "listen", "host": "listen", "address": "listen", "bind": "listen",
	"data-directory": "data-dir", "data": "data-dir", "dir": "data-dir",
	"authentication-timeout": "auth-timeout", "log-min-messages": "log-level",
	"ssl-cert-file": "tls-cert", "ssl-key-file": "tls-key", "ssl-ca-file": "tls-client-ca",
	"metrics": "admin-listen", "node": "node-id", "name": "node-id", "peers": "join", "db": "database",
}

// nearest returns the name in known that the user most likely meant by key, or "" if no name is similar.
func nearest(key string, known []string) string {
	key = strings.TrimPrefix(strings.TrimLeft(key, "-"), "seqd-")
	if name := synonyms[key]; slices.Contains(known, name) {
		return name
	}
	best, least := "", min(max(2, len(key)/3), (len(key)-1)/2)+1
	for _, name := range known {
		// Ignore hyphens, so that dataDir matches data-dir exactly.
		if d := levenshtein.ComputeDistance(strings.ReplaceAll(key, "-", ""), strings.ReplaceAll(name, "-", "")); d < least {
			best, least = name, d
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
