package function

import (
	"math"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/keyext"
	"seqd/server/sql/pgtypes"
)

func init() {
	registerSets(map[string]SetFunc{"seqd.stat_sequences": statSequences})
}

// statSequences implements seqd.stat_sequences. It returns a row for each sequence of the database that has
// allocated a value or has keys. The visible columns depend on the same privileges as in pg_sequences and
// pg_stat_activity. These columns need an explanation:
//   - last_value is the last value that was allocated without a key. For a shuffled sequence, it is the position.
//   - limited_by is the limit that comes first: MAXVALUE, MINVALUE, or the type of a column that uses the sequence.
//     used_percent and values_left refer to the range from START to that limit.
//   - ends_at is the estimated time of exhaustion, at the last day's rate. That rate is unknown in the first hour.
//   - values_given counts the values that were allocated to sessions, including those of keys. per_second is their
//     rate over the last minute, and per_hour over the last hour.
//   - skipped counts the values that no client will receive. The skipped_by columns divide it by [engine.SkipReason].
//   - last_drawn is the time of the last allocation, and since is the time at which the statistics begin.
//   - exact is false if the counts are estimates, for example because a node was killed before it reported them.
func statSequences(s Session, c *Call, _ []Value) (Set, error) {
	defer s.IgnoreReads()()

	list, err := s.SequenceUses()
	if err != nil {
		return nil, err
	}

	uses := make(map[engine.OID]engine.SequenceUse, len(list))
	for _, u := range list {
		uses[u.ID.Sequence] = u
	}

	db := s.Database()
	var oids []engine.OID
	var reader keyext.Reader
	keyed := db.HasKeysExtension()
	for seq := range db.Sequences {
		_, used := uses[seq.OID]
		used = used || s.Replicated(seq.OID).State.IsCalled
		if !used && keyed && engine.CheckKeyed(seq) == nil {
			set, err := reader.Counters(s, seq.OID)
			if err != nil {
				return nil, err
			}
			used = set.Len() > 0
		}

		if used {
			oids = append(oids, seq.OID)
		}
	}

	all := sees(s, engine.PgReadAllStats)
	return func() (Value, bool, error) {
		if len(oids) == 0 {
			return Value{}, false, nil
		}

		seq, _ := db.SequenceByOID(oids[0])
		oids = oids[1:]

		u, used := uses[seq.OID]
		if !used {
			u.Position = s.Replicated(seq.OID)
		}

		row := make([]Value, len(c.Out))
		schema, _ := db.SchemaByOID(seq.Schema)
		row[0], row[1] = pgtypes.NewText(schema.Name), pgtypes.NewText(seq.Name)

		if all || s.Allow(seq.OID, acl.Usage|acl.Select) == nil {
			s.Sequences().Saw(seq.OID, u.Position.State)
			roomOf(s, db, seq, &u, row[2:7])
			if archived, err := s.PositionArchived(seq.OID, u.Position.Epoch); err != nil {
				return Value{}, false, err
			} else if !archived {
				clear(row[2:7]) // These columns would confirm a setval that a restore loses.
			}

			if used {
				useOf(s, &u, row[7:])
			}
		}

		return RecordOf(c.Out, row), true, nil
	}, nil
}

// roomOf fills in last_value, used_percent, values_left, limited_by and ends_at.
func roomOf(s Session, db *engine.Database, seq *engine.Sequence, u *engine.SequenceUse, row []Value) {
	now := s.ClockTime()
	room := db.OutlookOf(seq, u, now/1000)
	if u.Position.State.IsCalled {
		row[0] = pgtypes.NewInt(u.Position.State.LastValue)
	}

	row[1] = pgtypes.NewFloat(math.Round(room.Used*10_000) / 100)
	row[2] = pgtypes.NewInt(int64(min(room.Left, math.MaxInt64)))
	row[3] = pgtypes.NewText(room.By(db, seq))

	switch {
	case room.ByClock:
		row[4] = timeOf((now/1000 + int64(math.Round(room.Seconds*1000))) * 1000)
	case room.Predicted:
		row[4] = timeOf(now + int64(room.Seconds*1e6))
	}
}

// useOf fills in the columns starting at values_given.
func useOf(s Session, u *engine.SequenceUse, row []Value) {
	row[0] = pgtypes.NewInt(u.Values)
	row[1], row[2] = pgtypes.NewFloat(short(u.Minute)), pgtypes.NewFloat(short(u.Hour*3600))
	total := int64(0)
	for why, n := range u.Skipped {
		total = engine.AddCounts(total, n)
		row[4+why] = pgtypes.NewInt(n)
	}

	row[3] = pgtypes.NewInt(total)
	row = row[4+len(u.Skipped):]
	row[0] = timeOf(u.Last)

	if role, ok := s.Catalog().Role(u.By.Role); ok && sees(s, role.OID) {
		row[1], row[2], row[3] = pgtypes.NewText(u.By.Role), textOrNull(u.By.Application), textOrNull(u.By.Address)
	}

	row[4], row[5] = timeOf(u.Since), pgtypes.NewBool(!u.Estimated)
}

// short rounds a rate to three significant digits.
func short(x float64) float64 {
	if x < 1e-9 {
		return 0
	}

	unit := math.Pow(10, math.Floor(math.Log10(x))-2)
	if unit < 1 {
		return math.Round(x/unit) / math.Round(1/unit)
	}

	return math.Round(x/unit) * unit
}
