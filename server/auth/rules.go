package auth

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"seqd/server/hba"
)

// rules holds the contents of pg_hba.conf and pg_ident.conf, which are always loaded together.
type rules struct {
	hba   *hba.Rules // nil if there is no pg_hba.conf
	ident *hba.Mappings
}

func (a *Authenticator) load() *rules {
	r := &rules{ident: &hba.Mappings{}}
	if a.cfg.HBAFile != "" {
		r.hba = hba.ParseRules(a.cfg.HBAFile, os.ReadFile, a.cfg.TLS)
		a.warn(r.hba.Warnings)
		if r.hba.Generated {
			a.log.Info("ignoring the trust rules that seqd cert generated", "file", a.cfg.HBAFile,
				"hint", "local clients need a password, except root and the server's OS user on the Unix socket; the rules of an edited file apply as they are written")
		}
	}
	if a.cfg.IdentFile != "" {
		r.ident = hba.ParseMappings(a.cfg.IdentFile, os.ReadFile)
		a.warn(r.ident.Warnings)
	}

	return r
}

func (a *Authenticator) warn(warnings []hba.LineError) {
	for _, w := range warnings {
		a.log.Warn(w.Message, "file", w.File, "line", w.Line, "hint", w.Hint)
	}
}

func (r *rules) errors() []hba.LineError {
	all := append([]hba.LineError(nil), r.ident.Errors...)
	if r.hba != nil {
		all = append(r.hba.Errors, all...)
	}
	return all
}

// err combines all errors in the two files into one error with a line for each. It returns nil if there are none.
func (r *rules) err() error {
	var b strings.Builder
	for _, e := range r.errors() {
		fmt.Fprintf(&b, "\n  %s", e.Error())
	}

	if b.Len() == 0 {
		return nil
	}

	return errors.New("cannot load the authentication rules:" + b.String())
}

// Reload rereads the files, as requested by SIGHUP or pg_reload_conf(), and reports whether it succeeded. If either
// file has errors, it logs them all and keeps the previous rules. Existing sessions are not affected.
func (a *Authenticator) Reload() bool {
	if a.cfg.HBAFile == "" {
		return true
	}

	r := a.load()
	for _, e := range r.errors() {
		attrs := []any{"file", e.File}
		if e.Line > 0 {
			attrs = append(attrs, "line", e.Line)
		}
		if e.Hint != "" {
			attrs = append(attrs, "hint", e.Hint)
		}
		a.log.Error(e.Message, attrs...)
	}

	if len(r.errors()) > 0 {
		a.log.Error("authentication rules were not reloaded, keeping the previous rules", "file", a.cfg.HBAFile)
		return false
	}

	isTrust := func(rule hba.Rule) bool { return rule.Method == hba.Trust }
	if a.rules.Swap(r).hba.Generated && !r.hba.Generated && slices.ContainsFunc(r.hba.Rules, isTrust) {
		a.log.Warn("the trust rules now apply, because the file was edited", "file", a.cfg.HBAFile,
			"hint", "they let every OS user log in as any role without a password; replace trust with scram-sha-256 or peer, and reload")
	}

	a.log.Info("authentication rules were reloaded", "file", a.cfg.HBAFile, "rules", len(r.hba.Rules))
	return true
}

// FileRules returns the rows of pg_hba_file_rules. They reflect the file's current contents, including errors,
// rather than the active rules.
func (a *Authenticator) FileRules() []hba.FileRule {
	if a.cfg.HBAFile == "" {
		return nil
	}
	return hba.ParseRules(a.cfg.HBAFile, os.ReadFile, a.cfg.TLS).Rows
}

// FileMappings returns the rows of pg_ident_file_mappings.
func (a *Authenticator) FileMappings() []hba.FileMapping {
	if a.cfg.IdentFile == "" {
		return nil
	}
	return hba.ParseMappings(a.cfg.IdentFile, os.ReadFile).Rows
}
