"""A SQLAlchemy model whose primary key comes from ids.py."""
from sqlalchemy import BigInteger, Column, Text, create_engine
from sqlalchemy.orm import Session, declarative_base

from ids import nextval

shop = create_engine("postgresql://app@db1/shop")


class Order(declarative_base()):
    __tablename__ = "orders"
    id = Column(BigInteger, primary_key=True, default=lambda: nextval("orders"))
    item = Column(Text)


def add_order(item):
    with Session(shop) as session:
        session.add(Order(item=item))
        session.commit()
