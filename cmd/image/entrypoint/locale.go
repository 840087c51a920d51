package entrypoint

import (
	"cmp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"seqd/engine/locale"
	"seqd/protocol/charset"
)

const initdbArgs = "POSTGRES_INITDB_ARGS"

// initdbOptions lists the options of initdb that translateLocale handles. Each takes a value.
var initdbOptions = []string{
	"--locale", "--lc-ctype", "--lc-collate", "--encoding", "--locale-provider", "--icu-locale", "--builtin-locale",
}

// translateLocale passes on the locale that initdb would choose in the postgres image, with C.UTF-8 as the default. It
// never fails. seqd rejects an unsupported locale when it creates a cluster, so an existing one still starts.
func (t *translator) translateLocale() {
	options := t.parseInitdbArgs()
	if name := options["--encoding"]; name != "" && charset.Find(name) != charset.UTF8 {
		t.note("ignoring the encoding %q in %s, because all databases use UTF8", name, initdbArgs)
	}

	delete(options, "--encoding")
	if t.given("locale") {
		if len(options) > 0 {
			t.note("ignoring the locale in %s, because --locale or SEQD_LOCALE is set", initdbArgs)
		}
		return
	}

	ctype := cmp.Or(options["--lc-ctype"], options["--locale"], t.get("LC_ALL"), t.get("LC_CTYPE"), t.get("LANG"))
	collate := cmp.Or(options["--lc-collate"], options["--locale"], t.get("LC_ALL"), t.get("LC_COLLATE"), t.get("LANG"))
	switch provider := cmp.Or(options["--locale-provider"], "libc"); {
	case provider == "builtin" || options["--builtin-locale"] != "":
		ctype = cmp.Or(options["--builtin-locale"], options["--locale"], locale.Unicode)
		collate = ctype
	case provider != "libc" || options["--icu-locale"] != "":
		// No ICU locale sorts by code point, not even C. PostgreSQL names ICU's collations in this way.
		collate = cmp.Or(options["--icu-locale"], options["--locale"], "und") + "-x-icu"
	}

	switch {
	case !locale.HasOrder(collate):
		t.set("SEQD_LOCALE", collate)
	case !locale.HasCase(ctype):
		t.set("SEQD_LOCALE", ctype)
	case ctype == "":
		t.set("SEQD_IMAGE_LOCALE", locale.Unicode)
	case locale.Stored(ctype) == "":
		t.set("SEQD_LOCALE", "C")
	default:
		t.set("SEQD_LOCALE", locale.Unicode) // It converts case as the requested locale does.
	}
}

// parseInitdbArgs returns the values of initdbOptions in POSTGRES_INITDB_ARGS. It adds a note for each other option,
// without the value, which may be secret.
func (t *translator) parseInitdbArgs() map[string]string {
	text, err := t.variable(initdbArgs)
	var words []string
	if err == nil {
		words, err = t.shellWords(text)
	}
	if err != nil {
		t.note("ignoring %s: %v", initdbArgs, err)
	}

	options := map[string]string{}
	for i := 0; i < len(words); i++ {
		name, value, attached := strings.Cut(words[i], "=")
		if word := words[i]; len(word) > 2 && word[0] == '-' && word[1] != '-' {
			name = word[:2]
			value = word[2:]
			attached = true
		}
		if name == "-E" {
			name = "--encoding"
		}
		if !attached && name != "--no-locale" && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			i++
			value = words[i]
			attached = true
		}

		switch known := slices.Contains(initdbOptions, name); {
		case name == "--no-locale":
			options["--locale"] = "C"
		case known && attached:
			options[name] = value
		case known:
			t.note("ignoring %s in %s, because it has no value", name, initdbArgs)
		default:
			t.note("ignoring %s in %s, because seqd does not run initdb", name, initdbArgs)
		}
	}

	return options
}

// shellWords splits text into arguments as the shell's eval does. It expands variables, but runs no commands.
func (t *translator) shellWords(text string) ([]string, error) {
	var words []*syntax.Word
	for word, err := range syntax.NewParser().WordsSeq(strings.NewReader(text)) {
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}

	return expand.Fields(&expand.Config{
		Env:       expand.FuncEnviron(t.get),
		ProcSubst: func(*syntax.ProcSubst) (string, error) { return "/dev/null", nil },
	}, words...)
}
