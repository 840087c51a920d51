package codec

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/sequence"
)

// This file describes sequences, their options and their positions.

func (c *coder) state(o *sequence.State) {
	signed(c, 1, &o.LastValue)
	signed(c, 2, &o.LogCount)
	boolean(c, 3, &o.IsCalled)
	if c.decoded() && o.LogCount < 0 {
		c.fail(fmt.Errorf("sequence has a negative log_cnt (%d)", o.LogCount))
	}
}

func (c *coder) params(o *sequence.Params) {
	unsigned(c, 1, &o.Type)
	signed(c, 2, &o.Start)
	signed(c, 3, &o.Increment)
	signed(c, 4, &o.Min)
	signed(c, 5, &o.Max)
	signed(c, 6, &o.Cache)
	boolean(c, 7, &o.Cycle)

	if c.decoded() {
		c.fail(checkParams(o))
	}
}

// checkParams checks the invariants that sequence arithmetic relies on. CREATE SEQUENCE and ALTER SEQUENCE enforce
// them, so data that violates them was not written by seqd.
func checkParams(p *sequence.Params) error {
	switch {
	case p.Type < sequence.SmallInt || p.Type > sequence.BigInt:
		return fmt.Errorf("sequence type %d is unknown", p.Type)
	case p.Increment == 0 || p.Cache < 1:
		return fmt.Errorf("sequence has an invalid increment (%d) or cache size (%d)", p.Increment, p.Cache)
	case p.Min >= p.Max || p.Start < p.Min || p.Start > p.Max || p.Min < p.Type.Min() || p.Max > p.Type.Max():
		return fmt.Errorf("sequence has invalid bounds or an invalid start value: MINVALUE %d, MAXVALUE %d, START %d, type %s",
			p.Min, p.Max, p.Start, p.Type)
	}

	return nil
}

func (c *coder) sequence(o *engine.Sequence) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Schema)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Owner)
	unsigned(c, 5, &o.Persistence)
	message(c, 6, func() { c.params(&o.Params) })
	unsigned(c, 7, &o.Version)
	unsigned(c, 8, &o.Order)                                                          // since format 2
	privileges(c, 9, &o.ACL)                                                          // since format 2
	messageIf(c, 10, o.OwnedBy != engine.OwnedBy{}, func() { c.ownedBy(&o.OwnedBy) }) // since format 2
	optional(c, 11, &o.Options, c.labelOptions)                                       // since format 7

	if c.decoded() {
		c.fail(checkSequence(o))
	}
}

func checkSequence(s *engine.Sequence) error {
	if err := checkPersistence(s.Persistence); err != nil {
		return err
	}
	if !s.Order.Valid() {
		return fmt.Errorf("sequence has an unknown value (%d) for the \"order\" option", s.Order)
	}

	return checkParams(&s.Params) // checked again here, because the message may lack its params field
}

func (c *coder) ownedBy(o *engine.OwnedBy) {
	unsigned(c, 1, &o.Table)
	signed(c, 2, &o.Column)
	boolean(c, 3, &o.Identity)
}

func (c *coder) labelOptions(o *engine.LabelOptions) {
	var secret []byte
	if !c.decoding && o.Values == engine.ShuffledValues {
		secret = o.Secret[:]
	}

	c.all(func() {
		unsigned(c, 1, &o.Values)
		unsigned(c, 2, &o.Shift)
		signed(c, 3, &o.TimeEpoch)
		raw(c, 4, &secret)
		unsigned(c, 5, &o.Retain)
		unsigned(c, 6, &o.Offline) // since format 9
		unsigned(c, 7, &o.Keys)    // since format 14
	})

	if c.decoded() {
		copy(o.Secret[:], secret)
		c.fail(checkLabelOptions(o, len(secret)))
	}
}

// checkLabelOptions checks decoded options. Their secret had the given length in bytes.
func checkLabelOptions(o *engine.LabelOptions, secret int) error {
	wantSecret := 0
	if o.Values == engine.ShuffledValues {
		wantSecret = len(o.Secret)
	}

	switch {
	case !o.Values.Valid():
		return fmt.Errorf("sequence has an unknown value (%d) for the \"values\" option", o.Values)
	case !o.Keys.Valid():
		return fmt.Errorf("sequence has an unknown value (%d) for the \"keys\" option", o.Keys)
	case o.Shift > 32 || secret != wantSecret:
		return fmt.Errorf("sequence has an invalid value for the \"shift\" option (%d) or the \"secret\" option (%d bytes)",
			o.Shift, secret)
	case o.Offline != 0 && (o.Offline < engine.MinOffline || o.Offline > engine.MaxOffline):
		return fmt.Errorf("sequence has an invalid value (%d seconds) for the \"offline\" option", o.Offline)
	}

	return nil
}
