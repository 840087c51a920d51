// Package auth contains black-box tests of authentication: rules, passwords, certificates and TLS. The tests use real
// clients, and a real PostgreSQL 15 as the reference.
package auth
