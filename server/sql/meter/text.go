package meter

import (
	"io"
	"iter"
	"strings"
	"unicode/utf8"
	"unsafe"

	"seqd/protocol/sqlstate"
)

// ChunkSize is the number of bytes that are passed at once to library code that cannot be interrupted.
const ChunkSize = 32 << 10

// MaxUnmetered is the largest input, in bytes, for a function or an input routine that does not use a Meter.
const MaxUnmetered = 256 << 10

// maxBuffer is the size limit of a buffer in bytes. It is PostgreSQL's limit for one value.
const maxBuffer = 1<<30 - 1

// Reserve returns s with capacity for n more elements. It counts the memory that it adds.
func Reserve[T any](m *Meter, s []T, n int) []T {
	if n <= cap(s)-len(s) {
		return s
	}
	return enlarge(m, s, n)
}

func enlarge[T any](m *Meter, s []T, n int) []T {
	size := int(unsafe.Sizeof(s[0]))
	if size == 1 && len(s)+n > maxBuffer {
		Throw(sqlstate.New(sqlstate.ProgramLimitExceeded, "out of memory").
			WithDetail("Cannot enlarge string buffer containing %d bytes by %d more bytes.", len(s), n))
	}

	capacity := max(len(s)+n, cap(s)+cap(s)/2+16/size)
	if cap(s)*size < ChunkSize {
		capacity = max(capacity, 2*cap(s))
	}

	m.Grow((capacity - cap(s)) * size)
	return appendChunks(m, make([]T, 0, capacity), s)
}

func appendChunks[T any](m *Meter, dst, s []T) []T {
	for len(s) > 0 {
		n := min(len(s), ChunkSize)
		m.Tick(n)
		dst = append(dst, s[:n]...)
		s = s[n:]
	}
	return dst
}

// Append is the built-in append for one element. It counts memory and one unit of work.
func Append[T any](m *Meter, s []T, v T) []T {
	m.Tick(1)
	return append(Reserve(m, s, 1), v)
}

// Concat returns a new slice with the elements of all parts.
func Concat[T any](m *Meter, parts ...[]T) []T {
	n := 0
	for _, p := range parts {
		n += len(p)
	}

	out := Reserve[T](m, nil, n)
	for _, p := range parts {
		out = appendChunks(m, out, p)
	}

	return out
}

// Write appends s to dst. It counts memory and work.
func (m *Meter) Write(dst []byte, s string) []byte {
	return appendChunks(m, Reserve(m, dst, len(s)), Bytes(s))
}

// Repeat appends n copies of s to dst.
func (m *Meter) Repeat(dst []byte, s string, n int) []byte {
	if n <= 0 || s == "" {
		return dst
	}

	start, end := len(dst), len(dst)+len(s)*n
	dst = m.Write(Reserve(m, dst, len(s)*n), s)
	for len(dst) < end {
		dst = appendChunks(m, dst, dst[start:start+min(len(dst)-start, end-len(dst))])
	}

	return dst
}

// Join returns the concatenation of the parts.
func (m *Meter) Join(parts ...string) string {
	n := 0
	for _, p := range parts {
		n += len(p)
	}

	out := Reserve[byte](m, nil, n)
	for _, p := range parts {
		out = appendChunks(m, out, Bytes(p))
	}

	return String(out)
}

// String converts b to a string. The caller must not modify b afterward. String copies b only if most of its
// capacity is unused, because a value is charged for its length.
func String(b []byte) string {
	if cap(b) > 2*len(b)+64 {
		return string(b)
	}
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// Bytes converts s to a slice without copying it. The slice must not be modified.
func Bytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// Chunks yields s in parts of about ChunkSize bytes, and counts them as work. It never splits a UTF-8 character.
func (m *Meter) Chunks(s string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := s; rest != ""; {
			n := min(len(rest), ChunkSize)
			for n < len(rest) && n < ChunkSize+utf8.UTFMax && !utf8.RuneStart(rest[n]) {
				n++
			}

			m.Tick(n)
			if !yield(rest[:n]) {
				return
			}

			rest = rest[n:]
		}
	}
}

// Map applies f to each chunk of s and concatenates the results. f may enlarge a chunk only by a small factor.
func (m *Meter) Map(s string, f func(chunk string) string) string {
	if len(s) <= ChunkSize {
		m.Tick(len(s))
		return f(s)
	}

	out := Reserve[byte](m, nil, len(s))
	for chunk := range m.Chunks(s) {
		out = m.Write(out, f(chunk))
	}

	return String(out)
}

// RuneCount is utf8.RuneCountInString.
func (m *Meter) RuneCount(s string) (n int) {
	if len(s) <= ChunkSize {
		m.Tick(len(s))
		return utf8.RuneCountInString(s)
	}

	for chunk := range m.Chunks(s) {
		n += utf8.RuneCountInString(chunk)
	}

	return n
}

// Index is strings.Index.
func (m *Meter) Index(s, sub string) int {
	window := max(ChunkSize, len(sub))
	for at := 0; ; at += window {
		end := min(at+window+len(sub), len(s))
		if i := strings.Index(s[at:end], sub); i >= 0 {
			m.Tick(i + len(sub) + 1)
			return at + i
		}

		m.Tick(end - at)
		if end == len(s) {
			return -1
		}
	}
}

// Split is strings.SplitSeq. The separator must not be empty.
func (m *Meter) Split(s, separator string) iter.Seq[string] {
	return func(yield func(string) bool) {
		rest := s
		for i := m.Index(rest, separator); i >= 0; i = m.Index(rest, separator) {
			m.Tick(Step)
			if !yield(rest[:i]) {
				return
			}
			rest = rest[i+len(separator):]
		}

		yield(rest)
	}
}

// TrimPadding removes trailing spaces.
func (m *Meter) TrimPadding(s string) string {
	for s != "" && s[len(s)-1] == ' ' {
		m.Tick(1)
		s = s[:len(s)-1]
	}
	return s
}

// Excerpt returns s for use in an error message. It shortens s if it has more than MaxUnmetered bytes.
func Excerpt(s string) string {
	if len(s) <= MaxUnmetered {
		return s
	}
	return strings.ToValidUTF8(s[:1024], "") + "..."
}

// Reader returns a reader of s that counts the given units of work for each character. It makes package regexp
// interruptible.
func (m *Meter) Reader(s string, units int) io.RuneReader { return &reader{m, s, units} }

type reader struct {
	m     *Meter
	rest  string
	units int
}

func (r *reader) ReadRune() (c rune, size int, err error) {
	if r.rest == "" {
		return 0, 0, io.EOF
	}

	r.m.Tick(r.units)
	c, size = utf8.DecodeRuneInString(r.rest)
	r.rest = r.rest[size:]
	return c, size, nil
}

// Bounded returns s, which is an argument such as a list of flags that is processed without a Meter. It panics if s
// has more than MaxUnmetered bytes.
func Bounded(s string) string {
	if len(s) > MaxUnmetered {
		Throw(TooLong("argument", len(s)))
	}
	return s
}

// TooLong returns the error for input of more than MaxUnmetered bytes.
func TooLong(what string, bytes int) error {
	return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "%s is too long", what).
		WithDetail("The size is %d bytes, and the limit is %d bytes.", bytes, MaxUnmetered).
		WithHint("Use a shorter value.")
}
