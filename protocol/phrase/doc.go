// Package phrase formats the parts of messages: counts, lists of names, words for a shell, and descriptions of
// invisible characters.
package phrase
