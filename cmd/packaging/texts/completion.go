package texts

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/protocol/phrase"
)

// takes describes how to complete a flag's value: from a list of words, as a file, or as a directory. If all
// results are zero, the value cannot be completed.
func takes(f config.Flag) (words string, file, dir bool) {
	return strings.Join(f.Values, " "), f.Placeholder == "FILE", f.Placeholder == "DIR" ||
		strings.HasPrefix(f.Placeholder, "DIR,")
}

// Bash returns the bash completion script for commands, flags and flag values.
func Bash(root config.Command) string {
	var b strings.Builder
	b.WriteString(`# bash completion for seqd.
_seqd() {
  local cur prev word command="" flags=""
  cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]}
  [[ $cur == = ]] && cur=""
  [[ $prev == = ]] && prev=${COMP_WORDS[COMP_CWORD-2]}
  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$command $word" in
`)

	var groups, names []string
	for _, c := range root.Commands {
		names = append(names, c.Name)
		fmt.Fprintf(&b, "      \" %s\") command=%q;;\n", c.Name, c.Name)
		var below []string
		for _, x := range c.Commands {
			fmt.Fprintf(&b, "      %q) command=%q;;\n", x.Name, x.Name)
			below = append(below, strings.TrimPrefix(x.Name, c.Name+" "))
		}

		if len(below) > 0 {
			groups = append(groups, fmt.Sprintf("    %s) flags=%q;;\n", c.Name, strings.Join(below, " ")))
		}
	}

	b.WriteString("    esac\n  done\n  case \"$prev\" in\n")
	done := map[string]bool{}
	for _, c := range append(all(root), config.Command{Name: "serve"}) {
		for _, f := range flagsOf(root, c.Name) {
			words, file, dir := takes(f)
			if done[f.Name] || f.Placeholder == "" {
				continue
			}

			done[f.Name] = true
			reply := ""
			switch {
			case words != "":
				reply = fmt.Sprintf(`COMPREPLY=($(compgen -W %q -- "$cur"))`, words)
			case file:
				reply = `compopt -o filenames; COMPREPLY=($(compgen -f -- "$cur"))`
			case dir:
				reply = `compopt -o filenames; COMPREPLY=($(compgen -d -- "$cur"))`
			default:
				reply = "COMPREPLY=()"
			}

			fmt.Fprintf(&b, "    --%s) %s; return;;\n", f.Name, reply)
		}
	}

	b.WriteString("  esac\n  case \"$command\" in\n")
	fmt.Fprintf(&b, "    \"\") flags=\"help %s %s\";;\n", strings.Join(names, " "), flagWords(flagsOf(root, "serve")))
	b.WriteString(strings.Join(groups, ""))

	for _, c := range all(root) {
		fmt.Fprintf(&b, "    %q) flags=%q;;\n", c.Name, flagWords(flagsOf(root, c.Name)))
	}

	b.WriteString(`  esac
  COMPREPLY=($(compgen -W "$flags" -- "$cur"))
  if [[ ${#COMPREPLY[@]} == 0 && $cur != -* ]]; then
    compopt -o filenames
    COMPREPLY=($(compgen -f -- "$cur"))
  fi
}
complete -F _seqd seqd
`)

	return b.String()
}

func flagWords(flags []config.Flag) string {
	words := []string{"--help"}
	for _, f := range flags {
		words = append(words, "--"+f.Name)
	}
	return strings.Join(words, " ")
}

// Zsh returns the zsh completion script, which includes short descriptions.
func Zsh(root config.Command) string {
	var b strings.Builder
	b.WriteString("#compdef seqd\n# zsh completion for seqd.\n_seqd() {\n  local -a commands\n  local command=${words[2]}\n")
	b.WriteString("  commands=(\n")

	for _, c := range root.Commands {
		fmt.Fprintf(&b, "    %s\n", phrase.ShellQuote(c.Name+":"+brief(c.Help)))
	}

	b.WriteString("  )\n")
	for _, c := range root.Commands {
		if len(c.Commands) == 0 {
			continue
		}
		fmt.Fprintf(&b, "  if [[ $command == %s ]]; then\n    commands=(\n", c.Name)
		for _, x := range c.Commands {
			fmt.Fprintf(&b, "      %s\n", phrase.ShellQuote(strings.TrimPrefix(x.Name, c.Name+" ")+":"+brief(x.Help)))
		}
		fmt.Fprintf(&b, "    )\n    if (( CURRENT == 3 )); then _describe command commands; return; fi\n    command=\"%s ${words[3]}\"\n  fi\n", c.Name)
	}

	b.WriteString("  if (( CURRENT == 2 )) && [[ ${words[2]} != -* ]]; then _describe command commands; return; fi\n  case $command in\n")
	for _, c := range all(root) {
		if c.Name != "serve" {
			fmt.Fprintf(&b, "    %s)\n%s", phrase.ShellQuote(c.Name), zshFlags(flagsOf(root, c.Name)))
		}
	}

	fmt.Fprintf(&b, "    *)\n%s", zshFlags(flagsOf(root, "serve")))
	b.WriteString("  esac\n}\n_seqd \"$@\"\n")
	return b.String()
}

func zshFlags(flags []config.Flag) string {
	var b strings.Builder
	b.WriteString("      _arguments '--help[show help]'")

	for _, f := range flags {
		text := "--" + f.Name
		if f.Placeholder != "" {
			text += "="
		}

		text += "[" + strings.NewReplacer("[", "(", "]", ")", ":", ",").Replace(brief(f.Help)) + "]"
		words, file, dir := takes(f)
		switch {
		case f.Placeholder == "":
		case words != "":
			text += ":value:(" + words + ")"
		case file:
			text += ":file:_files"
		case dir:
			text += ":directory:_files -/"
		default:
			text += ":" + strings.ReplaceAll(strings.ToLower(f.Placeholder), ":", " ") + ": "
		}

		b.WriteString(" \\\n        " + phrase.ShellQuote(text))
	}

	b.WriteString(" \\\n        '*:file:_files';;\n")
	return b.String()
}

// Fish returns the fish completion script.
func Fish(root config.Command) string {
	var b strings.Builder
	b.WriteString("# fish completion for seqd.\n")
	var names []string
	for _, c := range root.Commands {
		names = append(names, c.Name)
	}

	none := "not __fish_seen_subcommand_from " + strings.Join(names, " ")
	for _, c := range root.Commands {
		fmt.Fprintf(&b, "complete -c seqd -f -n %s -a %s -d %s\n", fishQuoted(none), c.Name, fishQuoted(brief(c.Help)))
		when := "__fish_seen_subcommand_from " + c.Name
		for _, x := range c.Commands {
			fmt.Fprintf(&b, "complete -c seqd -f -n %s -a %s -d %s\n", fishQuoted(when),
				strings.TrimPrefix(x.Name, c.Name+" "), fishQuoted(brief(x.Help)))
			for _, f := range x.Flags {
				fishFlag(&b, when, f)
			}
		}

		for _, f := range c.Flags {
			fishFlag(&b, when, f)
			if c.Name == "serve" {
				fishFlag(&b, none, f)
			}
		}
	}

	for _, f := range root.Flags {
		fishFlag(&b, "true", f)
	}

	return b.String()
}

func fishFlag(b *strings.Builder, when string, f config.Flag) {
	fmt.Fprintf(b, "complete -c seqd -n %s -l %s -d %s", fishQuoted(when), f.Name, fishQuoted(brief(f.Help)))
	words, file, dir := takes(f)
	switch {
	case f.Placeholder == "":
	case words != "":
		fmt.Fprintf(b, " -x -a %s", fishQuoted(words))
	case file:
		b.WriteString(" -r -F")
	case dir:
		b.WriteString(" -x -a '(__fish_complete_directories)'")
	default:
		b.WriteString(" -x")
	}

	b.WriteString("\n")
}

// fishQuoted quotes text as one word for fish, which interprets backslashes inside single quotes.
func fishQuoted(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(text) + "'"
}
