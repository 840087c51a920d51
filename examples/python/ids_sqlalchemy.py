"""Lets SQLAlchemy models take their IDs from ids.py, and makes their engines safe to fork. Copy it unchanged."""
from typing import Any

from sqlalchemy import AsyncAdaptedQueuePool, BigInteger, Insert, PoolProxiedConnection, QueuePool
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.orm import MappedColumn, mapped_column
from sqlalchemy.pool import ConnectionPoolEntry

from ids import nextval, per_process, process

try:  # only the pools need these private classes
    from sqlalchemy.pool import _ConnectionFairy, _ConnectionRecord
except ImportError:
    _ConnectionFairy = _ConnectionRecord = object


def seqd_column(sequence: str, **options: Any) -> MappedColumn[int]:
    """Declares a bigint column that gets its missing values from a sequence. The options go to mapped_column."""
    # SQLAlchemy knows each ID before the INSERT, so add_all is correct even if the IDs are not in ascending order.
    # Without autoincrement=False, Alembic would give the column a sequence in PostgreSQL.
    info = options.pop("info", {}) | {"seqd": True}  # for check_from_select
    return mapped_column(BigInteger, autoincrement=False, insert_default=lambda: nextval(sequence), info=info,
                         **options)


@compiles(Insert)  # a process can have only one such hook, so any of your own must call this instead of visit_insert
def check_from_select(insert: Insert, compiler: Any, **options: Any) -> str:
    """from_select calls a default only once. This rejects the statement if PostgreSQL would not report duplicates."""
    sql = compiler.visit_insert(insert, **options)
    if insert.select is None:
        return sql

    ids = {c for c in compiler.insert_prefetch if "seqd" in getattr(c, "info", ()) and c.table == insert.table}
    if ids and ("ON CONFLICT" in sql or ids != set(insert.table.primary_key)):
        raise ValueError("from_select would give all rows the same ID. Fetch the rows, and if there are any, pass "
                         "them to values() as a list of dicts. For a single row, you can also select "
                         "literal(nextval(...)) as its ID")
    return sql


def owner() -> tuple[int, int]:
    """Identifies this process among the living ones. It omits the parent's ID, which changes if the parent exits."""
    return process()[:2]


def check_owner(held: Any) -> None:
    if held.owner != owner():
        raise RuntimeError("this connection belongs to the parent process. "
                           "After a fork, use a new Session or Connection")


class Owned:
    """Hides a driver's connection from forked processes, where SQLAlchemy then neither rolls it back nor closes it."""

    __slots__ = ()

    @property
    def dbapi_connection(self) -> Any:
        return self.owned_connection if self.owner == owner() else None

    @dbapi_connection.setter
    def dbapi_connection(self, connection: Any) -> None:
        self.owner, self.owned_connection = owner(), connection


class OwnedEntry(Owned, _ConnectionRecord):
    """The pool's reference to a connection. The garbage collector uses it after dropping another thread's Session."""

    __slots__ = ()


class OwnedProxy(Owned, _ConnectionFairy):
    """A Session's reference to a connection."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        check_owner(self)
        return super().__getattr__(name)

    def cursor(self, *args: Any, **kwargs: Any) -> Any:
        cursor = self.__getattr__("cursor")(*args, **kwargs)
        return OwnedCursor(cursor) if args or kwargs.get("name") else cursor  # only a server-side cursor has a name


class OwnedCursor:
    """A server-side cursor, as for yield_per. If a child closed it, the parent's transaction would fail.

    If a function of the driver rejects this wrapper, pass it the attribute cursor.
    """

    def __init__(self, cursor: Any) -> None:
        vars(self).update(owner=owner(), cursor=cursor)

    def __getattr__(self, name: str) -> Any:
        check_owner(self)
        return getattr(self.cursor, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self.cursor, name, value)

    def __iter__(self) -> Any:
        return self.__getattr__("__iter__")()

    def __next__(self) -> Any:
        return self.__getattr__("__next__")()

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self.owner == owner():
            self.cursor.close()


inherited: list[object] = []  # keeps a parent's connections alive, because some drivers close them on collection


class PerProcessPool(QueuePool):
    """Gives a forked process its own pool. For statistics and pool events there, use engine.pool.own()."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        if _ConnectionRecord is object:
            raise ImportError("PerProcessPool does not support this version of SQLAlchemy. Use the default pool, "
                              "and call engine.dispose(close=False) after each fork")
        super().__init__(*args, **kwargs)
        self.own = per_process(self, self.recreate)
        self.owner = owner()

    def connect(self) -> PoolProxiedConnection:
        proxy = QueuePool.connect(self.own())
        connection = proxy.dbapi_connection
        proxy.__class__ = OwnedProxy  # a pool cannot choose the class in another way
        proxy.dbapi_connection = connection
        return proxy

    def dispose(self) -> None:
        QueuePool.dispose(self.own())

    def recreate(self) -> QueuePool:
        if self.owner != owner():  # engine.dispose() drops the pool that it recreates
            inherited.append(self)
        return super().recreate()

    def _create_connection(self) -> ConnectionPoolEntry:
        return OwnedEntry(self)

    def _do_return_conn(self, record: ConnectionPoolEntry) -> None:
        if self.owner == owner():
            super()._do_return_conn(record)
        else:  # another thread may have held the queue's lock during the fork
            inherited.append(record)


class AsyncPerProcessPool(PerProcessPool, AsyncAdaptedQueuePool):
    """PerProcessPool for create_async_engine."""
