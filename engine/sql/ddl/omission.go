package ddl

// Skipped is the command tag of a statement that is skipped while a dump is being restored.
const Skipped = "SKIPPED"

// Omission is a category of things that are skipped while a dump is being restored.
type Omission byte

const (
	OmitRows      Omission = iota + 1
	OmitStatement          // A statement on a kind of object that seqd does not support.
	OmitMissing            // A statement on an object that is missing because it was skipped.
	OmitRole               // An owner or grantee that does not exist.
	OmitType               // The type of a column.
	OmitTable              // The partitioning or inheritance of a table.
	OmitPart               // A default, a constraint or the expression of a generated column.
	OmitEncoding           // The encoding of a database.
	OmitView               // A view whose query needs a missing object or feature.
)
