// Package querytest tests package query through a server. The tests have a package of their own because go test
// would otherwise compile the server a second time, against the internal tests of package query.
package querytest
