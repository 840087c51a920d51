"""A SQLAlchemy model whose primary key comes from ids.py."""
from sqlalchemy import BigInteger, Text, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from ids import nextval

shop = create_engine("postgresql+psycopg://app@db1/shop")


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    # SQLAlchemy knows each ID before the INSERT, so add_all is correct even if the IDs are not in ascending order.
    id: Mapped[int] = mapped_column(BigInteger, primary_key=True, default=lambda: nextval("orders"))
    item: Mapped[str] = mapped_column(Text)


def add_orders(*items):
    with Session(shop) as session, session.begin():
        session.add_all(Order(item=item) for item in items)
