package scalar

import (
	"fmt"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// numberWriter puts digits into a format (NUM_processor).
type numberWriter struct {
	f         *numberFormat
	number    string
	at        int // Current index in number.
	last      int // Index of the last significant digit; -1 if not computed.
	spaces    int
	sign      byte
	signDone  bool
	inNumber  bool
	current   int
	count     int
	zeroStart int
	out       []byte
}

func (f *numberFormat) write(number string, spaces int, sign byte) string {
	w := &numberWriter{f: f, number: number, spaces: spaces, sign: sign, last: -1, zeroStart: f.zeroStart}
	if w.zeroStart > 0 {
		w.zeroStart--
	}
	if f.roman {
		*f = numberFormat{m: f.m, text: f.text, roman: true, fill: f.fill}
		w.sign = 0
	}

	w.prepareSign()
	w.count = f.post + f.pre - 1
	if f.fill && f.decimal {
		w.findLast()
	}
	if !w.signDone && spaces == 0 {
		w.count++
	}

	for n := range f.nodes {
		w.node(n)
	}

	// PostgreSQL writes a zero byte for a digit or a sign that the number lacks, and the result ends there.
	out := meter.String(w.out)
	if end := f.m.Index(out, "\x00"); end >= 0 {
		return out[:end]
	}

	return out
}

func (w *numberWriter) writeByte(c byte)     { w.out = meter.Append(w.f.m, w.out, c) }
func (w *numberWriter) writeString(s string) { w.out = w.f.m.Write(w.out, s) }

// prepareSign determines where the sign is written: at MI, PL or SG if the format has them, and otherwise with the
// digits.
func (w *numberWriter) prepareSign() {
	f := w.f
	if f.plus || f.minus {
		w.signDone = f.minus
		return
	}
	if w.sign != '-' && f.bracket && f.fill {
		f.bracket = false
	}

	w.signDone = w.sign == '+' && f.fill && f.lsign == 0
	if f.lsign < 0 && f.pre == f.preSign {
		f.lsign = 1
	}
}

// findLast finds the last digit that FM shows. This is the last nonzero digit of the fraction, or a later digit for
// which the format has a 0.
func (w *numberWriter) findLast() {
	point := strings.IndexByte(w.number, '.')
	if point < 0 {
		return
	}

	w.last = point
	for i := point + 1; i < len(w.number); i++ {
		if w.number[i] != '0' {
			w.last = i
		}
	}

	if w.f.zeroEnd > w.spaces {
		w.last = max(w.last, min(len(w.number)-1, w.f.zeroEnd-w.spaces))
	}
}

func (w *numberWriter) node(n formatNode) {
	f := w.f
	switch n.key {
	case "":
		w.writeString(n.text)

	case "9", "0", ".", "D":
		w.digit(n.key)

	case ",", "G":
		switch {
		case w.inNumber:
			w.writeByte(',')
		case !f.fill:
			w.writeByte(' ')
		}

	case "L":
		w.writeByte(' ')

	case "RN", "rn":
		s := w.number
		if n.key == "rn" {
			s = strings.ToLower(s)
		}
		if !f.fill {
			s = fmt.Sprintf("%15s", s)
		}
		w.writeString(s)

	case "TH", "th":
		if !f.roman && w.number[0] != '#' && w.sign != '-' && !f.decimal {
			if last := w.number[len(w.number)-1]; last < '0' || last > '9' {
				meter.Throw(sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `"%s" is not a number`, w.number))
			}
			w.writeString(ordinal(w.number, n.key == "TH"))
		}

	case "MI":
		w.signAt(w.sign == '-', '-')

	case "PL":
		w.signAt(w.sign == '+', '+')

	case "SG":
		w.writeByte(w.sign)
	}
}

func (w *numberWriter) signAt(is bool, c byte) {
	switch {
	case is:
		w.writeByte(c)
	case !w.f.fill:
		w.writeByte(' ')
	}
}

// leadingZero reports whether the 0 before the decimal point is omitted, as for 0.1 in the format 9.9
// (IS_PREDEC_SPACE).
func (w *numberWriter) leadingZero() bool {
	return !w.f.zero && w.at == 0 && w.number[0] == '0' && w.f.post != 0
}

func (w *numberWriter) lastIsPoint() bool { return w.last >= 0 && w.number[w.last] == '.' }

func (w *numberWriter) writeSign() {
	f := w.f
	switch {
	case f.lsign != 0:
		if f.lsign < 0 {
			w.writeByte(w.sign)
			w.signDone = true
		}
		return
	case f.bracket:
		w.writeByte(map[bool]byte{true: ' ', false: '<'}[w.sign == '+'])
	case w.sign == '+':
		if !f.fill {
			w.writeByte(' ')
		}
	default:
		w.writeByte('-')
	}

	w.signDone = true
}

// digit writes the output for one digit position of the format (NUM_numpart_to_char).
func (w *numberWriter) digit(key string) {
	f := w.f
	if f.roman {
		return
	}

	w.inNumber = false
	if !w.signDone && (w.current >= w.spaces || (f.zero && w.zeroStart == w.current)) &&
		(!w.leadingZero() || w.lastIsPoint()) {
		w.writeSign()
	}

	switch {
	case w.current < w.spaces && (w.zeroStart > w.current || !f.zero):
		if !f.fill {
			w.writeByte(' ')
		}
	case f.zero && w.current < w.spaces:
		w.writeByte('0')
		w.inNumber = true
	default:
		w.digitOfNumber(key)
	}

	end := w.count
	if w.spaces > 0 {
		end++
	}
	if f.decimal {
		end++
	}
	if w.last >= 0 && w.last == w.at {
		end = w.current
	}

	if w.current+1 == end {
		if w.signDone && f.bracket {
			w.writeByte(map[bool]byte{true: ' ', false: '>'}[w.sign == '+'])
		} else if f.lsign > 0 {
			w.writeByte(w.sign)
		}
	}

	w.current++
}

func (w *numberWriter) digitOfNumber(key string) {
	c := byte(0)
	if w.at < len(w.number) {
		c = w.number[w.at]
	}

	switch {
	case c == '.':
		if !w.lastIsPoint() || w.f.fill {
			w.writeByte('.')
		}
	case w.last >= 0 && w.at > w.last && key != "0":
	case w.leadingZero():
		if !w.f.fill {
			w.writeByte(' ')
		} else if w.lastIsPoint() {
			w.writeByte('0')
		}
	default:
		w.writeByte(c)
		w.inNumber = true
	}

	w.at = min(w.at+1, len(w.number))
}
