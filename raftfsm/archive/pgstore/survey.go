package pgstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/archive"
)

// answer is the result of reading one address of a host.
type answer struct {
	archive.Copy
	err error
}

// Survey implements archive.Store. It asks all addresses of all hosts at once. Ages are measured by the servers' clocks.
func (s *Store) Survey(ctx context.Context, patience time.Duration) (archive.Survey, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	impatient := time.AfterFunc(time.Hour, func() { cancel(context.DeadlineExceeded) })
	defer impatient.Stop()
	found := sync.OnceFunc(func() { impatient.Reset(patience) })
	answers := make([][]answer, len(s.source.hosts))
	var asking sync.WaitGroup
	for i, h := range s.source.hosts {
		asking.Go(func() { answers[i] = s.askHost(ctx, h, found) })
	}
	asking.Wait()

	var all archive.Survey
	var failures, standbys []error
	for i, list := range answers {
		before := len(all.Copies)
		for _, a := range list {
			if a.err == nil {
				all.Copies = append(all.Copies, a.Copy)
			}
			if a.Standby {
				standbys = append(standbys, onServer(a.Server, a.Unwritable))
			}
		}
		if len(all.Copies) == before { // One answer is enough, because few servers listen on every address of their name.
			all.Silent = append(all.Silent, s.source.hosts[i].String())
			for _, a := range list {
				failures = append(failures, a.err)
			}
		}
	}
	if len(standbys) == len(all.Copies) {
		return archive.Survey{}, combine(slices.Concat(failures, standbys))
	}
	all.Failure = combine(failures)
	return all, nil
}

// askHost reads the copy at each address of a host, and calls found for a writable one.
func (s *Store) askHost(ctx context.Context, h host, found func()) []answer {
	endpoints, err := s.source.resolve(ctx, h)
	if err != nil {
		return []answer{{err: onServer(h.String(), err)}}
	}
	answers := make([]answer, len(endpoints))
	var asking sync.WaitGroup
	for i, e := range endpoints {
		asking.Go(func() {
			c, err := s.readCopy(ctx, e.String())
			switch {
			case err == nil && c.Unwritable == nil:
				found()
			case err != nil && context.Cause(ctx) == context.DeadlineExceeded:
				err = onServer(e.String(), explain(context.DeadlineExceeded))
			}
			answers[i] = answer{c, err}
		})
	}
	asking.Wait()
	return answers
}

// publicationsQuery lists the publications that include the table with a given OID. A missing table has the OID 0.
const publicationsQuery = `SELECT pubname FROM pg_publication
	WHERE CASE WHEN puballtables THEN true ELSE $1::int8 IN (SELECT relid::int8 FROM pg_get_publication_tables(pubname)) END ORDER BY 1`

func (s *Store) readCopy(ctx context.Context, server string) (archive.Copy, error) {
	c, err := s.acquire(ctx, server)
	if err != nil {
		return archive.Copy{}, err
	}
	t := c.table
	x := archive.Copy{Place: archive.Place{Server: server, Origin: t.origin}, Standby: t.standby, Unwritable: t.unwritable()}
	err = c.ifTableExists(ctx, statement{
		sql: `SELECT number, checksum, data, (extract(epoch FROM clock_timestamp() - written) * 1000000)::int8, pg_postmaster_start_time() > written
			FROM ` + t.name + ` ORDER BY number DESC LIMIT 1`,
		each: func(values [][]byte) (err error) {
			x.Age, x.Restarted = max(0, time.Duration(decodeInt(values[3]))*time.Microsecond), decodeBool(values[4])
			x.Tip, err = decodeRow(values)
			return err
		},
	})
	if err != nil {
		c.close()
		return archive.Copy{}, onServer(server, err)
	}
	if x.Unwritable == nil { // The result only causes a warning, so a server that hides its publications is no failure.
		err = c.run(ctx, statement{sql: publicationsQuery, args: [][]byte{encodeInt(t.origin.Table)}, each: func(values [][]byte) error {
			x.Publications = append(x.Publications, string(values[0]))
			return nil
		}})
	}
	if !c.pg.IsClosed() {
		err = nil
	}
	s.idle.put(server, c, err)
	return x, nil
}
