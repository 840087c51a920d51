package pgtypes

import (
	"regexp"
	"strings"
	"sync"

	"seqd/server/sql/meter"
)

// xmlDeclaration matches an XML declaration. Its groups are the quoted version and the quoted value of standalone.
var xmlDeclaration = sync.OnceValue(func() *regexp.Regexp {
	const value = `\s*=\s*("[^"]*"|'[^']*')`
	return regexp.MustCompile(`^<\?xml\s+version` + value +
		`(?:\s+encoding\s*=\s*(?:"[^"]*"|'[^']*'))?(?:\s+standalone` + value + `)?\s*\?>`)
})

// xmlOutput returns an xml value as it is sent to a client. The encoding in the XML declaration is removed, because
// the client receives the value in its own encoding. The whole declaration is removed if only defaults remain.
func xmlOutput(s string) string {
	if !strings.HasPrefix(s, "<?xml") {
		return s
	}

	match := xmlDeclaration().FindStringSubmatch(s[:min(len(s), meter.ChunkSize)])
	if match == nil {
		return s
	}

	version := strings.Trim(match[1], `"'`)
	standalone := strings.Trim(match[2], `"'`)
	content := s[len(match[0]):]
	switch {
	case standalone != "":
		return `<?xml version="` + version + `" standalone="` + standalone + `"?>` + content
	case version != "1.0":
		return `<?xml version="` + version + `"?>` + content
	}

	return strings.TrimPrefix(content, "\n")
}
