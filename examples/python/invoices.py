"""Numbers invoices without gaps, for each tenant and year. See docs/gapless.md.

Run ../sql/invoices.sql, and replace the hosts here and in ids.py. Then run:

    python invoices.py add acme doc-1 doc-2    # prints "doc-1 INV-2026-000001" and so on
    python invoices.py retry                   # every minute, on any number of machines
"""
import os
import signal
import sys
import time
from typing import Any, NoReturn

import psycopg
from psycopg.sql import quote

from ids import Seqd, now

# A locked document must not block the retry job, and a commit that is lost in a crash would leave a gap.
SHOP = "host=db1 dbname=shop user=app connect_timeout=5 options='-c lock_timeout=2s -c synchronous_commit=on'"

TIME_LIMIT = 30  # seconds for adding one document, or for a run of the retry job

Connection = psycopg.Connection[Any]

seqd = Seqd()
checked_keys: set[str] = set()


def check_autocommit(shop: Connection) -> None:
    """Fails unless each statement commits at once. A pipeline is a transaction too.

    Threads can share a connection, but only if none of them opens a transaction on it.
    """
    deadline = now() + 5
    while (status := shop.info.transaction_status.name) == "ACTIVE" and not shop.info.pipeline_status:
        if now() > deadline:  # a running statement hides whether a transaction is open
            raise RuntimeError("the connection has been busy for 5 seconds. Use a separate connection for invoices")
        time.sleep(0.001)

    if shop.closed:
        raise psycopg.OperationalError("the connection is closed")
    if not shop.autocommit or status != "IDLE" or shop.info.pipeline_status:
        raise RuntimeError("a rollback would leave a gap. Use a connection with autocommit=True, outside a transaction")


def add_invoice(shop: Connection, tenant: str, document: str) -> str:
    """Stores a document and returns its invoice number. It is safe to repeat the call, even in another year."""
    check_autocommit(shop)
    # Step 1: commit the document and its key.
    shop.execute("""INSERT INTO documents (id, number_key) VALUES (%s, %s || to_char(now(), '/YYYY'))
                    ON CONFLICT (id) DO NOTHING""", [document, tenant])
    [(key,)] = shop.execute("SELECT number_key FROM documents WHERE id = %s", [document])
    if key.rpartition("/")[0] != tenant:
        raise ValueError(f"document {document} belongs to another tenant. Use IDs that are unique across tenants")
    return number_document(shop, document)


def number_document(shop: Connection, document: str) -> str:
    """Returns a stored document's invoice number, and allocates it if necessary."""
    check_autocommit(shop)
    [(key, number)] = shop.execute("SELECT number_key, number FROM documents WHERE id = %s", [document])
    if number is None:
        check_imported(shop, key)
        # Step 2: the request ID makes every call for this document return the same number.
        (number,) = seqd.query("SELECT nextval('invoices', %s, %s)", key, document)
        # Step 3: store the number, and use only what is stored.
        [(number,)] = shop.execute("UPDATE documents SET number = coalesce(number, %s) WHERE id = %s RETURNING number",
                                   [number, document])
    year = key.rpartition("/")[2]
    return f"INV-{year}-{number:06d}"  # unlike SQL's lpad and to_char, this keeps a seventh digit


def retry(shop: Connection) -> int:
    """Step 4: numbers the documents that a failure has left without a number. Returns how many still fail."""
    failed, after = 0, ""
    while batch := shop.execute("SELECT id FROM documents WHERE number IS NULL AND id > %s ORDER BY id LIMIT 100",
                                [after]).fetchall():
        for (document,) in batch:
            try:
                print(document, number_document(shop, document), flush=True)
            except psycopg.Error as e:  # continue with the others; a TimeoutError from seqd ends the run
                print(f"could not number document {document}: {e}", file=sys.stderr)
                failed += 1
            after = document
    return failed


def check_imported(shop: Connection, key: str) -> None:
    """Fails if a key is behind its stored numbers. After a restore, nextval reports the suspension instead."""
    if key in checked_keys:
        return
    [(highest,)] = shop.execute("SELECT coalesce(max(number), 0) FROM documents WHERE number_key = %s", [key])
    ok, is_seqd = seqd.query("""SELECT coalesce(max(last_value), 0) >= %s, version() ~ 'seqd'
        FROM sequence_keys WHERE sequence = 'invoices'::regclass AND key = %s""", highest, key)
    if not ok and is_seqd:
        (ok,) = seqd.query("""SELECT EXISTS (SELECT FROM seqd.suspended_sequences WHERE sequencename = 'invoices')""")
    if not ok:
        raise psycopg.DataError(f"key {key} has numbers that were not imported. After a restore, run seqd advance "
                                "(docs/gapless.md#after-a-restore). Otherwise, in seqd, as the sequence's owner, "
                                f"run: INSERT INTO sequence_keys VALUES ('invoices', {quote(key)}, {highest})")
    checked_keys.add(key)


def check_retain() -> None:
    """Fails if request IDs can expire. A retry job that was down for longer would then leave gaps, without an error.

    They never expire in the extension for PostgreSQL.
    """
    (forever,) = seqd.query("""SELECT version() !~ 'seqd' OR EXISTS (
        SELECT FROM pg_seclabel WHERE objoid = 'invoices'::regclass AND label ~ 'retain=forever')""")
    if not forever:
        raise RuntimeError("request IDs can expire. In seqd, run: ALTER SEQUENCE invoices SET (keys = gapless)")


def time_out(*_: object) -> NoReturn:
    """Exits even if PostgreSQL is frozen, so that jobs do not accumulate. It is safe to exit at any step."""
    print(f"timed out after {TIME_LIMIT} seconds. Check PostgreSQL, and repeat the command", file=sys.stderr)
    os._exit(1)


def main(args: list[str]) -> None:
    if args != ["retry"] and (len(args) < 3 or args[0] != "add"):
        sys.exit("usage: invoices.py add TENANT DOCUMENT... | retry")
    signal.signal(signal.SIGALRM, time_out)
    signal.alarm(TIME_LIMIT)
    check_retain()
    with psycopg.connect(SHOP, autocommit=True) as shop:
        if args[0] == "add":
            for document in args[2:]:
                signal.alarm(TIME_LIMIT)
                print(document, add_invoice(shop, args[1], document), flush=True)
        elif failed := retry(shop):
            sys.exit(f"documents without a number: {failed}")


if __name__ == "__main__":
    main(sys.argv[1:])
