package timeorder

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// twitterEpoch is the epoch of the original Snowflake IDs, in milliseconds since 1970.
const twitterEpoch = 1288834974657

const createEvents = `CREATE SEQUENCE events;
	SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time epoch=1288834974657 shift=22'`

// decodeSnowflake returns the time of a Snowflake ID, which has 41 bits of milliseconds, 10 bits of worker ID and
// 12 bits of counter.
func decodeSnowflake(id int64) time.Time {
	return time.UnixMilli(id>>(10+12)&(1<<41-1) + twitterEpoch)
}

func start(t *testing.T, o seqdserver.Options) (*seqdserver.Server, *sqltest.Conn) {
	t.Helper()
	s := seqdserver.ForTest(t, o)
	return s, sqltest.Connect(t, s.DSN())
}

// observer checks the values of one sequence for their order and their time.
type observer struct {
	last  int64
	count int64
	ahead time.Duration // amount by which a value can encode a future time
}

// check calls allocate, and checks that its values increase and encode times during the call.
func (o *observer) check(t testing.TB, allocate func() []int64) {
	t.Helper()

	before := time.Now().Truncate(time.Millisecond)
	values := allocate()
	after := time.Now()
	for _, v := range values {
		if at := decodeSnowflake(v); v <= o.last || at.Before(before) || at.After(after.Add(o.ahead)) {
			t.Fatalf("%d (after %d) encodes %v, want %v to %v", v, o.last, at, before, after.Add(o.ahead))
		}
		o.last = v
		o.count++
	}
}

// next checks the value that a query returns.
func (o *observer) next(c *sqltest.Conn, sql string) {
	c.T.Helper()
	o.check(c.T, func() []int64 { return []int64{sqltest.Value[int64](c, sql)} })
}

// everyWay allocates values with single calls, a pipeline, a query and a range.
func (o *observer) everyWay(c *sqltest.Conn) {
	c.T.Helper()

	for range 3 {
		o.next(c, nextval)
		time.Sleep(3 * time.Millisecond)

		o.check(c.T, func() []int64 {
			values := make([]int64, 300)
			batch := &pgx.Batch{}
			for i := range values {
				batch.Queue(nextval).QueryRow(func(r pgx.Row) error { return r.Scan(&values[i]) })
			}
			must.OK(c.T, c.SendBatch(c.T.Context(), batch).Close())
			return values
		})

		o.check(c.T, func() []int64 {
			return sqltest.Value[[]int64](c, "SELECT array_agg(nextval('events')) FROM generate_series(1, 20)")
		})

		time.Sleep(3 * time.Millisecond)
		o.check(c.T, func() []int64 {
			return sqltest.Value[[]int64](c, "SELECT ARRAY[first, last] FROM seqd.nextval_range('events', 2)")
		})
	}
}

const nextval = "SELECT nextval('events')"
