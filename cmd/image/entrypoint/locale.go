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

const (
	// imageLocale is the value of LANG in the postgres image.
	imageLocale = "en_US.utf8"
	initdbArgs  = "POSTGRES_INITDB_ARGS"
)

// initdbOptions lists the options of initdb that translateLocale handles. Each takes a value.
var initdbOptions = []string{
	"--locale", "--lc-ctype", "--lc-collate", "--encoding", "--locale-provider", "--icu-locale", "--builtin-locale",
}

// translateLocale gives a new cluster the locale that initdb chooses in the postgres image. It never fails, because
// LANG and the LC_ variables can be meant for other programs.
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
	provider := cmp.Or(options["--locale-provider"], "libc")
	for _, other := range []string{"builtin", "icu"} {
		if option := "--" + other + "-locale"; options[option] != "" && provider != other {
			t.note("ignoring %s in %s, because it requires --locale-provider=%s", option, initdbArgs, other)
		}
	}

	switch provider {
	case "libc":
	case "builtin":
		ctype = cmp.Or(locale.Stored(cmp.Or(options["--builtin-locale"], options["--locale"], locale.Unicode)), "C")
		collate = ctype
	case "icu":
		t.note("ignoring the rules of ICU, because seqd sorts strings by code point, and converts case as the locale %s does",
			locale.Unicode)
		if ctype != "" && (locale.Stored(ctype) == "" || locale.Check(ctype) != nil) {
			ctype = locale.Unicode // ICU covers all of Unicode with any LC_CTYPE.
		}
		collate = ctype
	default:
		t.note("ignoring the unknown locale provider %q in %s", provider, initdbArgs)
	}

	// The server itself logs that it lacks the sort order of its locale.
	if _, sorts := locale.Collate(collate); !sorts && !locale.Equal(collate, cmp.Or(ctype, imageLocale)) {
		t.note("ignoring the sort order of the locale %q, because seqd sorts strings by code point", collate)
	}

	if err := locale.Check(ctype); err == nil {
		t.set("SEQD_LOCALE", ctype)
		return
	} else if ctype != "" {
		t.note("ignoring the locale %q: %v", ctype, err)
	}

	t.set("SEQD_IMAGE_LOCALE", imageLocale)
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
