// Package yamlfile reads the YAML and JSON files that users write: the configuration, and the file of seqd advance. It
// returns nodes instead of values, so that an error can name its line.
package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"seqd/protocol/connstring"
	"seqd/protocol/phrase"
)

// Parse returns the root of the only document in a text, which must be UTF-8. The result is nil if the document is
// empty.
func Parse(text []byte) (*yaml.Node, error) {
	if json.Valid(text) {
		text = plainEscapes(text)
	}

	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var root *yaml.Node
	for first := true; ; first = false {
		var document yaml.Node
		err := decoder.Decode(&document)

		switch {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxError(text, err)
		case IsNull(document.Content[0]):
		case !first:
			return nil, ErrorAt(document.Content[0],
				"a second YAML document starts here, after ---; put everything in one document")
		default:
			root = document.Content[0]
		}
	}
}

// syntaxError rewords the library's error, whose line can be before or after the cause.
func syntaxError(text []byte, err error) error {
	var line int
	_, _ = fmt.Sscanf(err.Error(), "yaml: line %d:", &line) // Some errors have no line.

	problem := strings.NewReplacer("yaml: line", "invalid YAML near line", "yaml:", "invalid YAML:").Replace(err.Error())
	return errors.New(problem + Invisible(text, line) +
		"; check the indentation, and put each value that has special characters in plain single quotes")
}

// Invisible returns a clause to append to an error if a line has an invisible character or is indented with a tab, and
// "" otherwise. It skips comments, and the tabs before the line from, which the parser has accepted.
func Invisible(text []byte, from int) string {
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimLeft(strings.TrimRight(line, " \t\r"), " ")
		if i+1 < from {
			line = strings.TrimLeft(line, " \t")
		}
		if found := phrase.DescribeInvisible(line); found != "" && line[0] != '#' {
			return fmt.Sprintf("; line %d %s, so remove that character, or replace it with an ordinary space",
				i+1, found)
		}
	}

	return ""
}

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// plainEscapes rewrites the strings in a JSON text so that they use only escapes that YAML also accepts.
func plainEscapes(text []byte) []byte {
	return jsonString.ReplaceAllFunc(text, func(literal []byte) []byte {
		var s string
		if err := json.Unmarshal(literal, &s); err != nil {
			return literal
		}
		return strconv.AppendQuote(nil, s)
	})
}

// Pair is an entry of a mapping. Neither node is an alias.
type Pair struct{ Key, Value *yaml.Node }

// DuplicateError means that a mapping has a key twice.
type DuplicateError struct{ First, Second *yaml.Node }

// Error implements error. The key could be a misplaced connection string, so it hides any password.
func (e *DuplicateError) Error() string {
	return fmt.Sprintf("line %d: mapping key %q already defined at line %d",
		e.Second.Line, connstring.Hide(e.Second.Value), e.First.Line)
}

// Pairs returns the entries of a mapping, followed by those that it inherits through the merge key << and does
// not override.
func Pairs(mapping *yaml.Node) ([]Pair, error) {
	m := merger{keys: map[string]bool{}, visited: map[*yaml.Node]bool{}}
	err := m.add(mapping)
	return m.pairs, err
}

// merger collects the entries of several mappings. The first entry with a key wins.
type merger struct {
	pairs   []Pair
	keys    map[string]bool
	visited map[*yaml.Node]bool // A mapping can merge itself, or be merged many times.
}

func (m *merger) add(mapping *yaml.Node) error {
	if m.visited[mapping] {
		return nil
	}

	m.visited[mapping] = true

	var inherited []*yaml.Node
	own := map[string]*yaml.Node{}
	for nodes := range slices.Chunk(mapping.Content, 2) {
		key := resolve(nodes[0])
		value := resolve(nodes[1])
		if key.Kind != yaml.ScalarNode {
			return ErrorAt(key, "expected a name before the colon")
		}
		if first := own[key.Value]; first != nil {
			return &DuplicateError{first, key}
		}

		own[key.Value] = key

		if key.Tag == "!!merge" {
			inherited = Elements(value)
		} else if !m.keys[key.Value] {
			m.keys[key.Value] = true
			m.pairs = append(m.pairs, Pair{key, value})
		}
	}

	for _, other := range inherited {
		if other.Kind != yaml.MappingNode {
			return ErrorAt(own["<<"], "expected the alias of a mapping after <<")
		}
		if err := m.add(other); err != nil {
			return err
		}
	}

	return nil
}

// Elements returns the elements of a list. Any other node counts as a list of itself.
func Elements(node *yaml.Node) []*yaml.Node {
	if node.Kind != yaml.SequenceNode {
		return []*yaml.Node{node}
	}

	var list []*yaml.Node
	for _, element := range node.Content {
		list = append(list, resolve(element))
	}

	return list
}

func resolve(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// IsNull reports whether a node is missing or has no value.
func IsNull(node *yaml.Node) bool { return node == nil || node.Tag == "!!null" }

// ErrorAt returns an error that starts with the line of a node.
func ErrorAt(node *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", node.Line, fmt.Sprintf(format, args...))
}
