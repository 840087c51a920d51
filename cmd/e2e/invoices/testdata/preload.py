"""Forks workers from a process that has used invoices.py, as uWSGI and gunicorn --preload do."""
import ctypes
import gc
import os
import sys
import threading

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


def transaction(opened, forked):
    local.shop = psycopg.connect(invoices.SHOP)
    local.shop.execute("INSERT INTO documents VALUES ('parent', 'parent/1998')")
    opened.set()
    forked.wait()
    local.shop.commit()


# The child drops the connection of the other thread, whose transaction must survive that.
local, opened, forked = threading.local(), threading.Event(), threading.Event()
thread = threading.Thread(target=transaction, args=[opened, forked])
thread.start()
opened.wait()
if os.fork() == 0:
    work("child")
    gc.collect()
    sys.exit()

status = os.wait()[1]
forked.set()
thread.join()
assert status == 0
with psycopg.connect(invoices.SHOP, autocommit=True) as shop:
    assert invoices.number_document(shop, "parent") == "INV-1998-000001"
