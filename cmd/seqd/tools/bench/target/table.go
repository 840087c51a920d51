package target

import (
	"context"
	"errors"
	"fmt"
)

// TableOf returns the qualified name of the table whose primary key uses the named sequence.
func TableOf(sequence string) string { return sequence + "_rows" }

// NewTable creates the table of a sequence that NewSequence has created. DropSequence and Close drop it.
func (t *Target) NewTable(ctx context.Context, sequence string) error {
	made, err := t.create(ctx, fmt.Sprintf(
		"CREATE TABLE %s (id bigint PRIMARY KEY DEFAULT pg_catalog.nextval('%s'), payload pg_catalog.text NOT NULL)",
		TableOf(sequence), sequence))
	t.sequences[sequence] = made
	return err
}

// EmptyTable deletes the rows in the table of a sequence, and frees their space.
func (t *Target) EmptyTable(ctx context.Context, sequence string) error {
	_, err := t.query(ctx, "TRUNCATE "+TableOf(sequence))
	return err
}

// CheckUnpublished returns an error if a publication would include the benchmark's tables. Its subscribers do not have
// them, so the first inserted row would stop their replication. A server without publications passes.
func (t *Target) CheckUnpublished(ctx context.Context) error {
	if exists, err := t.query(ctx, "SELECT pg_catalog.to_regclass('pg_catalog.pg_publication')"); err != nil ||
		exists == "" {
		return err
	}

	found, err := t.query(ctx,
		"SELECT 1 FROM pg_catalog.pg_publication WHERE puballtables AND (pubinsert OR pubtruncate)")
	if found != "" {
		return errors.New("the database has a publication FOR ALL TABLES, whose subscribers would fail on the benchmark's table; use --workload insert in another database of this server")
	}

	return err
}
