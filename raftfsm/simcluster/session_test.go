package simcluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/forward"
)

// session uses the backend in the same way as a session of server/session. It caches a fetched block of values for
// as long as the epoch is unchanged.
type session struct {
	c           *cluster
	name        string
	owner       uint64
	rng         *rand.Rand
	process     *process
	on          *forward.Backend
	rest        map[*seq]*rest
	created     []*seq // Sequences that this session created.
	nextvalOnly bool   // The session only calls nextval, so no other request can block it.
}

type rest struct {
	sequence.Block
	epoch   uint64
	private bool // The block was fetched in a transaction that had altered the sequence.
}

// client runs sessions against one member, reconnecting whenever its process restarts.
func (c *cluster) client(m *member, number int) {
	rng := c.random()
	for n := 0; !c.quiet.Load(); n++ {
		l, s := m.open()
		if s == nil || l.over.Load() {
			time.Sleep(time.Duration(5+rng.IntN(30)) * time.Millisecond)
			continue
		}

		x := &session{
			c:           c,
			name:        fmt.Sprintf("%s%d.%d", m.name, number, n),
			owner:       uint64(n)<<8 | uint64(number) | 1<<20,
			rng:         rng,
			process:     l,
			on:          s.backend,
			rest:        map[*seq]*rest{},
			nextvalOnly: number == 0 || c.nextvalOnly,
		}
		for !c.quiet.Load() && !l.over.Load() {
			l.sessions.wait()
			x.step()
		}
	}
}

// step runs one request or a burst of requests, followed by a think time.
func (s *session) step() {
	ctx := s.process.ctx
	cancel := context.CancelFunc(func() {})
	if s.nextvalOnly || s.rng.IntN(20) == 0 { // Simulate statement_timeout.
		ctx, cancel = context.WithTimeout(ctx, time.Duration(1+s.rng.IntN(300))*time.Millisecond)
	}
	defer cancel()

	q := s.c.pick(s.rng)
	if !s.nextvalOnly && s.rng.IntN(100) < s.c.rows {
		for range 1 + s.rng.IntN(10) {
			s.changeRows(ctx)
			s.readRows(ctx)
		}
		return
	}

	switch n := s.rng.IntN(100 + s.c.redefines); {
	case q.offline != 0:
		s.offlineStep(ctx, q)
	case n >= 100 && !s.nextvalOnly:
		s.redefine(ctx, q)
	case n >= 30 && n < 78 && q.compares && !s.nextvalOnly:
		s.run(ctx, q, s.randomStatement())
	case n < 50 && q.ranges:
		s.nextRange(ctx, q)
	case n < 6:
		for range 20 + s.rng.IntN(100) {
			if s.process.over.Load() || s.c.quiet.Load() || !s.next(ctx, q) {
				break
			}
		}
	case n < 12 && q.params.Cache == 1 && s.rest[q] == nil:
		s.nextRun(ctx, q, 2+s.rng.IntN(60))
	case n < 78 || s.nextvalOnly:
		s.next(ctx, q)
	case n < 86:
		s.read(ctx, q)
	case n < 92 && q.sets:
		s.set(ctx, q)
	case n < 94 && q.sets:
		s.restart(ctx, q)
	case n < 95:
		s.redefine(ctx, q)
	case n < 97:
		s.create(ctx)
	case n < 98 && len(s.created) > 0:
		s.drop(ctx, s.created[0])
		s.created = s.created[1:]
	default:
		s.next(ctx, q)
	}

	time.Sleep(time.Duration(s.rng.ExpFloat64() * float64(s.c.think)))
}

// handle looks up a sequence as a session does, catching up with the leader if it is not found.
func (s *session) handle(ctx context.Context, q *seq) *forward.Sequence {
	if h := s.on.Sequence(q.id); h != nil {
		return h
	}

	call := s.c.history.tick()
	if err := s.on.CatchUp(ctx); err != nil {
		return nil
	}
	if h := s.on.Sequence(q.id); h != nil {
		return h
	}
	if !s.c.maybeDropped(q) {
		s.c.fail("%s does not find sequence %s, asked at %d", s.name, q.name, call)
	}

	return nil
}

func (s *session) next(ctx context.Context, q *seq) bool {
	h := s.handle(ctx, q)
	if h == nil {
		return false
	}

	o := s.c.begin(s, next, q)
	r := s.rest[q]
	unaided := q.offline != 0 && !s.on.Current()

	for free := r == nil; !free; {
		var err error
		if !h.Offline() {
			err = s.on.AwaitCurrent(ctx)
		}

		free = h.Free(s.owner)
		if err == nil && !free {
			err = h.AwaitFree(ctx, s.owner)
		}
		if err != nil {
			s.c.end(s, o, err)
			return false
		}
	}

	if r != nil && r.epoch == h.Epoch() {
		o.cached = true
	} else {
		b, epoch, err := nextParked(ctx, h, s.owner, 1)
		if err != nil {
			s.c.end(s, o, err)
			return false
		}
		r = &rest{Block: b, epoch: epoch}
		s.rest[q] = r
	}

	o.value = r.First
	o.block = r.Block
	o.epoch = r.epoch
	o.private = r.private
	o.unaided = unaided && !s.on.Current() && time.Since(s.c.begun) == o.began

	if r.First == r.Last {
		delete(s.rest, q)
	} else {
		r.First += r.Increment
	}

	s.c.end(s, o, nil)
	return true
}

// nextRun simulates a pipeline of n nextval calls, all of which are sent before the first reply.
func (s *session) nextRun(ctx context.Context, q *seq, n int) {
	h := s.handle(ctx, q)
	if h == nil {
		return
	}

	list := make([]*operation, n)
	for i := range list {
		list[i] = s.c.begin(s, next, q)
		list[i].within = i > 0
	}

	for len(list) > 0 {
		run, epoch, err := nextParked(ctx, h, s.owner, uint64(len(list)))
		if err != nil {
			for _, o := range list { // The requests after an error are not executed.
				s.c.end(s, o, err)
			}
			return
		}

		for more := true; more; {
			var v sequence.Block
			v, run, more = run.Cut(1)
			if len(list) == 0 {
				s.c.fail("%s was given more than the %d values it had asked for", s.name, n)
				return
			}

			o := list[0]
			list = list[1:]
			o.value = v.First
			o.block = v
			o.epoch = epoch
			s.c.end(s, o, nil)
		}
	}
}

// nextRange simulates seqd.nextval_range.
func (s *session) nextRange(ctx context.Context, q *seq) {
	if h := s.handle(ctx, q); h != nil {
		o := s.c.begin(s, next, q)
		b, epoch, err := h.NextRange(ctx, s.owner, 1+s.rng.Uint64N(1<<s.rng.IntN(13)), false)
		o.value = b.First
		o.block = b
		o.epoch = epoch
		s.c.end(s, o, err)
	}
}

func (s *session) read(ctx context.Context, q *seq) {
	if h := s.handle(ctx, q); h != nil {
		o := s.c.begin(s, read, q)
		p, err := h.Position(ctx)
		o.state = p.State
		o.epoch = p.Epoch
		s.c.end(s, o, err)
	}
}

func (s *session) set(ctx context.Context, q *seq) {
	h := s.handle(ctx, q)
	if h == nil {
		return
	}

	o := s.c.begin(s, set, q)
	o.state = sequence.State{LastValue: s.c.position(q, s.rng), IsCalled: s.rng.IntN(2) == 0}
	epoch, err := h.SetVal(ctx, s.owner, o.state, 0)
	o.epoch = epoch

	if err == nil {
		delete(s.rest, q)
	}

	s.finish(ctx, o, err)
}

// restart simulates ALTER SEQUENCE … RESTART WITH.
func (s *session) restart(ctx context.Context, q *seq) {
	if s.handle(ctx, q) == nil {
		return
	}

	o := s.c.begin(s, restart, q)
	// Otherwise a chunked commit reports no epoch.
	o.state = sequence.State{LastValue: s.c.position(q, s.rng), IsCalled: s.c.padded}
	err := s.alter(ctx, q, o)
	s.on.Unlock(s.owner)
	s.finish(ctx, o, err)
}

func (s *session) alter(ctx context.Context, q *seq, o *operation) error {
	at, err := s.on.Lock(ctx, s.owner, q.id)
	if err != nil {
		return err
	}
	if s.rng.IntN(3) == 0 {
		time.Sleep(time.Duration(s.rng.IntN(50)) * time.Millisecond) // Keep the transaction open for a while.
	}

	tx := engine.Begin(s.on.Catalog(), engine.PostgresDatabase, nil)
	def, ok := tx.Database().SequenceByOID(q.id.Sequence)
	if !ok {
		return sqlstate.Errorf(sqlstate.UndefinedTable, "%s is gone", q.name)
	}
	if err := tx.AlterSequence(def, engine.Definition{Params: def.Params, State: o.state, Restarted: true},
		at); err != nil {
		return err
	}

	delete(s.rest, q)
	if s.c.padded {
		if err := s.pad(tx); err != nil {
			return err
		}
	}

	r, err := s.on.Commit(ctx, s.owner, tx.Commit())
	for _, e := range r.Effects {
		o.epoch = e.Epoch
	}

	return err
}

// create creates a sequence that will be dropped later.
func (s *session) create(ctx context.Context) {
	q := &seq{name: s.c.name(), churn: true, params: plain(1)}
	s.make(ctx, q)
	if q.id.Sequence != 0 {
		s.created = append(s.created, q)
	}
}

func (s *session) make(ctx context.Context, q *seq) error {
	oid, err := s.on.AllocateOID(ctx)
	if err != nil {
		return err
	}

	o := s.c.begin(s, create, q)
	tx := engine.Begin(s.on.Catalog(), engine.PostgresDatabase, nil)
	err = tx.CreateSequence(engine.NewSequence{
		OID:         oid,
		Schema:      engine.PublicNamespace,
		Name:        q.name,
		Owner:       engine.BootstrapSuperuser,
		Persistence: engine.Permanent,
		Definition:  engine.Definition{Params: q.params, State: sequence.State{LastValue: q.params.Start}},
	})
	if err == nil && q.timed {
		err = label(tx, oid, engine.LabelOptions{
			Values:    engine.TimeValues,
			TimeEpoch: simLayout.Epoch,
			Shift:     simLayout.Shift})
	}
	if err == nil && q.shuffled {
		err = label(tx, oid, engine.LabelOptions{
			Values: engine.ShuffledValues,
			Secret: [16]byte{1}})
	}
	if err == nil && (q.offline != 0 || q.perNode) {
		err = labelOffline(tx, oid, q.offline)
	}

	if err == nil {
		_, err = s.on.Commit(ctx, s.owner, tx.Commit())
	}
	if err == nil {
		q.id = engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid}
	}

	s.c.end(s, o, err)
	if o.outcome == done {
		s.c.add(q)
	}

	return err
}

func label(tx *engine.Tx, oid engine.OID, options engine.LabelOptions) error {
	def, _ := tx.Database().SequenceByOID(oid)
	next := *def
	next.Options = &options
	created, _ := tx.Private(oid)
	return tx.SetOptions(&next, engine.Position{State: created.State})
}

func (s *session) drop(ctx context.Context, q *seq) {
	if s.handle(ctx, q) == nil {
		return
	}

	s.c.dropping(q)
	o := s.c.begin(s, drop, q)

	err := func() error {
		if _, err := s.on.Lock(ctx, s.owner, q.id); err != nil {
			return err
		}

		tx := engine.Begin(s.on.Catalog(), engine.PostgresDatabase, nil)
		def, ok := tx.Database().SequenceByOID(q.id.Sequence)
		if !ok {
			return sqlstate.Errorf(sqlstate.UndefinedTable, "%s is gone", q.name)
		}
		if err := tx.Drop(def); err != nil {
			return err
		}

		_, err := s.on.Commit(ctx, s.owner, tx.Commit())
		return err
	}()

	s.on.Unlock(s.owner)
	s.finish(ctx, o, err)
}

// plain returns the parameters of an ascending sequence that is practically unbounded.
func plain(cache int64) sequence.Params {
	return sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 1 << 62, Cache: cache}
}
