package config

import "fmt"

// MemoryFlags are the server's memory limits. A command that embeds them sets the variable "share" for their help.
type MemoryFlags struct {
	TableMemory     Bytes `default:"64MiB" placeholder:"SIZE" help:"Memory for the rows of all tables (default: ${default}). 0 means no limit."`
	CatalogMemory   Bytes `default:"0" placeholder:"SIZE" rare:"" help:"Memory for the definitions of all objects, and as much again for the state of all sequences (default: ${share})."`
	KeyMemory       Bytes `default:"0" placeholder:"SIZE" rare:"" help:"Memory for counters per key and request IDs (default: ${share}, up to 1GiB). The leader's setting applies."`
	StatementMemory Bytes `default:"128MiB" placeholder:"SIZE" rare:"" help:"Memory for one statement (default: ${default}). Unless you set --query-memory, a statement is also limited to an eighth of memory."`
	QueryMemory     Bytes `default:"0" placeholder:"SIZE" rare:"" help:"Memory for all sessions together (default: a quarter of memory)."`
	MaxMessageSize  Bytes `default:"64MiB" placeholder:"SIZE" rare:"" help:"Maximum size of a client's protocol message (default: ${default})."`
}

func (f *MemoryFlags) validate() error {
	switch {
	case f.MaxMessageSize < 1024 || f.MaxMessageSize > 1<<30:
		return fmt.Errorf("--max-message-size %s: must be between 1KiB and 1GiB", f.MaxMessageSize)
	case f.StatementMemory < minMemory:
		return fmt.Errorf("--statement-memory %s: must be at least %s", f.StatementMemory, Bytes(minMemory))
	case f.QueryMemory != 0 && f.QueryMemory < minMemory:
		return fmt.Errorf("--query-memory %s: must be at least %s, or 0 to use one quarter of the available memory",
			f.QueryMemory, Bytes(minMemory))
	case f.KeyMemory != 0 && f.KeyMemory < minMemory:
		return fmt.Errorf("--key-memory %s: must be at least %s, or 0 to use a share of the available memory",
			f.KeyMemory, Bytes(minMemory))
	case f.CatalogMemory != 0 && f.CatalogMemory < minMemory:
		return fmt.Errorf("--catalog-memory %s: must be at least %s, or 0 to use a share of the available memory",
			f.CatalogMemory, Bytes(minMemory))
	}

	return nil
}
