// Package waiting connects seqd init and seqd restore to a server that waits for data. The server may have flags that
// the operator does not repeat, or variables that the image has translated. A cluster that is created without them
// could lock its users out, or ignore an archive that has the only copy of the data.
//
// The server therefore leaves its settings in its data directory (see storage.Vacancy). A command uses those that it
// has not been given, and fails before it writes if it has been given others.
package waiting

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/protocol/connstring"
	"seqd/protocol/scram"
	"seqd/raftfsm/archive/pgstore"
	"seqd/raftfsm/node/storage"
)

// Settings holds those settings of a server that affect a new cluster. It contains no password.
type Settings struct {
	NodeID                    string
	Join                      []string // Sorted.
	NonVoter, ExistingCluster bool

	Superuser, Database string
	Locale, ImageLocale string
	Verifier            string   // The SCRAM verifier of the password.
	Init                []string // Absolute paths.

	// These can change what the scripts do.
	Set               []string
	PostgreSQLVersion int
	Memory            config.MemoryFlags

	Archive       string // The URL, unless it contains a password.
	ArchiveTarget string // See archive.Store.Target.
	ArchiveMargin *uint64
}

// Encode returns what a server with the given configuration leaves in its data directory.
func Encode(c *config.Serve) []byte {
	s := Settings{
		NodeID:            c.NodeID,
		Join:              slices.Sorted(slices.Values(c.Join)),
		NonVoter:          c.NonVoter,
		ExistingCluster:   c.ExistingCluster,
		Superuser:         c.Superuser,
		Database:          c.Database,
		Locale:            c.Locale,
		ImageLocale:       c.ImageLocale,
		Verifier:          c.PasswordVerifier(),
		Init:              absolute(c.Init),
		Set:               c.Set,
		PostgreSQLVersion: c.PostgreSQLVersion,
		Memory:            c.MemoryFlags,
		ArchiveTarget:     targetOf(c.Archive),
		ArchiveMargin:     c.ArchiveMargin,
	}
	if !connstring.HasPassword(c.Archive) {
		s.Archive = c.Archive
	}

	b, _ := json.Marshal(s) // The type has no field that could fail.
	return b
}

func absolute(paths []string) (list []string) {
	for _, path := range paths {
		list = append(list, storage.Absolute(path))
	}
	return list
}

// targetOf returns the target of an archive's URL, or "" if the URL is empty or invalid.
func targetOf(url string) string {
	if url == "" {
		return ""
	}
	store, err := pgstore.New(url)
	if err != nil {
		return ""
	}
	return store.Target()
}

// In returns the settings of the server that waits in a data directory, or nil if there is none.
func In(dir string) (*Settings, error) {
	if _, err := os.ReadDir(dir); errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w; run the command as the server's user, or with sudo", err)
	}

	b, waits := storage.Waiting(dir)
	if !waits {
		return nil, nil
	}

	s := &Settings{}
	err := json.Unmarshal(b, s)
	if _, ok := scram.ParseVerifier(s.Verifier); err == nil && !ok && s.Verifier != "" {
		err = errors.New("invalid password verifier")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the settings of the server that waits in %s: %w; stop that server, and try again", dir, err)
	}

	return s, nil
}

// comparison collects the settings in which a command differs from the waiting server.
type comparison struct {
	given     []string // Names of the command's flags that are set.
	different []string
	lacksURL  bool // The command needs the server's --archive, which Settings omits.
}

// match gives a command the server's value of a flag. If the command has been given another, that is a difference.
func match[T any](c *comparison, flag string, own *T, server T) {
	if slices.Contains(c.given, flag) && !reflect.DeepEqual(*own, server) {
		c.different = append(c.different, fmt.Sprintf("--%s is %s here, but %s there", flag, show(*own), show(server)))
	}
	*own = server
}

// complete is like match for a flag that the command may have although the server does not, because the server would
// ignore it.
func complete[T any](c *comparison, flag string, own *T, server T) {
	if !reflect.ValueOf(&server).Elem().IsZero() {
		match(c, flag, own, server)
	}
}

func show(value any) string {
	switch v := value.(type) {
	case string:
		return fmt.Sprintf("%q", v)
	case []string:
		if len(v) == 0 {
			return "not set"
		}
		return fmt.Sprintf("%q", v)
	case *uint64:
		if v == nil {
			return "not set"
		}
		return fmt.Sprint(*v)
	}

	return fmt.Sprint(value)
}

func (c *comparison) err() error {
	if c.lacksURL {
		return errors.New("the server that waits in the data directory has a password in --archive, which it does not pass on, so nothing was changed.\n" +
			"Run this command again with the server's URL in SEQD_ARCHIVE or --archive")
	}
	if len(c.different) == 0 {
		return nil
	}

	return errors.New("the server that waits in the data directory has other settings than this command, so nothing was changed: " +
		strings.Join(c.different, "; ") + ".\nIf this command's settings are right, restart the server with them. Otherwise, correct the command")
}

// matchArchive is match for the flags of the archive. It compares targets, because a URL can contain a password.
func (s *Settings) matchArchive(c *comparison, own *config.ArchiveFlags) {
	complete(c, "archive-margin", &own.ArchiveMargin, s.ArchiveMargin)
	own.Archive = cmp.Or(own.Archive, s.Archive)
	c.lacksURL = own.Archive == "" && s.ArchiveTarget != ""
	if target := targetOf(own.Archive); target != s.ArchiveTarget {
		c.different = append(c.different,
			fmt.Sprintf("--archive is %s here, but %s there", cmp.Or(target, "not set"), cmp.Or(s.ArchiveTarget, "not set")))
	}
}

// ApplyToInit changes the configuration of seqd init to that of the server.
func (s *Settings) ApplyToInit(own *config.Serve) error {
	c := &comparison{given: own.Given}
	own.Join = slices.Sorted(slices.Values(own.Join))
	own.Init = absolute(own.Init)
	own.NonVoter = own.NonVoter || s.NonVoter
	own.ExistingCluster = own.ExistingCluster || s.ExistingCluster
	own.ImageLocale = cmp.Or(s.ImageLocale, own.ImageLocale)

	complete(c, "node-id", &own.NodeID, s.NodeID)
	complete(c, "superuser", &own.Superuser, s.Superuser)
	complete(c, "database", &own.Database, s.Database)
	complete(c, "locale", &own.Locale, s.Locale)
	complete(c, "init", &own.Init, s.Init)
	complete(c, "set", &own.Set, s.Set)
	match(c, "join", &own.Join, s.Join)
	match(c, "postgresql-version", &own.PostgreSQLVersion, s.PostgreSQLVersion)
	match(c, "table-memory", &own.TableMemory, s.Memory.TableMemory)
	match(c, "catalog-memory", &own.CatalogMemory, s.Memory.CatalogMemory)
	match(c, "key-memory", &own.KeyMemory, s.Memory.KeyMemory)
	match(c, "statement-memory", &own.StatementMemory, s.Memory.StatementMemory)
	match(c, "query-memory", &own.QueryMemory, s.Memory.QueryMemory)
	match(c, "max-message-size", &own.MaxMessageSize, s.Memory.MaxMessageSize)
	s.matchArchive(c, &own.ArchiveFlags)

	own.Verifier = s.Verifier
	if verifier, ok := scram.ParseVerifier(s.Verifier); ok && own.Password != "" && !verifier.Matches(own.Password) {
		c.different = append(c.different, "the password differs")
	}

	return c.err()
}

// SameCluster reports whether seqd init would create the same cluster with either configuration.
func SameCluster(a, b config.Serve) bool {
	samePassword := a.Password != "" || a.Verifier == b.Verifier // ApplyToInit has compared a given password.
	a.Password, a.Verifier, b.Password, b.Verifier = "", "", "", ""
	return samePassword && bytes.Equal(Encode(&a), Encode(&b))
}

// ApplyToRestore changes the configuration of seqd restore to that of the server.
func (s *Settings) ApplyToRestore(own *config.Restore) error {
	if s.NonVoter {
		return errors.New("the server that waits in the data directory has --non-voter, so nothing was changed; restore on a voter")
	}

	c := &comparison{}
	if own.NodeID != "" {
		c.given = append(c.given, "node-id")
	}
	if own.ArchiveMargin != nil {
		c.given = append(c.given, "archive-margin")
	}

	complete(c, "node-id", &own.NodeID, s.NodeID)
	if own.FromArchive != "" { // The restore of a file does not use the archive.
		s.matchArchive(c, &own.ArchiveFlags)
	}

	return c.err()
}
