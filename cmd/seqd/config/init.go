package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"seqd/engine/locale"
	"seqd/protocol/scram"
	"seqd/protocol/textfile"
)

// PasswordVariable is the environment variable that holds the superuser's password. It has no flag, because other
// users can read a process's command line.
const PasswordVariable = "SEQD_PASSWORD"

// Init holds the flags of the command "seqd init". They are the server's, so that both can use the same command line,
// variables and configuration file.
type Init Serve

// Server returns the flags as those of a server.
func (i *Init) Server() *Serve { return (*Serve)(i) }

// Validate is like Serve.Validate, but ignores the network. Beside a waiting server, the command may see only some of
// that server's settings, which need not be valid by themselves.
func (i *Init) Validate() error {
	if i.Ephemeral {
		return errors.New("--ephemeral: such a server creates its cluster by itself, so it needs no seqd init")
	}
	return cmp.Or(i.Server().validateListen(), i.Server().validateContents())
}

// InitFlags describe the initial contents of a new cluster. Only seqd init and an ephemeral server apply them.
type InitFlags struct {
	PasswordFile string   `type:"path" placeholder:"FILE" help:"File with the superuser's password, which SEQD_PASSWORD can also set. All TCP clients then need a password. The passwords of an existing cluster are not changed."`
	Superuser    string   `placeholder:"NAME" help:"Name of the superuser (default: postgres)."`
	Database     string   `placeholder:"NAME" help:"Database to create, in which --init runs (default: postgres)."`
	Locale       string   `placeholder:"NAME" help:"Default locale of databases: C or C.UTF-8 (default: C). Both sort strings by code point. C.UTF-8 converts the case of all Unicode letters."`
	Init         []string `sep:"none" placeholder:"FILE|DIR" help:"SQL script to run once, or a directory of .sql and .sql.gz scripts. Repeat the flag to run several. If one fails, no cluster is created."`

	// ImageLocale is set by the container image when it replaces the postgres image. The user has not asked for it, so
	// it yields to a configuration file, and an existing cluster can differ from it without a warning.
	ImageLocale string `hidden:"" help:"Locale of a new cluster if --locale is not set."`

	// Password is the content of --password-file or PasswordVariable; empty if neither is set.
	Password string `kong:"-"`
	// Verifier takes the place of Password if seqd init has it from a waiting server.
	Verifier string `kong:"-"`
}

// PasswordVerifier returns a SCRAM verifier for the superuser's password, or "" if there is no password.
func (f *InitFlags) PasswordVerifier() string {
	if f.Password == "" {
		return f.Verifier
	}
	return scram.NewVerifier(f.Password).String()
}

// Initializes reports whether a new cluster gets other contents than the default.
func (f *InitFlags) Initializes() bool {
	return cmp.Or(f.Password, f.Verifier, f.Superuser, f.Database, f.InitialLocale()) != "" || len(f.Init) > 0
}

// InitialLocale returns the name of a new cluster's locale, or "" for the default.
func (f *InitFlags) InitialLocale() string { return cmp.Or(f.Locale, f.ImageLocale) }

// CheckLocale returns an error if a new cluster cannot have the locale. Validate does not call it, because a node of
// an existing cluster must start with the settings that the cluster was created with.
func (f *InitFlags) CheckLocale() error {
	if name := f.InitialLocale(); !locale.HasOrder(name) {
		return &UsageError{Err: fmt.Errorf("seqd does not support the locale %q, because it has no rules for languages. "+
			"To sort strings by code point, and convert the case of all Unicode letters, "+
			"set --locale (in a container, SEQD_LOCALE) to %s", name, locale.Unicode)}
	}
	return nil
}

// SuperuserName returns --superuser or its default.
func (f *InitFlags) SuperuserName() string { return cmp.Or(f.Superuser, "postgres") }

// maxPassword is the maximum size of a password file, in bytes.
const maxPassword = 4096

// readPassword sets Password. It reads the file only once, because the file may be a pipe.
func (f *InitFlags) readPassword() error {
	if f.Password != "" {
		return nil
	}

	variable := os.Getenv(PasswordVariable)
	switch {
	case f.PasswordFile == "":
		f.Password = variable
		return nil
	case variable != "":
		return errors.New("--password-file: cannot be combined with the environment variable " + PasswordVariable)
	}

	file, err := os.Open(f.PasswordFile)
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}
	defer file.Close()

	content, err := io.ReadAll(io.LimitReader(file, maxPassword+1))
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}

	text, err := textfile.Decode(content)
	if err != nil && len(content) <= maxPassword { // The limit may have split a character.
		return fmt.Errorf("--password-file %s: %w", f.PasswordFile, err)
	}

	password := strings.TrimRight(string(text), "\r\n")
	if password == "" || len(content) > maxPassword || strings.Contains(password, "\n") {
		return fmt.Errorf("--password-file %s: the file must contain the password as a single line of 1 to %d bytes",
			f.PasswordFile, maxPassword)
	}

	f.Password = password
	return nil
}
