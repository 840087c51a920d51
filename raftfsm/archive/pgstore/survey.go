package pgstore

import (
	"context"
	"errors"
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

func (a answer) succeeded() bool { return a.err == nil }
func (a answer) rejected() bool  { return errors.Is(a.err, errRejected) }

// Survey implements archive.Store. It asks all addresses of all hosts at once. Ages are measured by the servers'
// clocks.
func (s *Store) Survey(ctx context.Context, patience time.Duration) (archive.Survey, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// The hour is only a placeholder until found resets the timer.
	impatient := time.AfterFunc(time.Hour, func() { cancel(context.DeadlineExceeded) })
	defer impatient.Stop()

	// The patience runs from the moment at which the first writable copy is found.
	found := sync.OnceFunc(func() { impatient.Reset(patience) })

	answers := make([][]answer, len(s.source.hosts))
	var asking sync.WaitGroup
	for i, h := range s.source.hosts {
		asking.Go(func() { answers[i] = s.keepAsking(ctx, h, found) })
	}
	asking.Wait()

	var all archive.Survey
	var failures, standbys []error
	for i, list := range answers {
		host := s.source.hosts[i].String()
		for _, a := range list {
			if a.succeeded() {
				a.Host = host
				all.Copies = append(all.Copies, a.Copy)
			} else if a.Server != "" {
				all.Failed = append(all.Failed, a.Server)
			}

			if a.Standby {
				standbys = append(standbys, onServer(a.Server, a.Unwritable))
			}
		}

		// One answer is enough, because few servers listen on every address of their name.
		if slices.ContainsFunc(list, answer.succeeded) {
			continue
		}

		all.Silent = append(all.Silent, host)
		if slices.ContainsFunc(list, answer.rejected) {
			all.Rejected = append(all.Rejected, host)
		}

		for _, a := range list {
			failures = append(failures, a.err)
		}
	}

	if len(standbys) == len(all.Copies) { // No primary has answered.
		return archive.Survey{}, combine(slices.Concat(failures, standbys))
	}

	all.Failure = combine(failures)
	return all, nil
}

// askAgainAfter is how long a host may take to answer before it is asked a second time.
const askAgainAfter = 2 * time.Second

// keepAsking is like askHost, but repeats the request while the first one is unanswered, and returns the result that
// arrives first. The first request may wait for a server that hangs, while the host already leads to its successor. It
// is not canceled for a repetition, because the server may only be slow.
func (s *Store) keepAsking(ctx context.Context, h host, found func()) []answer {
	var asking sync.WaitGroup
	defer asking.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan []answer, 2)
	asking.Go(func() { results <- s.askHost(ctx, h, found) })
	asking.Go(func() {
		if answers := s.askAgain(ctx, h, found); answers != nil {
			results <- answers
		}
	})

	return <-results
}

// askAgain asks a host at intervals, until all of its addresses answer or fail in time, and at least one of them could
// be read. It returns nil if ctx is done first.
func (s *Store) askAgain(ctx context.Context, h host, found func()) []answer {
	due := time.Tick(askAgainAfter)
	for {
		select {
		case <-due:
		case <-ctx.Done():
			return nil
		}

		limited, cancel := context.WithTimeout(ctx, askAgainAfter)
		answers := s.askHost(limited, h, found)
		inTime := limited.Err() == nil
		cancel()

		if inTime && slices.ContainsFunc(answers, answer.succeeded) {
			return answers
		}
	}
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

			c.Server = e.String()
			answers[i] = answer{c, err}
		})
	}

	asking.Wait()
	return answers
}

// publicationsQuery lists the publications that include the table with a given OID. A missing table has the OID 0.
const publicationsQuery = `SELECT pubname FROM pg_publication
	WHERE CASE WHEN puballtables THEN true ` +
	`ELSE $1::int8 IN (SELECT relid::int8 FROM pg_get_publication_tables(pubname)) END ORDER BY 1`

// readCopy reads the tip on one server through a new connection, which it then offers to the pool. If a pooler has led
// to a copy that is not writable, it discards the connection instead.
func (s *Store) readCopy(ctx context.Context, server string) (archive.Copy, error) {
	if outdated := s.idle.takeSpare(server); outdated != nil {
		outdated.close()
	}

	c, err := s.source.open(ctx, server)
	if err != nil {
		return archive.Copy{}, err
	}

	t := c.table
	result := archive.Copy{
		Server:     server,
		Origin:     t.origin,
		Standby:    t.standby,
		Unwritable: t.unwritable(),
	}

	err = c.ifTableExists(ctx, statement{
		sql: `SELECT number, checksum, data, (extract(epoch FROM clock_timestamp() - written) * 1000000)::int8, ` +
			`pg_postmaster_start_time() > written
			FROM ` + t.name + ` ORDER BY number DESC LIMIT 1`,
		each: func(values [][]byte) (err error) {
			age := time.Duration(decodeInt(values[3])) * time.Microsecond
			result.Age = max(0, age)
			result.Restarted = decodeBool(values[4])
			result.Tip, err = decodeRow(values)
			return err
		},
	})
	if err != nil {
		c.close()
		return archive.Copy{}, onServer(server, err)
	}

	if result.Unwritable != nil && c.pooled() {
		c.discard(ctx)
		return result, nil
	}

	// Publications only cause a warning, so a server that hides them is no failure.
	if result.Unwritable == nil {
		err = c.query(ctx, statement{
			sql:  publicationsQuery,
			args: [][]byte{encodeInt(t.origin.Table)},
			each: func(values [][]byte) error {
				result.Publications = append(result.Publications, string(values[0]))
				return nil
			},
		})
	}
	if !c.pg.IsClosed() {
		err = nil
	}

	s.idle.put(server, c, err)
	return result, nil
}
