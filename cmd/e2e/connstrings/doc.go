// Package connstrings tests that a connection string, its variables and its files mean the same to seqd as to psql.
package connstrings
