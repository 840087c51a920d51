package codec

import (
	"errors"
	"fmt"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Log entry types. A number must never be reused.
const (
	typeReserve byte = 1
	typeRelease byte = 2
	typeSetVal  byte = 3
	typeCommit  byte = 4
	typeLease   byte = 5 // a leader lease without a command
	typeMember  byte = 6
	typeSkipAll byte = 7 // since format 2
	typeFormat  byte = 8 // since format 2

	typeCreateDatabase byte = 9  // since format 2
	typeDropDatabase   byte = 10 // since format 2

	typePacked  byte = 11 // since format 3; a compressed entry, see Pack
	typeRecheck byte = 12 // since format 3
	typeChunk   byte = 13 // since format 3

	typeAllocate byte = 14 // since format 7
	typeTick     byte = 15 // since format 7

	typeOfflineConfirmed byte = 16 // since format 9
)

// maySkip is a flag in the entry type. A replica that does not recognize a type with this flag may ignore the
// entry, because it does not affect the replicated state.
const maySkip byte = 0x80

func typeOf(e Entry) (byte, error) {
	switch e.Command.(type) {
	case *engine.Reserve:
		return typeReserve, nil
	case *engine.Release:
		return typeRelease, nil
	case *engine.SetVal:
		return typeSetVal, nil
	case *engine.Commit:
		return typeCommit, nil
	case *engine.SkipAll:
		return typeSkipAll, nil
	case *engine.CreateDatabase:
		return typeCreateDatabase, nil
	case *engine.DropDatabase:
		return typeDropDatabase, nil
	case *engine.Recheck:
		return typeRecheck, nil
	case *engine.Allocate:
		return typeAllocate, nil
	case *engine.Tick:
		return typeTick, nil
	}
	switch {
	case e.Command != nil:
		return 0, fmt.Errorf("cannot encode a command of type %T as a Raft log entry", e.Command)
	case e.Member != nil:
		return typeMember, nil
	case e.Format != 0:
		return typeFormat, nil
	case e.Chunk != nil:
		return typeChunk, nil
	case len(e.OfflineConfirmed) > 0:
		return typeOfflineConfirmed, nil
	case e.Lease != nil:
		return typeLease, nil
	}
	return 0, errors.New("log entry is empty")
}

func appendCommand(b []byte, c engine.Command) []byte {
	switch c := c.(type) {
	case *engine.Reserve:
		for i := range c.Items {
			b = appendMessage(b, 1, func(b []byte) []byte { return appendReserveItem(b, &c.Items[i]) })
		}
	case *engine.Release:
		for i := range c.Items {
			b = appendMessage(b, 1, func(b []byte) []byte { return appendReleaseItem(b, &c.Items[i]) })
		}
	case *engine.SetVal:
		b = appendUint(b, 1, uint64(c.ID.Database))
		b = appendUint(b, 2, uint64(c.ID.Sequence))
		b = appendMessage(b, 3, func(b []byte) []byte { return appendState(b, c.State) })
	case *engine.Commit:
		b = appendUint(b, 1, uint64(c.Database))
		for _, w := range c.Writes {
			b = appendMessage(b, 2, func(b []byte) []byte { return appendWrite(b, w) })
		}
		b = appendAll(b, 3, c.Exact, appendReleaseItem)
		b = appendAll(b, 4, c.Rows, appendChangeRows)
		b = appendAll(b, 5, c.Notifications, appendNotification)
		b = appendUint(appendUint(b, 6, c.Sender), 7, c.Ticket)
		b = appendBool(appendAll(b, 8, c.Keys, appendChangeKeys), 9, c.ClearKeys)
		b = appendSint(appendSeed(b, 10, c.KeySeed), 11, c.KeyRoom)
	case *engine.Allocate:
		b = appendAllocate(b, c)
	case *engine.SkipAll:
		b = appendUint(appendUint(b, 1, c.Steps), 2, c.OfflineCache)
	case *engine.CreateDatabase:
		b = appendMessage(b, 1, func(b []byte) []byte { return appendDatabase(b, &c.Database) })
		b = appendUint(b, 2, uint64(c.Template))
		b = appendAll(b, 3, c.Exact, appendReleaseItem)
	case *engine.DropDatabase:
		b = appendUint(appendUint(b, 1, uint64(c.OID)), 2, c.Expect)
	}
	return b
}

func decodeCommand(typ byte, b []byte) (engine.Command, error) {
	switch typ {
	case typeReserve:
		return decodeReserve(b)
	case typeRelease:
		return decodeRelease(b)
	case typeSetVal:
		return decodeSetVal(b)
	case typeCommit:
		return decodeCommit(b)
	case typeSkipAll:
		return decodeSkipAll(b)
	case typeCreateDatabase:
		return decodeCreateDatabase(b)
	case typeDropDatabase:
		return decodeDropDatabase(b)
	case typeAllocate:
		return decodeAllocate(b)
	case typeTick:
		return &engine.Tick{}, eachField(b, func(field) error { return errUnknownField })
	case typeRecheck:
		return &engine.Recheck{}, eachField(b, func(field) error { return errUnknownField })
	}
	return nil, errUnknownType
}

var errUnknownType = errors.New("unknown type")

func appendReserveItem(b []byte, i *engine.ReserveItem) []byte {
	b = appendUint(b, 1, uint64(i.ID.Database))
	b = appendUint(b, 2, uint64(i.ID.Sequence))
	b = appendUint(b, 3, i.Epoch)
	return appendUint(b, 4, i.Count)
}

// eachItem calls f for each item of a command whose only field is a list of items.
func eachItem(b []byte, f func(item []byte) error) error {
	return eachField(b, func(x field) error {
		if x.number != 1 {
			return errUnknownField
		}
		return embedded(x, f)
	})
}

// decodeItem decodes a ReserveItem or ReleaseItem message. Both contain a sequence ID and an epoch, which
// decodeItem stores in the given variables. The messages differ in field 4, so the callback must decode that field.
func decodeItem(b []byte, id *engine.SequenceID, epoch *uint64, payload func(field) error) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &id.Database)
		case 2:
			return into(x, &id.Sequence)
		case 3:
			return x.uint(epoch)
		case 4:
			return payload(x)
		}
		return errUnknownField
	})
}

func decodeReserve(b []byte) (engine.Command, error) {
	c := &engine.Reserve{}
	err := eachItem(b, func(b []byte) error {
		var item engine.ReserveItem
		err := decodeItem(b, &item.ID, &item.Epoch, func(x field) error {
			return x.uint(&item.Count)
		})
		c.Items = append(c.Items, item)
		return err
	})
	return c, err
}

func appendReleaseItem(b []byte, i *engine.ReleaseItem) []byte {
	b = appendUint(b, 1, uint64(i.ID.Database))
	b = appendUint(b, 2, uint64(i.ID.Sequence))
	b = appendUint(b, 3, i.Epoch)
	return appendMessage(b, 4, func(b []byte) []byte { return appendState(b, i.State) })
}

func decodeRelease(b []byte) (engine.Command, error) {
	c := &engine.Release{}
	err := eachItem(b, func(b []byte) error {
		var item engine.ReleaseItem
		err := decodeReleaseItem(b, &item)
		c.Items = append(c.Items, item)
		return err
	})
	return c, err
}

func decodeReleaseItem(b []byte, item *engine.ReleaseItem) error {
	return decodeItem(b, &item.ID, &item.Epoch, func(x field) error {
		return embedded(x, func(b []byte) error { return decodeState(b, &item.State) })
	})
}

func decodeCreateDatabase(b []byte) (engine.Command, error) {
	c := &engine.CreateDatabase{}
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return embedded(x, func(b []byte) error { return decodeDatabase(b, &c.Database) })
		case 2:
			return into(x, &c.Template)
		case 3:
			return repeated(x, &c.Exact, decodeReleaseItem)
		}
		return errUnknownField
	})
	return c, err
}

func decodeDropDatabase(b []byte) (engine.Command, error) {
	c := &engine.DropDatabase{}
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.OID)
		case 2:
			return x.uint(&c.Expect)
		}
		return errUnknownField
	})
	return c, err
}

func decodeSetVal(b []byte) (engine.Command, error) {
	c := &engine.SetVal{}
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.ID.Database)
		case 2:
			return into(x, &c.ID.Sequence)
		case 3:
			return embedded(x, func(b []byte) error { return decodeState(b, &c.State) })
		}
		return errUnknownField
	})
	return c, err
}

// decodeNumber decodes a message whose only field is a number.
func decodeNumber(b []byte, n *uint64) error {
	return eachField(b, func(x field) error {
		if x.number != 1 {
			return errUnknownField
		}
		return x.uint(n)
	})
}

func decodeCommit(b []byte) (engine.Command, error) {
	c := &engine.Commit{}
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &c.Database)
		case 2:
			return embedded(x, func(b []byte) error {
				w, err := decodeWrite(b)
				c.Writes = append(c.Writes, w)
				return err
			})
		case 3:
			return repeated(x, &c.Exact, decodeReleaseItem)
		case 4:
			return repeated(x, &c.Rows, decodeChangeRows)
		case 5:
			return repeated(x, &c.Notifications, decodeNotification)
		case 6:
			return x.uint(&c.Sender)
		case 7:
			return x.uint(&c.Ticket)
		case 8:
			return repeated(x, &c.Keys, decodeChangeKeys)
		case 9:
			return x.bool(&c.ClearKeys)
		case 10:
			return decodeSeed(x, &c.KeySeed)
		case 11:
			return x.sint(&c.KeyRoom)
		}
		return errUnknownField
	})
	return c, err
}

func appendNotification(b []byte, n *engine.Notification) []byte {
	return appendString(appendString(b, 1, n.Channel), 2, n.Payload)
}

func decodeNotification(b []byte, n *engine.Notification) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return x.string(&n.Channel)
		case 2:
			return x.string(&n.Payload)
		}
		return errUnknownField
	})
}

func appendWrite(b []byte, w engine.Write) []byte {
	switch w := w.(type) {
	case *engine.PutSequence:
		return appendMessage(b, 1, func(b []byte) []byte {
			b = appendMessage(b, 1, func(b []byte) []byte { return appendSequence(b, &w.Sequence) })
			b = appendUint(b, 2, w.Expect)
			if w.Position != nil {
				b = appendMessage(b, 3, func(b []byte) []byte { return appendState(b, *w.Position) })
			}
			b = appendUint(b, 4, w.ExpectSerial)
			b = appendUint(b, 5, uint64(w.Move))
			if w.From != (sequence.State{}) {
				b = appendMessage(b, 6, func(b []byte) []byte { return appendState(b, w.From) })
			}
			return appendBool(b, 7, w.ResetLogCount)
		})
	case *engine.DropSequence:
		return appendMessage(b, 2, func(b []byte) []byte {
			return appendUint(appendUint(b, 1, uint64(w.OID)), 2, w.Expect)
		})
	case *engine.Put:
		return appendMessage(b, 3, func(b []byte) []byte {
			b = appendMessage(b, 1, func(b []byte) []byte { return appendObject(b, w.Object) })
			return appendUint(b, 2, w.Expect)
		})
	case *engine.Drop:
		return appendMessage(b, 4, func(b []byte) []byte {
			b = appendMessage(b, 1, func(b []byte) []byte { return appendKey(b, w.Key) })
			return appendUint(b, 2, w.Expect)
		})
	}
	return b // unreachable: EncodeEntry rejects other types
}

func decodeWrite(b []byte) (engine.Write, error) {
	var w engine.Write
	err := eachField(b, func(x field) error {
		if w != nil {
			return errMalformed // a Write has exactly one field
		}
		switch x.number {
		case 1:
			put := &engine.PutSequence{}
			w = put
			return embedded(x, func(b []byte) error { return decodePut(b, put) })
		case 2:
			drop := &engine.DropSequence{}
			w = drop
			return embedded(x, func(b []byte) error { return decodeDrop(b, drop) })
		case 3:
			put := &engine.Put{}
			w = put
			return embedded(x, func(b []byte) error { return decodePutObject(b, put) })
		case 4:
			drop := &engine.Drop{}
			w = drop
			return embedded(x, func(b []byte) error { return decodeDropObject(b, drop) })
		}
		return errUnknownField
	})
	if err == nil && w == nil {
		err = errMalformed
	}
	return w, err
}

func decodePut(b []byte, put *engine.PutSequence) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return embedded(x, func(b []byte) error { return decodeSequence(b, &put.Sequence) })
		case 2:
			return x.uint(&put.Expect)
		case 3:
			put.Position = &sequence.State{}
			return embedded(x, func(b []byte) error { return decodeState(b, put.Position) })
		case 4:
			return x.uint(&put.ExpectSerial)
		case 5:
			return into(x, &put.Move)
		case 6:
			return embedded(x, func(b []byte) error { return decodeState(b, &put.From) })
		case 7:
			return x.bool(&put.ResetLogCount)
		}
		return errUnknownField
	})
	if err == nil {
		err = checkMove(put)
	}
	if err != nil {
		return err
	}
	if err := checkParams(&put.Sequence.Params); err != nil {
		return err // checked again here, because decodeSequence has not run if the message lacks its sequence field
	}
	if put.Position != nil && !put.Sequence.Params.InBounds(put.Position.LastValue) {
		return fmt.Errorf("last value %d is outside the sequence's bounds", put.Position.LastValue)
	}
	return nil
}

// checkMove validates put.Move, which says how the command changes the sequence's position. It returns an error if
// put.Move is unknown, if a required put.Position is missing, or if an unexpected one is present.
func checkMove(put *engine.PutSequence) error {
	switch {
	case !put.Move.Valid():
		return fmt.Errorf("a replicated command changes a sequence's current value with an unknown operation (code %d)", put.Move)
	case put.Move != engine.MoveSeen && (put.Position == nil) != (put.Move == engine.MoveNone):
		return errMalformed
	}
	return nil
}

func decodeDrop(b []byte, drop *engine.DropSequence) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &drop.OID)
		case 2:
			return x.uint(&drop.Expect)
		}
		return errUnknownField
	})
}

func decodePutObject(b []byte, put *engine.Put) error {
	err := eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return embedded(x, func(b []byte) (err error) {
				put.Object, err = decodeObject(b)
				return err
			})
		case 2:
			return x.uint(&put.Expect)
		}
		return errUnknownField
	})
	if err != nil {
		return err
	}
	if _, isSequence := put.Object.(*engine.Sequence); isSequence || put.Object == nil {
		return errMalformed // a sequence must be written with PutSequence, which carries its position
	}
	return nil
}

func decodeDropObject(b []byte, drop *engine.Drop) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return embedded(x, func(b []byte) error { return decodeKey(b, &drop.Key) })
		case 2:
			return x.uint(&drop.Expect)
		}
		return errUnknownField
	})
}
