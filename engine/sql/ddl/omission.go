package ddl

// Skipped is the command tag of a statement that a load leaves out.
const Skipped = "SKIPPED"

// Omission is a kind of what a load leaves out.
type Omission byte

const (
	OmitRows      Omission = iota + 1
	OmitStatement          // on objects that seqd does not have
	OmitMissing            // on an object that is not there, since it was left out
	OmitRole               // the role that owns or may do something
	OmitType               // the type of a column
	OmitTable              // what makes a table partitioned or inherited
	OmitPart               // a default, a constraint or the expression of a generated column
	OmitEncoding           // of a database
	OmitView               // whose query needs what is not there
)
