"""Calls invoices.py on connections that could roll back."""
import unittest

import psycopg

import invoices


def check(shop):
    for function, *args in (invoices.add_invoice, "acme", "doc"), (invoices.number_document, "doc"):
        unittest.TestCase().assertRaisesRegex(RuntimeError, "autocommit=True", function, shop, *args)


invoices.seqd = None  # no call may reach seqd
with psycopg.connect(invoices.SHOP) as shop:
    check(shop)
    shop.autocommit = True
    with shop.transaction():
        check(shop)
    with shop.pipeline():
        check(shop)
