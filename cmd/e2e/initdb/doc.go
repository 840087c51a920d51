// Package initdb tests the initialization of a new cluster: --password-file, --superuser, --database,
// --locale and --init.
package initdb
