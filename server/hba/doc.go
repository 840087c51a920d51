// Package hba parses pg_hba.conf and pg_ident.conf, and finds the rule that matches a connection. The file formats,
// matching rules and messages are those of PostgreSQL 15. The package does no I/O of its own: it reads files
// through a ReadFile function, and looks up roles and network interfaces through the callbacks in Conn.
//
// Unsupported authentication methods (gss, sspi, pam, ldap, radius, and ident over TCP) are rejected at parse time,
// with the message of a PostgreSQL server that was built without them. Host names are also rejected, because
// matching them would require DNS lookups. Regular expressions use Go's syntax.
package hba
