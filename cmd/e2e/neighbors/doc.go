// Package neighbors tests that one role's careless work does not make the calls of another role fail.
package neighbors
