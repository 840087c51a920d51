package entrypoint

import (
	"strings"
	"testing"
	"testing/fstest"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func TestLocale(t *testing.T) {
	const standard = "default C.UTF-8"
	for _, c := range []struct {
		env, initdb string
		want        string // SEQD_LOCALE, or "default" and SEQD_IMAGE_LOCALE.
		note        string // A part of the only note; empty if there must be none.
	}{
		{want: standard},
		{env: "POSTGRES_PASSWORD= SEQD_PASSWORD=p LANG=de_DE.utf8"},
		// The environment.
		{env: "LANG=de_DE.utf8", want: "de_DE.utf8"},
		{env: "LANG=C LC_CTYPE=C.UTF-8", want: "C.UTF-8"},
		{env: "LANG=de_DE.utf8 LC_CTYPE=C.UTF-8 LC_COLLATE=fr_FR LC_ALL=POSIX", want: "C"},
		{env: "LC_COLLATE=C", want: standard},
		{env: "LC_COLLATE=en_US.UTF-8", want: "en_US.UTF-8"},
		{env: "LANG=C.UTF-8 LC_COLLATE=sv_SE.utf8", want: "sv_SE.utf8"},
		{env: "LANG=de_DE.utf8 LC_COLLATE=C", want: "C.UTF-8"},
		{env: "LANG=de_DE.utf8 LC_ALL=C.utf8", want: "C.UTF-8"},
		{env: "LANG=tr_TR.utf8 LC_COLLATE=C", want: "tr_TR.utf8"},
		{env: "LC_CTYPE=UTF-8", want: "C.UTF-8"},
		{env: "SEQD_LOCALE=C LANG=de_DE.utf8", initdb: "-E UTF8"},
		{env: "SEQD_LOCALE=C", initdb: "--locale=de_DE.utf8", note: "SEQD_LOCALE is set"},
		// Options.
		{env: "LC_ALL=C", initdb: "--locale de_DE.utf8 -E utf-8\n", want: "de_DE.utf8"},
		{env: "LANG=C", initdb: "--locale=''", want: "C"},
		{initdb: "--encoding=UTF-8 --lc-collate=C --lc-ctype=C", want: "C"},
		{initdb: "--lc-ctype C.UTF-8 --locale=C -EUNICODE", want: "C.UTF-8"},
		{initdb: "--locale=de_DE.utf8 --no-locale", want: "C"},
		{initdb: "--lc-collate=C --locale-provider=libc", want: standard},
		{initdb: "--locale-provider builtin --builtin-locale PG_UNICODE_FAST", want: "PG_UNICODE_FAST"},
		{initdb: "--locale-provider=builtin --builtin-locale=C.UTF-8 --locale=en_US.utf8", want: "C.UTF-8"},
		{initdb: "--lc-collate=C --lc-ctype=en_US.UTF-8", want: "C.UTF-8"},
		{env: "LANG=de_DE.utf8", initdb: "--locale-provider=builtin --locale=C", want: "C"},
		{initdb: "--locale-provider=icu --icu-locale=de-DE", want: "de-DE-x-icu"},
		{initdb: "--locale-provider=icu --locale=C", want: "C-x-icu"},
		// Shell syntax.
		{initdb: `--locale="de_DE".'utf8' \` + "\n" + ` "--encoding" UTF\8 # --no-locale`, want: "de_DE.utf8"},
		{env: "L=de_DE", initdb: "--locale=${L}.utf8", want: "de_DE.utf8"},
		{env: "POSTGRES_INITDB_ARGS_FILE=/args", want: "C"},
		// Unusable values never prevent the start.
		{initdb: "--data-checksums --locale=C", want: "C", note: "ignoring --data-checksums"},
		{initdb: "-c 'a.b=secret --locale=C'", want: standard, note: "ignoring -c in"},
		{initdb: "--pwfile=<(echo secret) --locale=C", want: "C", note: "ignoring --pwfile in"},
		{initdb: "--no-locale stray", want: "C", note: "ignoring stray"},
		{initdb: "--locale", want: standard, note: "no value"},
		{initdb: "--locale=de_DE.ISO-8859-1", want: "de_DE.ISO-8859-1"},
		{initdb: "-E SQL_ASCII", want: standard, note: "all databases use UTF8"},
		{initdb: "--icu-locale=de", want: "de-x-icu"},
		{initdb: "--locale-provider=other", want: "und-x-icu"},
		{initdb: "--locale='C", want: standard, note: "ignoring POSTGRES_INITDB_ARGS:"},
		{initdb: "--locale=$(echo C)", want: standard, note: "ignoring POSTGRES_INITDB_ARGS:"},
		{initdb: "--locale=${L:=C}", want: standard, note: "ignoring POSTGRES_INITDB_ARGS:"},
		{initdb: "--locale=C; true", want: standard, note: "ignoring POSTGRES_INITDB_ARGS:"},
		{initdb: "--locale=$((1/0))", want: standard, note: "ignoring POSTGRES_INITDB_ARGS:"},
		{env: "POSTGRES_INITDB_ARGS_FILE=/missing", want: standard, note: "cannot read /missing"},
		{env: "POSTGRES_INITDB_ARGS_FILE=/args", initdb: "-k", want: standard, note: "remove one"},
	} {
		env := map[string]string{"POSTGRES_PASSWORD": "p", initdbArgs: c.initdb}
		for assignment := range strings.FieldsSeq(c.env) {
			name, value, _ := strings.Cut(assignment, "=")
			env[name] = value
		}

		plan, err := Translate(Container{Env: env, Files: fstest.MapFS{"args": {Data: []byte("--no-locale\n")}}})
		got, notes := plan.Env["SEQD_LOCALE"], strings.Join(plan.Notes, "\n")
		if name := plan.Env["SEQD_IMAGE_LOCALE"]; name != "" {
			got += "default " + name
		}
		if err != nil || got != c.want || len(plan.Notes) != min(len(c.note), 1) ||
			!strings.Contains(notes, c.note) || strings.Contains(notes, "secret") {
			t.Errorf("%s | %s:\n got %q (%v) %s\nwant %q %s", c.env, c.initdb, got, err, notes, c.want, c.note)
		}
	}
}
