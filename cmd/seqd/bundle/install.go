package bundle

import (
	"archive/tar"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/owner"
	"seqd/server/certs"
)

// maxSize is the largest bundle that Install reads, in bytes.
const maxSize = 4 << 20

// memberName matches the names that a bundle may contain.
var memberName = regexp.MustCompile(`^(ca\.pem|server\.(pem|key)|pg_hba\.conf|seqd\.yaml|cluster/[^/]+\.(pem|key))$`)

// contents is a bundle that has been read and checked.
type contents struct {
	members  []member                     // The files to install, each key before its certificate.
	leaves   map[string]*x509.Certificate // The server and node certificates, by member name.
	settings string
}

// Install implements "seqd cert --install". It checks the bundle and the resulting configuration before it changes
// any file. It replaces certificates and keys, but never a CA, the authentication rules or an existing setting.
func Install(file string, out, errOut io.Writer) error {
	b, err := read(file)
	if err != nil {
		return err
	}

	settingsOut, err := os.OpenFile(config.ServiceFile, os.O_RDWR|os.O_APPEND, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist; install the seqd package first", config.ServiceFile)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("no permission to change %s; use sudo", config.ServiceFile)
	case err != nil:
		return err
	}

	defer settingsOut.Close()

	added, warnings, err := b.mergeSettings(settingsOut)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}

	dir, err := owner.Prepare(config.ServiceTLSDir(), config.ServiceUser, 0o755, errOut)
	if err != nil {
		return err
	}
	if dir.User() != config.ServiceUser {
		return fmt.Errorf("%[1]s belongs to user %[2]s, so the service could not read its keys; run: sudo chown -R %[3]s: %[1]s",
			config.ServiceTLSDir(), dir.User(), config.ServiceUser)
	}

	err = dir.Do(func() error {
		warnings = append(warnings, b.lostNames()...)
		return b.writeFiles()
	})
	if err != nil {
		return err
	}

	report := fmt.Sprintf("Installed the certificates in %s. They are valid until %s.\n",
		config.ServiceTLSDir(), b.leaves[certs.ServerCert].NotAfter.Format(time.DateOnly))
	if added != "" {
		if _, err := settingsOut.WriteString("\n# Added by seqd cert --install.\n" + added); err != nil {
			return err
		}
		if err := settingsOut.Sync(); err != nil {
			return err
		}
		report += fmt.Sprintf("Added these settings to %s:\n%s", config.ServiceFile, added)
	}

	for _, warning := range warnings {
		fmt.Fprintf(errOut, "seqd: warning: %s\n", warning)
	}

	next := "To apply the changes, run: sudo systemctl restart seqd"
	if added == "" {
		next = "If the service already uses TLS, run: sudo systemctl reload seqd. Otherwise restart it."
	}

	_, err = fmt.Fprintln(out, report+next)
	return err
}

// read reads a bundle, and checks that it is complete and that its certificates are usable.
func read(file string) (*contents, error) {
	in, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	b := &contents{leaves: map[string]*x509.Certificate{}}
	if err := b.unpack(tar.NewReader(io.LimitReader(in, maxSize))); err != nil {
		return nil, fmt.Errorf("%s is not a complete bundle from seqd cert --bundle: %w", file, err)
	}

	for _, m := range b.members {
		if path.Ext(m.name) != ".pem" || path.Base(m.name) == certs.CACert {
			continue
		}

		pair, err := tls.X509KeyPair(m.content, b.content(strings.TrimSuffix(m.name, ".pem")+".key"))
		if err != nil {
			return nil, fmt.Errorf("%s is damaged: %s: %w", file, m.name, err)
		}
		if err := certs.Current(pair.Leaf, file, time.Now()); err != nil {
			return nil, err
		}

		b.leaves[m.name] = pair.Leaf
	}

	return b, nil
}

func (b *contents) unpack(archive *tar.Reader) error {
	for {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if header.Typeflag != tar.TypeReg || header.Size > maxSize || !memberName.MatchString(header.Name) ||
			b.content(header.Name) != nil {
			return fmt.Errorf("unexpected member %q", header.Name)
		}

		content, err := io.ReadAll(archive)
		if err != nil {
			return err
		}

		b.members = append(b.members, member{header.Name, content})
	}

	// The settings are the last member, so a truncated bundle lacks them.
	for _, name := range []string{certs.CACert, certs.ServerCert, settingsFile} {
		if b.content(name) == nil {
			return fmt.Errorf("%s is missing", name)
		}
	}

	b.settings = string(b.content(settingsFile))
	b.members = slices.DeleteFunc(b.members, func(m member) bool { return m.name == settingsFile })
	return nil
}

// content returns the named member, or nil if there is none.
func (b *contents) content(name string) []byte {
	for _, m := range b.members {
		if m.name == name {
			return m.content
		}
	}
	return nil
}

// mergeSettings returns the lines to add to the service's configuration file, and a warning for each setting that
// the file already has with a different value.
func (b *contents) mergeSettings(file io.Reader) (added string, warnings []string, err error) {
	stored, err := io.ReadAll(file)
	if err != nil {
		return "", nil, err
	}

	have, err := config.ReadSettings(bytes.NewReader(stored))
	if err != nil {
		return "", nil, fmt.Errorf("%s: %w", config.ServiceFile, err)
	}

	want, err := config.ReadSettings(strings.NewReader(b.settings))
	if err != nil {
		return "", nil, fmt.Errorf("cannot read the settings in the bundle: %w", err)
	}
	if own, _, err := net.SplitHostPort(have["cluster-advertise"]); err == nil &&
		b.leaves[certs.ServerCert].VerifyHostname(own) != nil {
		return "", nil, fmt.Errorf("the bundle is for %s, but this machine is %s (cluster-advertise in %s); install this machine's own bundle",
			b.leaves[certs.ServerCert].Subject.CommonName, own, config.ServiceFile)
	}
	if have["cluster-cert"] != "" && want["cluster-cert"] == "" {
		warnings = append(warnings, "the bundle has no node certificate, so "+have["cluster-cert"]+
			" was not renewed; to renew it, run seqd cert once with a --bundle flag for every machine of the cluster")
	}

	for line := range strings.Lines(b.settings) {
		name, _, _ := strings.Cut(line, ":")
		switch value, set := have[name]; {
		case !set:
			added += line
		case value != want[name]:
			warnings = append(warnings, fmt.Sprintf("kept %q in %s, although the bundle has %q",
				name+": "+value, config.ServiceFile, strings.TrimSpace(line)))
		}
	}

	text := string(stored)
	if added != "" {
		if !utf8.Valid(stored) {
			return "", nil, fmt.Errorf("cannot add settings to %s, because it is UTF-16; save it as UTF-8", config.ServiceFile)
		}
		text += "\n\n" + added
	}

	server, err := parse(text)
	if err != nil {
		return "", nil, fmt.Errorf("the service would not start with the bundle's settings: %w\nThe settings to add are:\n%s",
			err, strings.TrimSpace(added))
	}

	return added, warnings, b.checkLogins(server, added != "")
}

// checkLogins returns an error if the service would accept anyone despite the bundle's settings, or would lack its rules.
// A renewal adds no settings, and is always possible.
func (b *contents) checkLogins(server *config.Serve, addsSettings bool) error {
	if server.AllowUnauthenticated && server.PasswordFile == "" && addsSettings {
		return fmt.Errorf("%s has allow-unauthenticated, so anyone on the network could log in as a superuser with the bundle's settings; remove that setting",
			config.ServiceFile)
	}

	rules := installed(certs.RulesFile)
	_, err := os.Stat(rules)
	if server.HBAFile == rules && errors.Is(err, fs.ErrNotExist) && b.content(certs.RulesFile) == nil {
		return fmt.Errorf("the service would not start, because hba-file names %s, which neither this machine nor the bundle has. "+
			"Remove hba-file from %s, or save your rules as seqd-tls/%s and create the bundle again",
			rules, config.ServiceFile, certs.RulesFile)
	}

	return nil
}

// parse reads the text of a configuration file as the server would.
func parse(text string) (*config.Serve, error) {
	f, err := os.CreateTemp("", "seqd-*.yaml")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())

	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}

	cli, _, err := config.Parse([]string{"--config", f.Name()}, io.Discard, io.Discard, func(int) {})
	if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), f.Name(), config.ServiceFile))
	}

	return &cli.Serve, nil
}

// lostNames returns a warning for each name that the installed server certificate has and the new one lacks.
func (b *contents) lostNames() (warnings []string) {
	old, err := certs.Leaf(installed(certs.ServerCert))
	if err != nil {
		return nil
	}

	for _, host := range certs.Hosts(old) {
		if !slices.Contains(certs.Hosts(b.leaves[certs.ServerCert]), host) {
			warnings = append(warnings,
				fmt.Sprintf("the new server certificate is not valid for %q; if clients use that name, create the bundle again with the name added, as in --bundle HOST,NAME", host))
		}
	}

	return warnings
}

// writeFiles installs the members. It first checks that the bundle comes from the CAs that are in use, because a
// different CA would disconnect the node from its clients or from the cluster.
func (b *contents) writeFiles() error {
	for name, leaf := range b.leaves {
		ca := path.Join(path.Dir(name), certs.CACert)
		roots, err := certs.LoadPool(installed(ca))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots}); err != nil {
			return fmt.Errorf("the bundle was not signed by the CA in %[1]s, so nothing was changed. Create the bundle again with --dir set to "+
				"the directory that has that CA's key. To switch to the CA that signed this bundle instead, delete %[1]s on every machine",
				installed(ca))
		}
	}

	for _, m := range b.members {
		file := installed(m.name)
		if _, err := os.Stat(file); err == nil && (m.name == certs.RulesFile || path.Base(m.name) == certs.CACert) {
			continue
		}
		if err := os.MkdirAll(path.Dir(file), 0o755); err != nil {
			return err
		}
		if err := certs.Replace(file, m.content, m.mode()); err != nil {
			return err
		}
	}

	return nil
}
