package daemon

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/server/certs"
)

// clusterCertificates holds the contents of --cluster-cert, --cluster-key and --cluster-ca at one time.
type clusterCertificates struct {
	tls      *tls.Config
	expiring *x509.Certificate // The first certificate of the chain to expire.
	problem  error             // The reason why nodes with these files may reject each other, or nil.
}

func loadClusterCertificates(files config.Certificates, logger *slog.Logger) (*clusterCertificates, error) {
	loaded, err := files.TLS()
	if err != nil {
		return nil, err
	}

	// Only warn, because a node that does not start can cost the cluster its quorum.
	if err := certs.Private(files.ClusterKey); err != nil {
		logger.Warn("the --cluster-key file is accessible to other users; anyone who can read it has full control of the cluster", "error", err)
	}

	return &clusterCertificates{
		tls:      loaded,
		expiring: certs.FirstToExpire(loaded.Certificates[0], files.ClusterCA),
		problem: cmp.Or(certs.CheckNode(files.ClusterCert, files.ClusterCA, time.Now()),
			certs.CheckComplete(files.ClusterCA)),
	}, nil
}

func (c *clusterCertificates) leaf() *x509.Certificate { return c.tls.Certificates[0].Leaf }

// use records the certificates that the port uses from now on.
func (p *clusterPort) use(c *clusterCertificates) {
	if c.problem != nil {
		p.logger.Warn("other nodes may reject the --cluster-cert certificate", "error", c.problem)
	}
	p.certificates.Store(c)
}

// reload rereads the cluster's certificate, key and CAs, if there are any, and reports whether they were valid.
func (p *clusterPort) reload() bool {
	p.reloading.Lock()
	defer p.reloading.Unlock()

	previous := p.certificates.Load()
	if previous == nil {
		return true
	}

	next, err := p.replaceTLS(previous)
	if err != nil {
		p.logger.Error("certificates were not reloaded, keeping the previous ones", "for", "cluster", "error", err)
		return false
	}

	p.use(next)
	p.logger.Info("certificates were reloaded", "for", "cluster", "subject", next.leaf().Subject.String(),
		"expires", next.expiring.NotAfter, "first_to_expire", next.expiring.Subject.String())
	return true
}

// replaceTLS loads and checks the certificates that replace the previous ones, and passes them to the transport.
func (p *clusterPort) replaceTLS(previous *clusterCertificates) (*clusterCertificates, error) {
	next, err := loadClusterCertificates(p.files, p.logger)
	if err != nil {
		return nil, err
	}
	if err := p.checkReplacement(previous, next); err != nil {
		return nil, err
	}

	return next, p.SetTLS(next.tls)
}

// checkReplacement rejects certificates that fail a check that the previous ones passed. Established connections would
// hide the mistake until the next failover.
func (p *clusterPort) checkReplacement(previous, next *clusterCertificates) error {
	if next.problem != nil && previous.problem == nil {
		return next.problem
	}

	host, _, _ := net.SplitHostPort(p.Addr()) // The address was validated at startup.
	if err := next.leaf().VerifyHostname(host); err != nil && previous.leaf().VerifyHostname(host) == nil {
		return fmt.Errorf("the certificate in %s must include this node's host name %s: %w",
			p.files.ClusterCert, host, err)
	}

	return nil
}
