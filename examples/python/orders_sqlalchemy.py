"""A SQLAlchemy model whose primary key comes from ids.py."""
from typing import Any

from sqlalchemy import BigInteger, Insert, PoolProxiedConnection, QueuePool, Text, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from ids import nextval, per_process


class PerProcessPool(QueuePool):
    """Gives a forked process its own connections. SQLAlchemy's pools would give it those of its parent."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.own = per_process(self, self.recreate)

    def connect(self) -> PoolProxiedConnection:
        return QueuePool.connect(self.own())

    def dispose(self) -> None:
        QueuePool.dispose(self.own())


shop = create_engine("postgresql+psycopg://app@db1/shop", poolclass=PerProcessPool, pool_pre_ping=True)


def next_order(context: Any) -> int:
    # from_select gives all rows one ID. PostgreSQL rejects the duplicates, but ON CONFLICT would silently drop them.
    sql = context.compiled
    for statement in sql.statement, *(cte.element for cte in sql.ctes or ()):
        if isinstance(statement, Insert) and statement.select is not None and "ON CONFLICT" in sql.string:
            raise ValueError("from_select cannot get an ID for each row. Fetch the rows, and pass them to values()")
    return nextval("orders")


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    # SQLAlchemy knows each ID before the INSERT, so add_all is correct even if the IDs are not in ascending order.
    # Without autoincrement=False, Alembic would give the column a sequence in PostgreSQL.
    id: Mapped[int] = mapped_column(BigInteger, primary_key=True, autoincrement=False, default=next_order)
    item: Mapped[str] = mapped_column(Text)


def add_orders(*items: str) -> None:
    with Session(shop) as session, session.begin():
        session.add_all(Order(item=item) for item in items)
