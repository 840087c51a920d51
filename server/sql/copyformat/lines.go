package copyformat

// readLine reads the next line into r.line. The result is true if the data or the end marker (\.) ended the line,
// instead of a line ending.
func (r *Reader) readLine() (last bool, err error) {
	r.number++
	r.lineValid = false

	length, last, err := r.findLineEnd()
	if err == nil && last {
		err = r.in.discardRest(length)
	}
	if err != nil {
		return false, err
	}

	r.line = r.in.consume(length)
	r.lineValid = true
	if !last {
		r.in.consume(len(r.ending))
	}

	return last, nil
}

// findLineEnd returns the length of the next line, without its line ending or end marker.
func (r *Reader) findLineEnd() (length int, last bool, err error) {
	csv := r.options.CSV
	var quotes quoteState
	for i := 0; ; i++ {
		r.Meter.Tick(1)
		c, err := r.in.peek(i)
		if c == 0 {
			return i, true, err
		}

		var next byte
		if c == '\\' || (c == '\r' && (csv || r.ending == "" || r.ending == "\r\n")) {
			if next, err = r.in.peek(i + 1); err != nil {
				return 0, false, err
			}
		}

		if csv {
			quotes.advance(c, r.options.quote[0], r.options.escape[0])
		}

		switch {
		case (c == '\r' || c == '\n') && !quotes.inside:
			return i, false, r.checkLineEnding(c, next)
		case c == '\r' && r.ending != "\n", c == '\n' && r.ending == "\n":
			r.number++ // Line numbers count the line breaks inside quotes.
		case c == '\\' && next == '.' && (!csv || i == 0):
			if end, err := r.isEndMarker(i + 2); end || err != nil {
				return i, true, err
			}
		case c == '\\' && !csv && next != 0:
			i++ // An escaped character does not end the line.
		}
	}
}

// quoteState tracks whether a position in a CSV line is inside quotes.
type quoteState struct {
	inside  bool
	escaped bool // Whether the previous character escapes the next one.
}

// advance moves past the character c. If the escape character is the quote, a doubled quote needs no special
// handling, because it leaves the quotes and enters them again.
func (q *quoteState) advance(c, quote, escape byte) {
	if c == quote && !q.escaped {
		q.inside = !q.inside
	}
	q.escaped = c == escape && escape != quote && q.inside && !q.escaped
}

// checkLineEnding checks the line ending that starts with the bytes c and next. All lines must end like the first.
func (r *Reader) checkLineEnding(c, next byte) error {
	found := "\n"
	if c == '\r' {
		found = "\r"
		if next == '\n' && r.ending != "\r" {
			found = "\r\n"
		}
	}

	if r.ending == "" || r.ending == found {
		r.ending = found
		return nil
	}

	name := "newline"
	escaped := `\n`
	if c == '\r' {
		name = "carriage return"
		escaped = `\r`
	}
	if r.options.CSV {
		return badFormat("unquoted %s found in data", name).WithHint("Use quoted CSV field to represent %s.", name)
	}

	return badFormat("literal %s found in data", name).WithHint("Use \"%s\" to represent %s.", escaped, name)
}

// isEndMarker reports whether the characters \. before offset i are the end marker, which requires a line ending
// after them. Without one, they are an error in text format and ordinary data in CSV format.
func (r *Reader) isEndMarker(i int) (bool, error) {
	const corrupt, mismatch = "end-of-copy marker corrupt", "end-of-copy marker does not match previous newline style"
	notMarker := func(message string) (bool, error) {
		if r.options.CSV {
			return false, nil
		}
		return false, badFormat("%s", message)
	}

	c, err := r.in.peek(i)
	if err == nil && r.ending == "\r\n" {
		if c == '\n' {
			return notMarker(mismatch)
		}
		if c == '\r' {
			c, err = r.in.peek(i + 1)
		}
	}

	switch {
	case err != nil:
		return false, err
	case c != '\r' && c != '\n':
		return notMarker(corrupt)
	case r.ending != "" && c != r.ending[len(r.ending)-1]:
		return false, badFormat(mismatch)
	}

	return true, nil
}
