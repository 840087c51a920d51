// Package certs loads the server's TLS certificates and reloads them when the files change. It can also issue
// certificates, for users who have no CA of their own.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"
)

// checkInterval is the minimum time between checks for changed files.
const checkInterval = time.Second

// Files holds the paths of the PEM files. If ClientCA is empty, the server does not request client certificates.
type Files struct{ Cert, Key, ClientCA string }

// Store holds the current TLS configuration and reloads it when its files change.
type Store struct {
	files Files
	alpn  string
	log   *slog.Logger

	mu       sync.Mutex
	config   *tls.Config
	expiring *x509.Certificate // first certificate of the chain to expire
	seen     [3]stamp          // modification time, size and inode of each file when it was last read
	checked  time.Time         // time of the last check for changes
}

// stamp holds the metadata used to detect that a file has changed.
type stamp struct {
	modified time.Time
	size     int64
	inode    uint64
}

// NewStore loads the files and returns a Store. The alpn argument is the protocol name to negotiate with ALPN.
func NewStore(files Files, alpn string, log *slog.Logger) (*Store, error) {
	s := &Store{files: files, alpn: alpn, log: log, seen: files.stamps(), checked: time.Now()}
	config, err := s.load()
	if err == nil {
		s.use(config)
	}
	return s, err
}

// use makes config the current configuration.
func (s *Store) use(config *tls.Config) {
	own := config.Certificates[0]
	s.config, s.expiring = config, FirstToExpire(own, s.files.ClientCA)
	if s.expiring != own.Leaf && time.Now().After(s.expiring.NotAfter) {
		s.log.Warn("a CA certificate in --tls-cert or --tls-client-ca has expired",
			"subject", s.expiring.Subject.String(), "expired", s.expiring.NotAfter)
	}
}

// Expiry returns the time at which the current certificate expires, or a CA that it needs. See FirstToExpire.
func (s *Store) Expiry() time.Time {
	s.Config() // Reload the files if they have changed.
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expiring.NotAfter
}

// Config returns the TLS configuration for a new connection. If any file has changed, Config first reloads all of
// them. While the files are inconsistent, it keeps the previous configuration. That happens, for example, when only
// the key has been replaced so far.
func (s *Store) Config() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()

	if now := time.Now(); now.Sub(s.checked) >= checkInterval {
		s.checked = now
		if seen := s.files.stamps(); seen != s.seen {
			s.seen = seen
			s.reload()
		}
	}

	return s.config
}

// Reload rereads the files immediately, even if they are unchanged, and reports whether it succeeded. It is called
// on SIGHUP.
func (s *Store) Reload() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = s.files.stamps()
	s.checked = time.Now()
	return s.reload()
}

// reload reads the files. The caller must hold s.mu.
func (s *Store) reload() bool {
	config, err := s.load()
	if err != nil {
		s.log.Error("certificates were not reloaded, keeping the previous ones", "for", "clients", "error", err)
		return false
	}

	s.use(config)
	leaf := config.Certificates[0].Leaf
	s.log.Info("certificates were reloaded", "for", "clients", "subject", leaf.Subject.String(),
		"expires", s.expiring.NotAfter, "first_to_expire", s.expiring.Subject.String())

	return true
}

func (s *Store) load() (*tls.Config, error) {
	if Swapped(s.files.Cert, s.files.Key) {
		return nil, fmt.Errorf("--tls-cert and --tls-key are swapped: %s is a private key and %s is a certificate",
			s.files.Cert, s.files.Key)
	}
	if err := Private(s.files.Key); err != nil {
		return nil, fmt.Errorf("--tls-key: %w", err)
	}

	own, err := LoadPair(s.files.Cert, s.files.Key)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert, --tls-key: %w", err)
	}

	// Only warn, because some clients do not verify it.
	if err := Current(own.Leaf, s.files.Cert, time.Now()); err != nil {
		s.log.Warn("clients that verify the --tls-cert certificate cannot connect", "error", err)
	}

	config := &tls.Config{
		Certificates: []tls.Certificate{own},
		MinVersion:   tls.VersionTLS12,
		NextProtos:   []string{s.alpn},
		// Disable session tickets, as PostgreSQL does. A ticket would let a client log in after its certificate is
		// no longer trusted.
		SessionTicketsDisabled: true,
	}

	if s.files.ClientCA == "" {
		return config, nil
	}

	config.ClientCAs, err = LoadPool(s.files.ClientCA)
	if err != nil {
		return nil, fmt.Errorf("--tls-client-ca: %w", err)
	}

	// TLS rejects an invalid client certificate. pg_hba.conf decides whether a certificate is required at all.
	config.ClientAuth = tls.VerifyClientCertIfGiven
	return config, nil
}

// Private returns an error if other users can access a key file. As in PostgreSQL, group read access is allowed
// only if root owns the file.
func Private(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return unreadable(file, err)
	}

	allowed := fs.FileMode(0o700)
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 {
		allowed = 0o740
	}
	if mode := info.Mode().Perm(); mode&^allowed != 0 {
		return errors.New(`private key file "` + file + `" has group or world access; ` +
			"the file must have permissions u=rw (0600) or less, or u=rw,g=r (0640) or less if owned by root")
	}

	return nil
}

func (f Files) stamps() (s [3]stamp) {
	for i, name := range []string{f.Cert, f.Key, f.ClientCA} {
		info, err := os.Stat(name)
		if name == "" || err != nil {
			continue // leave the zero value for a missing file
		}
		s[i] = stamp{modified: info.ModTime(), size: info.Size()}
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			s[i].inode = st.Ino
		}
	}

	return s
}
