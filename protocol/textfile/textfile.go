// Package textfile decodes the text files that users write. A byte order mark selects UTF-16, and any other file is
// UTF-8. The package never guesses an encoding.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader removes a byte order mark, and converts UTF-16 to UTF-8. It passes on the bytes of any other encoding.
type Reader struct {
	io.Reader
	mark mark
}

// mark keeps the first two bytes that are written to it.
type mark string

func (m *mark) Write(p []byte) (int, error) {
	*m += mark(p[:min(len(p), 2-len(*m))])
	return len(p), nil
}

// NewReader returns a Reader for in.
func NewReader(in io.Reader) *Reader {
	r := &Reader{}
	r.Reader = transform.NewReader(io.TeeReader(in, &r.mark), unicode.BOMOverride(transform.Nop))
	return r
}

// IsUTF16 reports whether the text that has been read was converted from UTF-16.
func (r *Reader) IsUTF16() bool { return r.mark == "\xff\xfe" || r.mark == "\xfe\xff" }

// Check returns an error if a line that has been read is not text in any encoding that extends ASCII.
func (r *Reader) Check(line string) error {
	switch {
	case strings.Contains(line, "\x00"):
		return errors.New("the file contains a zero byte, so it is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8 text")
	case r.IsUTF16() && strings.ContainsRune(line, utf8.RuneError): // The decoder returns this instead of an error.
		return errors.New("the UTF-16 text has an incomplete or lost character (U+FFFD), so the file is truncated or damaged")
	}

	return nil
}

// Decode returns the content of a file as valid UTF-8. An error starts with a line number.
func Decode(content []byte) ([]byte, error) { return decode(content, true) }

// DecodeShared is like Decode, but leaves invalid UTF-8 as it is. It is for the files that seqd shares with libpq and
// OpenSSL. Those take them as bytes, so a comment or another program's entry can have any encoding.
func DecodeShared(content []byte) ([]byte, error) { return decode(content, false) }

func decode(content []byte, needsUTF8 bool) ([]byte, error) {
	r := NewReader(bytes.NewReader(content))
	text, err := io.ReadAll(r)
	for i, line := range strings.Split(string(text), "\n") {
		if err := r.Check(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if needsUTF8 && !utf8.ValidString(line) {
			return nil, fmt.Errorf("line %d: the text is not UTF-8; save the file as UTF-8", i+1)
		}
	}

	return text, err
}

// ReadFile reads and decodes a file. Every error is an *fs.PathError.
func ReadFile(name string) ([]byte, error) { return readFile(name, true) }

// ReadShared is like ReadFile, but decodes as DecodeShared does.
func ReadShared(name string) ([]byte, error) { return readFile(name, false) }

func readFile(name string, needsUTF8 bool) ([]byte, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}

	text, err := decode(content, needsUTF8)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: name, Err: err}
	}

	return text, nil
}
