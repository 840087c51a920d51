package texts

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/config"
)

// Example returns a sample configuration file that documents every server setting. The settings in values are
// active. All others are commented out and show their default or a placeholder.
func Example(root config.Command, head string, values map[string]string) string {
	var b strings.Builder
	for line := range strings.Lines(head) {
		b.WriteString(strings.TrimSuffix("# "+strings.TrimSpace(line), " ") + "\n")
	}

	group := ""
	for _, f := range serve(root).Flags {
		if f.Group != group {
			group = f.Group
			fmt.Fprintf(&b, "\n# --- %s ---\n", strings.TrimSuffix(group, ":"))
		}

		fmt.Fprintf(&b, "\n%s", wrap(f.Help, "# "))
		value, set := values[f.Name]
		switch {
		case set:
			fmt.Fprintf(&b, "%s: %s\n", f.Name, value)
			continue
		case f.Placeholder == "" && f.Default == "true":
			value = "on"
		case f.Placeholder == "":
			value = "off"
		case f.Default != "":
			value = f.Default
		default:
			value = f.Placeholder
		}

		fmt.Fprintf(&b, "#%s: %s\n", f.Name, value)
	}

	return b.String()
}

func serve(root config.Command) config.Command {
	for _, c := range root.Commands {
		if c.Name == "serve" {
			return c
		}
	}
	return config.Command{}
}
