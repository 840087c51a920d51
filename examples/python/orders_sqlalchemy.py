"""A SQLAlchemy model whose primary key comes from ids.py."""
from typing import Any

from sqlalchemy import BigInteger, Insert, PoolProxiedConnection, QueuePool, Text, create_engine
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from ids import nextval, per_process


class PerProcessPool(QueuePool):
    """Gives a forked process its own pool. For statistics and pool events there, use shop.pool.own()."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.own = per_process(self, self.recreate)

    def connect(self) -> PoolProxiedConnection:
        return QueuePool.connect(self.own())

    def dispose(self) -> None:
        QueuePool.dispose(self.own())


shop = create_engine("postgresql+psycopg://app@db1/shop", poolclass=PerProcessPool, pool_pre_ping=True)


@compiles(Insert)  # a process can have only one such hook, so merge this with any of your own
def check_from_select(insert: Insert, compiler: Any, **options: Any) -> str:
    """from_select calls a default only once. This rejects the statement if PostgreSQL would not report duplicates."""
    sql = compiler.visit_insert(insert, **options)
    if insert.select is None:
        return sql

    ids = {c for c in compiler.insert_prefetch if "seqd" in getattr(c, "info", ()) and c.table == insert.table}
    if ids and ("ON CONFLICT" in sql or ids != set(insert.table.primary_key)):
        raise ValueError("from_select would give all rows the same ID. Fetch the rows, and pass them to values(). "
                         "For a single row, you can also select literal(nextval(...)) as its ID")
    return sql


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    # SQLAlchemy knows each ID before the INSERT, so add_all is correct even if the IDs are not in ascending order.
    # Without autoincrement=False, Alembic would give the column a sequence in PostgreSQL.
    # info marks the column for check_from_select.
    id: Mapped[int] = mapped_column(BigInteger, primary_key=True, autoincrement=False,
                                    default=lambda: nextval("orders"), info={"seqd": True})
    item: Mapped[str] = mapped_column(Text)


def add_orders(*items: str) -> None:
    with Session(shop) as session, session.begin():
        session.add_all(Order(item=item) for item in items)
