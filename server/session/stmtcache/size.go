package stmtcache

import "strings"

// TokenSize is the approximate size in bytes of the part of a syntax tree that one SQL token produces.
const TokenSize = 110

// maxTreeSize limits the estimate for a syntax tree, in bytes. The parser limits the number of tokens.
const maxTreeSize = 48 << 20

// TreeSize estimates the size in bytes of an SQL text and its syntax tree, without parsing the text.
func TreeSize(sql string) int64 { return int64(len(sql) + min(NodeBytes(sql), maxTreeSize)) }

// NodeBytes estimates the size of a syntax tree without the text. It also counts the words in literals and comments
// as tokens, so the estimate can be too high.
func NodeBytes(sql string) int {
	bytes := 0
	inWord := false
	if strings.Contains(sql, "''") || strings.Contains(sql, "E'") {
		bytes = len(sql) // The parser copies literals with escapes. Other literals share their memory with the text.
	}

	for i := range len(sql) {
		c := sql[i]
		word := c >= 0x80 || c == '_' || (c|0x20 >= 'a' && c|0x20 <= 'z') || (c >= '0' && c <= '9')
		if c > ' ' && c != ',' && c != '.' && c != ')' && !(word && inWord) {
			if c == '\'' || (c >= '0' && c <= '9') {
				bytes += TokenSize / 2 // A constant is smaller than other nodes.
			} else {
				bytes += TokenSize
			}
		}

		inWord = word
	}

	return bytes
}
