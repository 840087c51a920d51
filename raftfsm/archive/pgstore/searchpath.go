package pgstore

import (
	"regexp"
	"strings"
)

var (
	pathElement = regexp.MustCompile(`"((?:[^"]|"")*)"|[^\s,]+`)
	plainName   = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)
	upperASCII  = regexp.MustCompile(`[A-Z]+`)
	// pathOption matches the search path in the parameter options, where a backslash escapes any character.
	pathOption = regexp.MustCompile(`(?:^|\s)(?:-c\s*|--)(?i:search[_-]path)=((?:\\.|\S)*)`)
	escaped    = regexp.MustCompile(`\\(.)`)
)

// takePath removes the search path from the startup parameters, because PgBouncer rejects it. It returns nil if there
// is none.
func takePath(params map[string]string) (path []string) {
	for _, m := range pathOption.FindAllStringSubmatch(params["options"], -1) {
		path = splitPath(escaped.ReplaceAllString(m[1], "$1"))
	}

	params["options"] = strings.TrimSpace(pathOption.ReplaceAllString(params["options"], ""))
	if params["options"] == "" {
		delete(params, "options")
	}

	if value, ok := params["search_path"]; ok {
		path = splitPath(value)
		delete(params, "search_path")
	}

	return path
}

// splitPath returns the schemas in a value of search_path, except for system schemas. The result is not nil.
func splitPath(value string) []string {
	path := []string{}
	for _, m := range pathElement.FindAllStringSubmatch(value, -1) {
		name := upperASCII.ReplaceAllStringFunc(m[0], strings.ToLower)
		if m[0] == `"`+m[1]+`"` {
			name = strings.ReplaceAll(m[1], `""`, `"`)
		}
		if name != "" && !strings.HasPrefix(name, "pg_") {
			path = append(path, name)
		}
	}

	return path
}

// quote formats a name for a search path or a message.
func quote(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
