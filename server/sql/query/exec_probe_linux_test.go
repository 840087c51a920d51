// The race detector distorts CPU time and allocations, and these tests use only one goroutine.
//go:build !race

package query

import (
	"fmt"
	"math/big"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// scale holds the sizes with which the tests in exec_limits_linux_test.go run.
type scale struct {
	argument  int // Bytes in a large argument.
	unmetered int // Bytes in all arguments of a function that has no Meter.
	digits    int // Digits in a large numeric.
	memory    int // Memory limit of a statement in bytes.
	pauses    int // Number of checks for cancellation before the statement is canceled.
	samples   int // Number of random combinations of arguments for each function.
}

// testScale returns the quick sizes, or realistic ones if SEQD_SCALE is above 1.
func testScale(t *testing.T) scale {
	if factor, _ := testskip.Scale(t); factor > 1 {
		return scale{
			argument:  16 << 20,
			unmetered: meter.MaxUnmetered,
			digits:    131000,
			memory:    32 << 20,
			pauses:    1200,
			samples:   3,
		}
	}
	return scale{argument: 320 << 10, unmetered: 12 << 10, digits: 3000, memory: 1 << 20, pauses: 64, samples: 4}
}

const (
	// maxGap is the most CPU time that a statement may use between two checks for cancellation.
	maxGap = 100 * time.Millisecond
	// memoryFactor is how many times its memory limit a statement may allocate.
	memoryFactor = 4
	// libraryMemory is what packages regexp and math/big may allocate in addition, in bytes.
	libraryMemory = 2 << 20
)

// probe is a session that measures a statement each time the statement checks for cancellation.
type probe struct {
	*fakeSession
	scale
	style     pgtypes.Style
	slice     *budget.TimeSlice
	raised    atomic.Bool
	checks    int
	last      time.Duration // CPU time of the thread at the last check.
	gap       time.Duration // Longest CPU time between two checks.
	allocated int           // Total allocated bytes at the last check.
	collected int           // Total allocated bytes when the live heap was last measured.
	baseline  int           // Live heap before the first statement.
	step      int           // Largest allocation between two checks.
	used      int           // Largest allocation between two checks, or largest growth of the live heap.
}

// newProbe returns a probe. The arguments of the statements must already be allocated.
func newProbe(t *testing.T, sc scale) *probe {
	runtime.LockOSThread()
	t.Cleanup(runtime.UnlockOSThread)

	p := &probe{fakeSession: newFakeSession(), scale: sc, style: *pgtypes.Default}
	p.style.Limits = p
	p.slice = (*budget.Node)(nil).NewTimeSlice(func() <-chan struct{} { return nil })
	p.slice.Watch(p, &p.raised)
	runtime.GC()
	p.baseline = readMetric("/gc/heap/live:bytes")

	return p
}

func (p *probe) Style() *pgtypes.Style        { return &p.style }
func (p *probe) TimeSlice() *budget.TimeSlice { return p.slice }
func (p *probe) Meter() *meter.Meter          { return p.slice.Meter() }
func (p *probe) OpenAccount() *budget.Account { return p.Budget().Open() }

// NextValRange replaces the method of fakeSession, which allocates the values one at a time.
func (p *probe) NextValRange(engine.OID, int64) (first, last int64, err error) { return 1, 1, nil }

func (p *probe) Interrupted() error {
	p.measure()
	p.checks++
	if p.checks <= p.pauses {
		return nil
	}

	p.raised.Store(true)
	return sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to user request")
}

func (p *probe) measure() {
	if !p.raised.Load() { // After the cancellation, all remaining work counts as one gap.
		defer func() { p.last = threadTime() }()
	}

	p.gap = max(p.gap, threadTime()-p.last)
	total := readMetric("/gc/heap/allocs:bytes")
	p.step = max(p.step, total-p.allocated)
	p.used = max(p.used, total-p.allocated)
	p.allocated = total
	if total-p.collected > 2*memoryFactor*p.memory { // Some of these bytes may be garbage.
		runtime.GC()
		p.used = max(p.used, readMetric("/gc/heap/live:bytes")-p.baseline)
		p.collected = total
	}
}

// run runs and measures a statement.
func (p *probe) run(statement func() error) error {
	p.budget = budget.NewNode(int64(p.memory), 1<<40, 2)
	p.slice.Begin()
	p.raised.Store(false)
	p.allocated = readMetric("/gc/heap/allocs:bytes")
	p.checks, p.gap, p.used, p.collected, p.last = 0, 0, 0, p.allocated, threadTime()
	p.step = 0
	defer p.measure()

	return catchOpaque(statement)
}

// check runs a statement and reports whether it stayed within the limits. It returns the statement's error. A
// statement is repeated if it exceeds a limit, because first uses load tables, and page faults count as CPU time.
func (p *probe) check(t *testing.T, name string, statement func() error) (err error) {
	t.Helper()

	for range 3 {
		err = p.run(statement)
		// A statement with many rows would accumulate these bytes.
		if held := p.Meter().Mark(); err == nil && held != 0 {
			t.Errorf("%s: the Meter still counts %d bytes", name, held)
		}

		if p.gap <= maxGap && p.used <= memoryFactor*p.memory+libraryMemory {
			if p.gap > maxGap/4 {
				t.Logf("%s: ran for %v without checking for cancellation", name, p.gap.Round(time.Millisecond))
			}
			return err
		}

		if p.gap > 10*maxGap {
			break
		}

		runtime.GC()
		p.baseline = readMetric("/gc/heap/live:bytes")
	}

	t.Errorf("%s: ran for %v without checking for cancellation, and used %s with a limit of %s", name,
		p.gap.Round(time.Millisecond), budget.Size(int64(p.used)), budget.Size(int64(p.memory)))
	return err
}

func threadTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts); err != nil {
		panic(err)
	}
	return time.Duration(ts.Nano())
}

func readMetric(name string) int {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// shape is a named argument.
type shape struct {
	name string
	v    value
}

// shapes holds the arguments for each type. The large ones have about the given size.
type shapes struct {
	size   int
	byType map[pgtypes.OID][]shape
}

// newShapes builds the arguments. The types that are missing have values of a fixed size.
func newShapes(size, digits int) *shapes {
	s := &shapes{size: size, byType: map[pgtypes.OID][]shape{}}
	fill := func(before, unit, after string) shape {
		return shape{
			before + unit + "…" + after,
			pgtypes.NewText(before + strings.Repeat(unit, size/len(unit)) + after),
		}
	}

	parse := func(typ pgtypes.OID, texts ...string) (list []shape) {
		for _, text := range texts {
			v, err := pgtypes.ParseText(typ, text)
			if err != nil {
				panic(err)
			}
			list = append(list, shape{text[:min(len(text), 12)], v})
		}
		return list
	}

	texts := []shape{fill("", "x", ""), fill("", " ", ""), fill("", `é\&'",`, ""),
		fill("", "%1$s", ""), fill("", "9", ""), fill("", "ab ", "")}
	s.byType[pgtypes.Text] = append(texts,
		parse(pgtypes.Text, "x", "", "g", ".", "hex", "base64", "UTF8", "SJIS", "md5")...)
	for _, typ := range []pgtypes.OID{
		pgtypes.Varchar, pgtypes.BPChar, pgtypes.Bytea, pgtypes.Citext, pgtypes.CitextUnicode,
	} {
		s.byType[typ] = s.byType[pgtypes.Text]
	}

	depth := min(4000, size/2)
	s.byType[pgtypes.JSONB] = append([]shape{
		fill("[", "1, ", "1]"),
		fill(`"`, `a\n`, `"`),
		fill("[", `{"a": [1.5, "x"]}, `, "{}]"),
	}, parse(pgtypes.JSONB, strings.Repeat("[", depth)+strings.Repeat("]", depth), `{"x": 1}`, manyKeys(size))...)
	s.byType[pgtypes.JSON] = s.byType[pgtypes.JSONB]
	s.byType[pgtypes.Bit] = append([]shape{fill("", "0", "1")}, parse(pgtypes.Bit, "1")...)
	s.byType[pgtypes.Varbit] = s.byType[pgtypes.Bit]

	power := func(base int64) string {
		return new(big.Int).Exp(big.NewInt(base), big.NewInt(int64(digits)), nil).String()
	}

	s.byType[pgtypes.Numeric] = parse(pgtypes.Numeric, power(9), power(7),
		"1."+strings.Repeat("123", digits/25), "0.5", "5000")
	s.byType[pgtypes.Int4] = parse(pgtypes.Int4, "80000000", "1", "-1", "30000", "2147483647")
	s.byType[pgtypes.Int8], s.byType[pgtypes.Bool] = s.byType[pgtypes.Int4], parse(pgtypes.Bool, "t", "f")
	s.byType[pgtypes.Name] = parse(pgtypes.Name, "UTF8", "SJIS", "x")
	s.byType[pgtypes.Interval], s.byType[pgtypes.Timetz] = parse(pgtypes.Interval, "1 day"),
		parse(pgtypes.Timetz, "12:00+01")
	s.byType[pgtypes.Inet], s.byType[pgtypes.UUID] = parse(pgtypes.Inet, "::1"),
		parse(pgtypes.UUID, strings.Repeat("0", 32))
	s.byType[pgtypes.Cidr] = s.byType[pgtypes.Inet]

	row := shape{"row", pgtypes.NewText(`"`)}
	for typ := pgtypes.Text; row.v.Size() < size/2; typ = pgtypes.Record {
		row.v = pgtypes.NewRecord(&pgtypes.RecordValue{Types: []pgtypes.OID{typ, typ}, Fields: []value{row.v, row.v}})
	}

	s.byType[pgtypes.Record] = []shape{row}
	return s
}

func manyKeys(size int) string {
	b := []byte(`{"x": null`)
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, `, "key%040d": 1`, i)
	}
	return string(b) + "}"
}

// of returns the arguments for a type.
func (s *shapes) of(typ pgtypes.OID) []shape {
	if list, ok := s.byType[typ]; ok {
		return list
	}

	list := []shape{{"1", pgtypes.NewInt(1)}}
	if elem := pgtypes.ElemOf(typ); elem != 0 {
		items := s.of(elem)
		first, last := items[0].v, items[len(items)-1].v
		many := make([]value, s.size/(budget.ValueSize+last.Size())&^1)
		for i := range many {
			many[i] = last
			if elem == pgtypes.Int4 || elem == pgtypes.Text {
				many[i] = pgtypes.NewInt(int64(len(many) - i))
			}
			if elem == pgtypes.Text {
				many[i] = pgtypes.NewText(strconv.Itoa(len(many) - i))
			}
		}

		list = []shape{{"many", pgtypes.List(elem, many)}, {"one", pgtypes.List(elem, []value{first})}}
	}

	s.byType[typ] = list
	return list
}

// Workers replaces the method of fakeSession, which returns no lease.
func (p *probe) Workers(engine.WorkerRequest) ([]engine.LeasedID, error) { return nil, errNeedsServer }
