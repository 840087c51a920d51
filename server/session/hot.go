package session

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/engine/sequence"
)

// hot is what the short way remembers of one message. Clients send the same SELECT nextval('s')
// by the million, maybe FROM generate_series, as a Query message or as Bind, Describe and
// Execute. The general way answers it once. As long as the next messages are equal to the byte,
// and nothing that the answer depends on has changed, they are not decoded, and their answers
// differ in the values alone. Everything else goes the general way.
//
// The answers are right for these reasons:
//   - Messages are compared whole, so parameters, formats and names are the same.
//   - A hot belongs to the statement that has that name or text now.
//   - Its plan is current: see catalog and resolution.
//   - The values come from the same nextvals, with its checks.
//   - plainDraw holds: the general way would do nothing else.
type hot struct {
	message []byte // Bind or Query as it came
	// nameFrom and nameTo are where message has the name of the sequence. They are 0 if a message
	// with another name there may need another answer. See hot_named.go.
	nameFrom, nameTo int
	text             string       // the statement, for pg_stat_activity
	oids             []engine.OID // the sequence of each column
	single           engine.OID   // the sequence, if the answer is one row of one column; else 0
	series           *seriesRows  // the rows, if they come FROM generate_series; else nil
	answer           []byte       // the answer up to the row: to Bind and Describe, or to Query
	portal           portal       // the unnamed portal as the message leaves it
	// catalog and resolution are those that the plan was made with. The statement has its own,
	// which change when it is planned anew.
	catalog    *engine.Catalog
	resolution string
	complete   []byte // CommandComplete of a series or a control
	control    txControl
}

// shortWay is what a session remembers for the short way, besides the hot of each statement.
type shortWay struct {
	order           hotOrder
	outside, inside quicks  // of transaction blocks
	portal          *portal // see leavePortal
	named           namedSequences
	byName          *hot // the last Query in which the name may be another; nil: none
	// taken are values drawn together for several units; left is how many are not sent yet.
	taken  sequence.Block
	left   uint64
	values []int64 // the row of a statement with several columns
}

// hotMessageMax bounds what is remembered of a message.
const hotMessageMax = 1 << 10

// Messages of fixed content. They are constants because comparing with a constant needs no call.
const (
	describeUnnamed = "D\x00\x00\x00\x06P\x00"
	parseComplete   = "1\x00\x00\x00\x04"
	executeUnnamed  = "E\x00\x00\x00\x09\x00\x00\x00\x00\x00" // all rows
	syncMessage     = "S\x00\x00\x00\x04"
	bindComplete    = "2\x00\x00\x00\x04"
	selectOne       = "C\x00\x00\x00\x0dSELECT 1\x00"
)

// learnHot remembers how the message just received was answered, if the short way can answer it the
// next time.
func (s *Session) learnHot(p *portal, text string) {
	message := s.conn.Message()
	control := controlOf(p.stmt.stmt)
	if p.name != "" || p.single.session == nil && p.series == nil && control == noControl || len(message) == 0 || len(message) > hotMessageMax {
		return
	}
	for _, f := range p.formats {
		if f != pgproto3.TextFormat && f != pgproto3.BinaryFormat {
			return
		}
	}
	var answer []byte
	if message[0] == 'B' {
		answer = append(answer, bindComplete...)
	}
	if control != noControl {
		s.learnControl(p, text, control, answer)
		return
	}
	description, err := s.rowDescription(p.stmt.columns, p.format)
	if err == nil {
		answer, err = description.Encode(answer)
	}
	if err != nil {
		return
	}
	h := &hot{
		message: bytes.Clone(message), text: text, answer: answer,
		oids:    slices.Clone(p.single.oids), // or the portal would stay
		portal:  portal{stmt: p.stmt, formats: p.formats, started: true, done: true, tag: "SELECT", counted: true},
		catalog: p.stmt.catalog, resolution: p.stmt.resolution,
	}
	switch {
	case p.series != nil:
		h.series = &seriesRows{session: s, oid: p.series.oid, count: p.series.count}
		h.complete, err = (&pgproto3.CommandComplete{CommandTag: fmt.Appendf(nil, "SELECT %d", h.series.count)}).Encode(nil)
	case len(h.oids) == 1:
		h.single = h.oids[0]
	}
	if err != nil {
		return
	}
	if p.stmt.hot = h; s.short == nil {
		s.short = new(shortWay)
	}
	s.findName(h, p)
}

// match tells whether in begins with the message of h, or with one that differs in the name of the
// sequence alone. n is the length of that message. name is the other name, nil if it is the same.
func (h *hot) match(in []byte) (n int, name []byte, ok bool) {
	switch {
	case bytes.HasPrefix(in, h.message):
		return len(h.message), nil, true
	case h.nameFrom > 0:
		return h.matchNamed(in)
	}
	return 0, nil, false
}

// hotUnit is a run of messages that asks for one row: Query, or Bind to Execute. Parse of the
// unnamed statement may stand before Bind, and Sync behind Execute.
type hotUnit struct {
	*hot
	single    engine.OID // as in hot, but of the sequence that this unit names
	text      string     // as in hot, but with the name that this unit has
	end       int        // where the unit ends in the input
	parsed    bool       // it begins with Parse
	query     bool       // it is a Query
	described bool       // the answer has a RowDescription
	synced    bool       // the answer ends with ReadyForQuery
}

// appendHead adds the answer up to the row.
func (u *hotUnit) appendHead(out []byte) []byte {
	if u.parsed {
		out = append(out, parseComplete...)
	}
	if u.described {
		return append(out, u.answer...)
	}
	return append(out, bindComplete...)
}

// hotUnitsMax is how many units are answered together.
const hotUnitsMax = 256

type hotUnits [hotUnitsMax]hotUnit

var hotUnitsPool = sync.Pool{New: func() any { return new(hotUnits) }}

// hotReady tells whether the short way may answer anything now.
func (s *Session) hotReady() bool {
	return !s.skipToSync && s.plainDraw() && s.isCurrent()
}

// scanHot finds the units that in begins with. It stops at the first message that the short way
// does not know.
func (s *Session) scanHot(in []byte, units *hotUnits) []hotUnit {
	catalog, resolution := s.catalog(), s.inForce().resolution
	block := s.tx.state == txBlock
	open := s.tx.state == txStarted // messages without Sync have begun a transaction, which a Query would end
	queries := false
	n, done := 0, 0
	for ; n < len(units); n++ {
		u := &units[n]
		switch rest := in[done:]; {
		case len(rest) == 0:
			return units[:n]
		case rest[0] == 'B':
			s.hotBind(u, rest)
		case rest[0] == 'P':
			s.hotParse(u, rest)
		case rest[0] == 'Q' && !open:
			s.hotQuery(u, rest)
		default:
			return units[:n]
		}
		if u.hot == nil || u.catalog != catalog || u.resolution != resolution ||
			queries && !u.query && (u.parsed || u.unnamed()) { // a Query before it has dropped the unnamed statement
			u.hot = nil
			return units[:n]
		}
		queries = queries || u.query
		done += u.end
		u.end = done
		if u.control != noControl {
			if open || block != u.control.endsBlock() { // the general way warns
				u.hot = nil
				return units[:n]
			}
			if block = !block; !block { // the end of SET LOCAL may change what the next messages mean
				return units[:n+1]
			}
		}
		open = !u.synced && !block
	}
	return units[:n]
}

// bindNames is where the names begin in Bind: of the portal and of the statement, each up to a NUL.
const bindNames = 5

// unnamed tells whether the message, a Bind, names the unnamed statement.
func (h *hot) unnamed() bool { return h.message[bindNames+1] == 0 }

// hotParse fills u from a Parse and the Bind behind it. The Parse must be equal to the one that
// made the unnamed statement: then it changes nothing.
func (s *Session) hotParse(u *hotUnit, in []byte) {
	p := s.prepared[""]
	if p == nil || len(p.message) == 0 || !bytes.HasPrefix(in, p.message) {
		return
	}
	n := len(p.message)
	if n == len(in) || in[n] != 'B' {
		return
	}
	s.hotBind(u, in[n:])
	u.parsed, u.end = true, n+u.end
}

// hotBind fills u from Bind, maybe Describe, and Execute for all rows. Sync or another Bind must
// have arrived behind them: any other message could ask for the unnamed portal again, which the
// short way does not keep.
func (s *Session) hotBind(u *hotUnit, in []byte) {
	h, n, name := s.short.order.expected(in)
	if h == nil {
		if len(in) <= bindNames+1 || in[bindNames] != 0 {
			return
		}
		statement, _, ok := bytes.Cut(in[bindNames+1:], []byte{0})
		if !ok {
			return
		}
		if h, n, name = hotOf(s.prepared[string(statement)], in); h == nil {
			return
		}
		s.short.order.learn(h)
	}
	rest := in[n:]
	described := len(rest) >= len(describeUnnamed) && string(rest[:len(describeUnnamed)]) == describeUnnamed
	if described {
		rest = rest[len(describeUnnamed):]
	}
	if len(rest) <= len(executeUnnamed) || string(rest[:len(executeUnnamed)]) != executeUnnamed {
		return
	}
	rest = rest[len(executeUnnamed):]
	if rest[0] != 'S' && rest[0] != 'B' {
		return
	}
	synced := len(rest) >= len(syncMessage) && string(rest[:len(syncMessage)]) == syncMessage
	if synced {
		rest = rest[len(syncMessage):]
	}
	*u = hotUnit{single: h.single, text: h.text, described: described, synced: synced, end: len(in) - len(rest)}
	s.hotNamed(u, h, in, name)
}

// hotNamed fills u from h. If name is given, it replaces the sequence that h was learned with.
func (s *Session) hotNamed(u *hotUnit, h *hot, in, name []byte) {
	if name == nil {
		u.hot = h
	} else if found := s.sequenceNamed(name); found != nil {
		if u.hot, u.single = h, found.oid; !u.query {
			return
		}
		if found.like != h {
			found.like, found.text = h, string(in[queryText:u.end-1])
		}
		u.text = found.text
	}
}

// queryText is where the text begins in Query. It goes up to a NUL.
const queryText = 5

// hotQuery fills u from a Query message.
func (s *Session) hotQuery(u *hotUnit, in []byte) {
	h, n, name := s.short.order.expected(in)
	if h == nil {
		if len(in) <= queryText {
			return
		}
		sql, _, ok := bytes.Cut(in[queryText:], []byte{0})
		if !ok {
			return
		}
		if h, n, name = hotOf(s.plans[string(sql)], in); h == nil {
			if h = s.short.byName; h == nil {
				return
			}
			if n, name, ok = h.match(in); !ok {
				return
			}
		}
		s.short.order.learn(h)
	}
	*u = hotUnit{single: h.single, text: h.text, query: true, described: true, synced: true, end: n}
	s.hotNamed(u, h, in, name)
}

// hotOf returns the hot of a statement if in begins with its message, else nil. See match for n and
// name.
func hotOf(p *prepared, in []byte) (h *hot, n int, name []byte) {
	if p == nil || p.hot == nil {
		return nil, 0, nil
	}
	n, name, ok := p.hot.match(in)
	if !ok {
		return nil, 0, nil
	}
	return p.hot, n, name
}
