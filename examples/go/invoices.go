// This program numbers invoices without gaps, for each tenant and year. See docs/gapless.md.
//
// Run ../sql/invoices.sql, and replace the hosts here and in pool.go. Then run, in a copy of this directory:
//
//	go build
//	./invoices add acme doc-1 doc-2    # prints "doc-1 INV-2026-000001" and so on
//	./invoices retry                   # every minute, on any number of machines
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// A locked document must not block the retry job, and a commit that is lost in a crash would leave a gap.
const shopURL = "host=db1 dbname=shop user=app connect_timeout=5 lock_timeout=2s synchronous_commit=on"

// timeLimit applies to adding one document, and to a run of the retry job.
const timeLimit = 30 * time.Second

// addInvoice stores a document and returns its invoice number. It is safe to repeat the call, even in another year.
// It takes a pool instead of a transaction, because a rollback would leave a gap.
func addInvoice(ctx context.Context, shop *pgxpool.Pool, tenant, document string) (string, error) {
	// Step 1: commit the document and its key.
	_, err := shop.Exec(ctx, `INSERT INTO documents (id, number_key) VALUES ($1, $2 || to_char(now(), '/YYYY'))
		ON CONFLICT (id) DO NOTHING`, document, tenant)
	if err != nil {
		return "", err
	}

	var key string
	if err := shop.QueryRow(ctx, "SELECT number_key FROM documents WHERE id = $1", document).Scan(&key); err != nil {
		return "", err
	}
	if key[:strings.LastIndex(key, "/")+1] != tenant+"/" {
		return "", fmt.Errorf("document %s belongs to another tenant. Use IDs that are unique across tenants", document)
	}

	return numberDocument(ctx, shop, document)
}

// numberDocument returns a stored document's invoice number, and allocates it if necessary.
func numberDocument(ctx context.Context, shop *pgxpool.Pool, document string) (string, error) {
	var key string
	var number *int64
	err := shop.QueryRow(ctx, "SELECT number_key, number FROM documents WHERE id = $1", document).Scan(&key, &number)
	if err != nil {
		return "", err
	}

	if number == nil {
		if err := checkImported(ctx, shop, key); err != nil {
			return "", err
		}

		// Step 2: the request ID makes every call for this document return the same number.
		if err := query(ctx, "SELECT nextval('invoices', $1, $2)", []any{key, document}, &number); err != nil {
			return "", err
		}

		// Step 3: store the number, and use only what is stored.
		const store = "UPDATE documents SET number = coalesce(number, $1) WHERE id = $2 RETURNING number"
		if err := shop.QueryRow(ctx, store, *number, document).Scan(&number); err != nil {
			return "", err
		}
	}

	year := key[strings.LastIndex(key, "/")+1:]
	return fmt.Sprintf("INV-%s-%06d", year, *number), nil // Unlike SQL's lpad and to_char, this keeps a seventh digit.
}

// retry is step 4: it numbers the documents that a failure has left without a number.
func retry(ctx context.Context, shop *pgxpool.Pool) error {
	failed, after := 0, ""
	for {
		rows, _ := shop.Query(ctx, "SELECT id FROM documents WHERE number IS NULL AND id > $1 ORDER BY id LIMIT 100", after)
		batch, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			break
		}

		for _, document := range batch {
			switch invoice, err := numberDocument(ctx, shop, document); {
			case err == nil:
				fmt.Println(document, invoice)
			case errors.Is(err, errUnavailable):
				return err
			default: // Continue with the others.
				log.Printf("could not number document %s: %v", document, err)
				failed++
			}

			after = document
		}
	}

	if failed > 0 {
		return fmt.Errorf("documents without a number: %d", failed)
	}

	return nil
}

var checkedKeys sync.Map

// checkImported fails if a key is behind its stored numbers. After a restore, nextval reports the suspension instead.
func checkImported(ctx context.Context, shop *pgxpool.Pool, key string) error {
	if _, found := checkedKeys.Load(key); found {
		return nil
	}

	var highest int64
	err := shop.QueryRow(ctx, "SELECT coalesce(max(number), 0) FROM documents WHERE number_key = $1", key).Scan(&highest)
	if err != nil {
		return err
	}

	var ok, isSeqd bool
	err = query(ctx, `SELECT coalesce(max(last_value), 0) >= $1, version() ~ 'seqd'
		FROM sequence_keys WHERE sequence = 'invoices'::regclass AND key = $2`, []any{highest, key}, &ok, &isSeqd)
	if err == nil && !ok && isSeqd {
		err = query(ctx, "SELECT EXISTS (SELECT FROM seqd.suspended_sequences WHERE sequencename = 'invoices')", nil, &ok)
	}
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("key %s has numbers that were not imported. After a restore, run seqd advance (docs/gapless.md#after-a-restore). "+
			"Otherwise, in seqd, as the sequence's owner, run: INSERT INTO sequence_keys VALUES ('invoices', '%s', %d)", key, strings.ReplaceAll(key, "'", "''"), highest)
	}

	checkedKeys.Store(key, true)
	return nil
}

// checkRetain fails if request IDs can expire. A retry job that was down for longer would then leave gaps, without
// an error. They never expire in the extension for PostgreSQL.
func checkRetain(ctx context.Context) error {
	var forever bool
	err := query(ctx, `SELECT version() !~ 'seqd' OR EXISTS (
		SELECT FROM pg_seclabel WHERE objoid = 'invoices'::regclass AND label ~ 'retain=forever')`, nil, &forever)
	if err == nil && !forever {
		return errors.New("request IDs can expire. In seqd, run: ALTER SEQUENCE invoices SET (keys = gapless)")
	}

	return err
}

func run(ctx context.Context, args []string) error {
	if !((len(args) == 1 && args[0] == "retry") || (len(args) >= 3 && args[0] == "add")) {
		return errors.New("usage: invoices add TENANT DOCUMENT... | retry")
	}

	// Exit even if PostgreSQL is frozen, so that jobs do not accumulate. It is safe to exit at any step.
	watchdog := time.AfterFunc(timeLimit, func() {
		log.Fatalf("timed out after %v. Check PostgreSQL, and repeat the command", timeLimit)
	})

	if err := checkRetain(ctx); err != nil {
		return err
	}

	shop, err := pgxpool.New(ctx, shopURL)
	if err != nil {
		return err
	}
	defer shop.Close()

	if args[0] == "retry" {
		return retry(ctx, shop)
	}

	for _, document := range args[2:] {
		watchdog.Reset(timeLimit)
		invoice, err := addInvoice(ctx, shop, args[1], document)
		if err != nil {
			return err
		}
		fmt.Println(document, invoice)
	}

	return nil
}

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
