"""Caches blocks of IDs from seqd, and survives the failure of a node. See docs/applications.md.

To use psycopg2 instead, import it under the name psycopg.
"""
import collections
import concurrent.futures
import itertools
import os
import re
import socket
import threading
import time

import psycopg

HOSTS = ["ids1", "ids2", "ids3"]
SEQD = "port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write"

# A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
PERMANENT = re.compile("^(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi")

# Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
BLOCK = """SELECT first, last FROM seqd.nextval_range((
    SELECT seqrelid FROM pg_sequence WHERE seqrelid = %s::regclass AND seqincrement = 1
    AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)"""


class Seqd:
    """A connection that moves to the next node after an error. Threads can share it, but processes cannot."""

    def __init__(self):
        self.hosts = itertools.cycle(HOSTS)  # given a list, psycopg 3.1 never gets past a frozen host
        self.lock = threading.Lock()
        self.connection = self.error = None

    def query(self, sql, *args):
        """Runs a statement that is safe to repeat, and returns its row. Retries for up to 15 seconds."""
        deadline = time.monotonic() + 15
        with self.lock:
            while time.monotonic() < deadline:
                try:
                    return self.attempt(sql, args)
                except psycopg.Error as e:
                    if PERMANENT.search(e.diag.sqlstate or str(e)):
                        raise
                    if self.connection:
                        self.connection.close()
                    self.connection, self.error = None, e
                    time.sleep(0.1)
            raise TimeoutError("seqd is unavailable") from self.error

    def attempt(self, sql, args):
        if not self.connection:
            self.connection = psycopg.connect(SEQD, host=next(self.hosts))
            self.connection.autocommit = True
        # libpq has no timeout for a query, so a timer shuts down the socket.
        with socket.socket(fileno=os.dup(self.connection.fileno())) as s, self.connection.cursor() as c:
            timer = threading.Timer(2, s.shutdown, [socket.SHUT_RDWR])
            timer.start()
            try:
                c.execute(sql, args)
                return c.fetchone()
            finally:
                timer.cancel()


class Sequence:
    def __init__(self, name):
        self.name, self.seqd = name, Seqd()
        self.lock = threading.Lock()
        self.cache = collections.deque()
        self.uncached = False  # the sequence has no blocks, so each ID needs a call
        self.filling = None

    def nextval(self):
        while True:
            with self.lock:
                if len(self.cache) <= 500 and not self.uncached and (not self.filling or self.filling.done()):
                    self.filling = concurrent.futures.Future()
                    threading.Thread(target=self.fill, args=[self.filling], daemon=True).start()
                if self.cache:
                    return self.cache.popleft()
                filling = self.filling
            if self.uncached:
                return self.seqd.query("SELECT nextval(%s)", self.name)[0]
            filling.result()  # only callers that find the cache empty see an error

    def fill(self, filling):
        try:
            first, last = self.seqd.query(BLOCK, self.name)
            with self.lock:
                if first is None:
                    self.uncached = True
                else:
                    self.cache.extend(range(first, last + 1))
            filling.set_result(None)
        except Exception as e:
            filling.set_exception(e)


sequences = {}
os.register_at_fork(after_in_child=sequences.clear)  # a forked process must not reuse its parent's values


def nextval(name):
    return (sequences.get(name) or sequences.setdefault(name, Sequence(name))).nextval()
