"""Forks workers from a process that has used invoices.py, as uWSGI and gunicorn --preload do."""
import ctypes
import os
import sys

import psycopg

import invoices


def session():
    return invoices.seqd.query("SELECT pg_backend_pid()")


def work(tenant):
    assert session() != parent_session, "a worker uses its parent's connection"
    with psycopg.connect(invoices.SHOP, autocommit=True) as shop:
        for number in range(1, 11):
            document = f"{tenant}-{number}"
            shop.execute("INSERT INTO documents VALUES (%s, %s)", [document, f"{tenant}/1998"])
            assert invoices.add_invoice(shop, tenant, document) == f"INV-1998-{number:06d}"


invoices.check_retain()
parent_session = session()

forks = {"uwsgi": ctypes.PyDLL(None).fork, "gunicorn": os.fork}
for tenant, fork in forks.items():
    if fork() == 0:
        work(tenant)
        sys.exit()

assert [os.wait()[1] for _ in forks] == [0, 0]
assert session() == parent_session, "a worker has closed its parent's connection"
