// Package testserver tests seqd as an application's test database: seqd run, and --ids with real frameworks.
package testserver
