"""Uses seqd_column in a dataclass, with a SQLAlchemy that has renamed its private classes."""
import unittest
import warnings

import sqlalchemy
from sqlalchemy.orm import DeclarativeBase, Mapped, MappedAsDataclass, Session

import ids

warnings.simplefilter("error")
del sqlalchemy.pool._ConnectionFairy, sqlalchemy.pool._ConnectionRecord
ids.nextval = lambda name: {"orders": 7}[name]

from ids_sqlalchemy import OwnedEntry, OwnedProxy, PerProcessPool, seqd_column


class Base(MappedAsDataclass, DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = seqd_column("orders", primary_key=True, init=False)
    item: Mapped[str]


engine = sqlalchemy.create_engine("sqlite://")
Base.metadata.create_all(engine)
with Session(engine) as session:
    session.add(order := Order("book"))
    session.flush()
    print(order.id)

with unittest.TestCase().assertRaisesRegex(ImportError, "Use the default pool"):
    sqlalchemy.create_engine("sqlite://", poolclass=PerProcessPool)
