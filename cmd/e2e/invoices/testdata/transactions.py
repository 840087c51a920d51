"""Calls invoices.py on connections that could roll back, and on one that threads share."""
import concurrent.futures
import itertools
import threading
import time
import unittest
import unittest.mock

import psycopg

import invoices


def check(shop, reason="autocommit=True"):
    with unittest.mock.patch("invoices.seqd", None):  # no call may reach seqd
        for function, *args in (invoices.add_invoice, "acme", "doc"), (invoices.number_document, "doc"):
            unittest.TestCase().assertRaisesRegex(RuntimeError, reason, function, shop, *args)


def keep_busy(shop):
    """Returns when another thread is running a statement."""
    thread = threading.Thread(target=shop.execute, args=["SELECT pg_sleep(0.2)"])
    thread.start()
    while thread.is_alive() and shop.info.transaction_status.name != "ACTIVE":
        time.sleep(0.001)


with psycopg.connect(invoices.SHOP) as shop:
    check(shop)
    shop.autocommit = True
    with shop.transaction():
        check(shop)
        keep_busy(shop)
        check(shop)
    with shop.pipeline():
        check(shop)
        shop.execute("SELECT 1")
        check(shop)

    with unittest.mock.patch("invoices.now", itertools.count().__next__):
        for _ in shop.cursor().stream("SELECT 1"):  # This statement cannot end during the call.
            check(shop, "separate connection")

    keep_busy(shop)
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        numbers = threads.map(lambda i: invoices.add_invoice(shop, "acme", f"doc-{i}")[-2:], range(12))
    assert sorted(map(int, numbers)) == list(range(1, 13))

unittest.TestCase().assertRaisesRegex(psycopg.OperationalError, "closed", invoices.add_invoice, shop, "acme", "doc")
