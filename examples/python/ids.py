"""Caches blocks of IDs from seqd, and survives the failure of a node. See docs/applications.md.

To use psycopg2 instead, import it under the name psycopg.
"""
from __future__ import annotations

import collections
import itertools
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

import psycopg

HOSTS = ["ids1", "ids2", "ids3"]
SEQD = "port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write"

# A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
PERMANENT = re.compile("^(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi")

# Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
BLOCK = """SELECT first, last FROM seqd.nextval_range((
    SELECT seqrelid FROM pg_sequence WHERE seqrelid = %s::regclass AND seqincrement = 1
    AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), 1000)"""

T = TypeVar("T")

forks: list[None] = []
os.register_at_fork(after_in_child=lambda: forks.append(None))


def process() -> tuple[int, int, int]:
    """Identifies this process. No part is enough alone: uWSGI skips Python's fork hooks, and process IDs can repeat."""
    return len(forks), os.getpid(), os.getppid()


def per_process(first: T, create: Callable[[], T]) -> Callable[[], T]:
    """Returns a function that returns first in this process, and a new object in each forked process."""
    objects = collections.defaultdict(create, {process(): first})
    return lambda: objects[process()]


def can_prefetch() -> bool:
    """Reports whether a refill can continue in the background, where a fork might interrupt it."""
    # If uWSGI forks while a thread runs, the worker can hang. Under gevent, the thread would continue in the child.
    in_uwsgi_master = getattr(sys.modules.get("uwsgi"), "worker_id", lambda: None)() == 0
    return not in_uwsgi_master and "gevent.threading" not in sys.modules


class Seqd:
    """A connection that moves to the next node after an error. Create it once, and share it between threads."""

    def __init__(self) -> None:
        self.own = per_process(self, type(self))
        self.hosts = itertools.cycle(HOSTS)  # given a list, psycopg 3.1 never gets past a frozen host
        self.lock = threading.Lock()
        self.connection: psycopg.Connection[Any] | None = None
        self.error: Exception | None = None

    def query(self, sql: str, *args: object) -> Any:
        """Runs a statement that is safe to repeat, and returns its row. Retries for up to 15 seconds."""
        if (own := self.own()) is not self:
            return own.query(sql, *args)

        deadline = time.monotonic() + 15
        with self.lock:
            while time.monotonic() < deadline:
                try:
                    return self.attempt(sql, args)
                except psycopg.Error as e:
                    if PERMANENT.search(e.diag.sqlstate or str(e)):
                        raise
                    self.error = e
                    self.disconnect()
                    time.sleep(0.1)
                except BaseException:  # after an interrupt, the state of the connection is unknown
                    self.disconnect()
                    raise
            raise TimeoutError("seqd is unavailable") from self.error

    def attempt(self, sql: str, args: tuple[object, ...]) -> Any:
        if not self.connection:
            self.connection = psycopg.connect(SEQD, host=next(self.hosts))
            self.connection.autocommit = True
        # libpq has no timeout for a query, so a timer shuts down the socket.
        with socket.socket(fileno=os.dup(self.connection.fileno())) as s, self.connection.cursor() as c:
            timer = threading.Timer(2, s.shutdown, [socket.SHUT_RDWR])
            timer.daemon = True
            try:
                timer.start()
                c.execute(sql, args)
                return c.fetchone()
            finally:
                timer.cancel()
                if timer.is_alive():
                    timer.join()

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


class Sequence:
    """Cached values of a sequence. Create the object once, and share it between threads."""

    def __init__(self, name: str) -> None:
        self.own = per_process(self, lambda: type(self)(name))
        self.name = name
        self.seqd = Seqd()
        self.lock = threading.Lock()
        self.cache: collections.deque[int] = collections.deque()
        self.uncached = False  # the sequence has no blocks, so each ID needs a call
        self.thread = threading.Thread()  # the latest refill
        self.filling: Future[None] = Future()  # its outcome

    def nextval(self) -> int:
        if (own := self.own()) is not self:
            return own.nextval()

        while True:
            with self.lock:
                low = not self.cache or (len(self.cache) <= 500 and can_prefetch())
                if low and not self.uncached and not self.thread.is_alive():
                    self.filling = Future()
                    self.thread = threading.Thread(target=self.fill, args=[self.filling], daemon=True)
                    self.thread.start()
                if self.cache:
                    return self.cache.popleft()
                thread, filling = self.thread, self.filling
            if self.uncached:
                return int(self.seqd.query("SELECT nextval(%s)", self.name)[0])
            thread.join()
            filling.result()  # only callers that find the cache empty see an error

    def fill(self, filling: Future[None]) -> None:
        try:
            first, last = self.seqd.query(BLOCK, self.name)
            with self.lock:
                if first is None:
                    self.uncached = True
                else:
                    self.cache.extend(range(first, last + 1))
            filling.set_result(None)
        except Exception as e:  # noqa: BLE001 (the callers raise it)
            filling.set_exception(e)


sequences: dict[str, Sequence] = {}


def nextval(name: str) -> int:
    return (sequences.get(name) or sequences.setdefault(name, Sequence(name))).nextval()
