"""Caches blocks of IDs from seqd, and survives the failure of a node. See docs/applications.md.

Change only HOSTS, SEQD and BLOCK_SIZE. To use psycopg2 instead, import it under the name psycopg. With gevent, keep
psycopg 3, because psycopg2 would block the whole process while a node is frozen.
"""
from __future__ import annotations

import _thread
import collections
import contextlib
import itertools
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import psycopg

HOSTS = ["ids1", "ids2", "ids3"]  # each is HOST or HOST:PORT; the environment variable IDS_HOSTS replaces them
SEQD = "port=5433 dbname=ids user=app connect_timeout=2 target_session_attrs=read-write"
BLOCK_SIZE = 1000  # the next block is fetched when half as many IDs are left; with 1, nothing is cached

# A retry cannot fix these errors, such as a missing sequence or a wrong password. libpq has no SQLSTATE for a login.
PERMANENT = re.compile("^(0A|22|28|3D|3F|42|532|54|55)|password|authentication failed|pg_hba|does not exist|permi")

# Returns NULLs if the values are not consecutive, or if they encode a time, which would become stale.
BLOCK = f"""SELECT first, last FROM seqd.nextval_range((
    SELECT seqrelid FROM pg_sequence WHERE seqrelid = %s::regclass AND seqincrement = 1
    AND NOT EXISTS (SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')),
    {BLOCK_SIZE})"""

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


def now() -> float:
    """Returns monotonic seconds. Unlike time.monotonic, they also advance in tests that freeze the time."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


class Task:
    """Runs a function in a new thread. Only the creator of a task waits for it.

    An exception from a signal handler can leave a lock held, even in a with statement or in threading.Thread.start.
    Except under gevent, signal handlers never run in a task, so only tasks take the locks that threads share.
    """

    def __init__(self, function: Callable[..., Any], *args: object) -> None:
        self.value: Any = None
        self.error: BaseException | None = None
        self.running = threading.Lock()
        self.running.acquire()
        _thread.start_new_thread(self.run, (function, args))

    def run(self, function: Callable[..., Any], args: tuple[object, ...]) -> None:
        try:
            self.value = function(*args)
        except BaseException as e:  # noqa: BLE001 (result raises it)
            self.error = e
        self.running.release()

    def wait(self, timeout: float = -1) -> bool:
        """Reports whether the function has ended within timeout seconds."""
        if ended := self.running.acquire(timeout=timeout):
            self.running.release()
        return ended

    def result(self) -> Any:
        self.wait()
        if self.error:
            raise self.error
        return self.value


class Seqd:
    """A connection that moves to the next node after an error. Create it once, and share it between threads."""

    answered = ""  # the node that has last answered any Seqd

    def __init__(self) -> None:
        self.own = per_process(self, type(self))
        self.hosts: Iterator[str] | None = None  # given a list, psycopg 3.1 never gets past a frozen host
        self.host = ""
        self.lock = threading.Lock()
        self.connection: psycopg.Connection[Any] | None = None
        self.error: Exception | None = None

    def query(self, sql: str, *args: object) -> Any:
        """Runs a statement that is safe to repeat, and returns its row. Retries for up to 15 seconds."""
        deadline = now() + 15
        try:
            return Task(self.own().retry, sql, args, lambda: now() >= deadline).result()
        finally:
            deadline = 0  # after an interrupt, the task starts no further attempt

    def retry(self, sql: str, args: tuple[object, ...], expired: Callable[[], bool]) -> Any:
        with self.lock:
            while not expired():
                try:
                    return self.attempt(sql, args)
                except psycopg.Error as e:
                    if PERMANENT.search(e.diag.sqlstate or str(e)):
                        raise
                    self.error = e
                    self.disconnect()
                    time.sleep(0.1)
                except BaseException:  # the state of the connection is unknown
                    self.disconnect()
                    raise
            raise TimeoutError("seqd is unavailable") from self.error

    def attempt(self, sql: str, args: tuple[object, ...]) -> Any:
        if not self.connection:
            hosts = os.environ.get("IDS_HOSTS", "").replace(",", " ").split() or HOSTS
            self.hosts = self.hosts or itertools.cycle(sorted(hosts, key=lambda host: host != Seqd.answered))
            self.host = next(self.hosts)
            connecting = Task(self.connect)
            if not connecting.wait(10):  # connect_timeout does not cover DNS, and never expires if a test freezes time
                raise psycopg.OperationalError("connection timeout expired")
            self.connection = connecting.result()

        # libpq has no timeout for a query, so this shuts down the socket instead.
        with socket.socket(fileno=os.dup(self.connection.fileno())) as s, self.connection.cursor() as cursor:
            execution = Task(cursor.execute, sql, args)
            if not execution.wait(2):
                with contextlib.suppress(OSError):  # the node may have just reset the connection
                    s.shutdown(socket.SHUT_RDWR)
            execution.result()
            Seqd.answered = self.host
            return cursor.fetchone()

    def connect(self) -> psycopg.Connection[Any]:
        parts = re.fullmatch(r"(\[.*\]|[^:]*):(\d+)", self.host)
        host, port = parts.groups() if parts else (self.host, None)
        connection = psycopg.connect(SEQD, host=host.strip("[]"), port=port)
        connection.autocommit = True
        if hasattr(connection, "prepare_threshold"):  # psycopg2 never prepares statements
            connection.prepare_threshold = None  # PgBouncer needs this
        return connection

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


class Refill:
    """The request for one block. The first task that gets the lock makes it, and the others share its outcome."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.prefetching = False
        self.error: Exception | None = None


class Sequence:
    """Cached values of a sequence. Create the object once, and share it between threads."""

    def __init__(self, name: str) -> None:
        self.own = per_process(self, lambda: type(self)(name))
        self.name = name
        self.seqd = Seqd()
        self.cache: collections.deque[int] = collections.deque()  # it is thread-safe without a lock
        self.uncached = BLOCK_SIZE == 1  # the sequence has no blocks, so each ID needs a call
        self.refill = Refill()  # in progress, or the next one

    def nextval(self) -> int:
        if (own := self.own()) is not self:
            return own.nextval()

        while True:
            refill = self.refill
            low = 0 < len(self.cache) <= BLOCK_SIZE // 2 and not self.uncached
            if low and not refill.prefetching and can_prefetch():
                Task(self.fill, refill)
                refill.prefetching = True

            try:
                return self.cache.popleft()
            except IndexError:
                pass

            if self.uncached:
                return int(self.seqd.query("SELECT nextval(%s)", self.name)[0])
            Task(self.fill, refill).result()
            if refill.error:  # only callers that find the cache empty see an error
                raise refill.error

    def fill(self, refill: Refill) -> None:
        with refill.lock:
            if refill is not self.refill:
                return

            try:
                first, last = self.seqd.query(BLOCK, self.name)
                if first is None:
                    self.uncached = True
                else:
                    self.cache.extend(range(first, last + 1))
            except Exception as e:  # noqa: BLE001 (the callers raise it)
                refill.error = e
            self.refill = Refill()


sequences: dict[str, Sequence] = {}


def nextval(name: str) -> int:
    return (sequences.get(name) or sequences.setdefault(name, Sequence(name))).nextval()
