"""Caches blocks of IDs from seqd. See docs/applications.md.

To use psycopg2 instead, import it under the name psycopg.
"""
import contextlib
import itertools
import logging
import os
import queue
import socket
import threading
import time

import psycopg

HOSTS = ["ids1", "ids2", "ids3"]
SEQD = "port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write"

caches = {}
os.register_at_fork(after_in_child=caches.clear)  # a forked process must not reuse its parent's values


def nextval(sequence):
    if sequence not in caches:
        cache = queue.Queue(500)
        if caches.setdefault(sequence, cache) is cache:
            threading.Thread(target=fill, args=(sequence, cache), daemon=True).start()
    try:
        return caches[sequence].get(timeout=15)
    except queue.Empty:
        raise TimeoutError("could not get an ID from seqd") from None


def fill(sequence, cache):
    for host in itertools.cycle(HOSTS):  # given a list, psycopg 3.1 never gets past a frozen host
        try:
            with contextlib.closing(psycopg.connect(SEQD, host=host)) as seqd:
                seqd.autocommit = True
                while True:
                    first, last = fetch(seqd, sequence)
                    for value in range(first, last + 1):
                        cache.put(value)
        except (psycopg.Error, OSError) as e:
            logging.warning("could not get IDs from seqd: %s", e)
            time.sleep(0.1)


def fetch(seqd, sequence):
    # libpq has no timeout for a query, so a timer shuts down the socket.
    with socket.socket(fileno=os.dup(seqd.fileno())) as s, seqd.cursor() as c:
        deadline = threading.Timer(2, s.shutdown, [socket.SHUT_RDWR])
        deadline.start()
        try:
            c.execute("SELECT first, last FROM seqd.nextval_range(%s, 1000)", [sequence])
            return c.fetchone()
        finally:
            deadline.cancel()
