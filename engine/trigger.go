package engine

// ClassTrigger is the class of user-defined triggers (pg_trigger). Like a constraint, a trigger is stored inside its
// Table.
const ClassTrigger Class = 2620

// TriggerType is pg_trigger.tgtype, the set of conditions under which a trigger fires.
type TriggerType byte

// Bits of TriggerType, with PostgreSQL's values.
const (
	TriggerRow TriggerType = 1 << iota // otherwise FOR EACH STATEMENT
	TriggerBefore
	TriggerInsert
	TriggerDelete
	TriggerUpdate
	TriggerTruncate
)

// Trigger is a user-defined trigger on a table.
type Trigger struct {
	OID      OID
	Name     string
	Function OID
	Type     TriggerType
	Enabled  byte    // tgenabled: 'O' (origin), 'D' (disabled), 'R' (replica) or 'A' (always)
	Columns  []int16 // columns of UPDATE OF
	When     string  // stored expression over old and new, in the form of Constraint.Check; "" if there is none
	Args     []string
}
