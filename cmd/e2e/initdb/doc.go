// Package initdb tests the initialization of a new cluster: --password-file, --superuser, --database and --init.
package initdb
