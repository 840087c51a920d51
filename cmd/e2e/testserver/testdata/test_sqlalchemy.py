import os

import psycopg
import pytest
import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext

metadata = sa.MetaData()
tables = [
    sa.Table("serial", metadata, sa.Column("id", sa.BigInteger, primary_key=True)),
    sa.Table("identity", metadata, sa.Column("id", sa.BigInteger, sa.Identity(), primary_key=True)),
    sa.Table("started", metadata, sa.Column("id", sa.BigInteger, sa.Identity(start=1, increment=1), primary_key=True)),
    sa.Table("sequence", metadata, sa.Column("id", sa.BigInteger, sa.Sequence("numbers", start=1), primary_key=True)),
]


@pytest.fixture
def connection():
    with sa.create_engine(os.environ["DATABASE_URL"]).connect() as c:
        metadata.create_all(c)
        yield c


def first_ids(connection):
    return [connection.execute(t.insert()).inserted_primary_key[0] for t in tables]


def test_libpq_variables():
    with psycopg.connect() as c:
        assert c.execute("SELECT count(*) FROM orders").fetchone() == (0,)


def test_no_missing_migration(connection):
    options = {"compare_server_default": True, "include_name": lambda name, *_: name not in ("customers", "orders")}
    assert compare_metadata(MigrationContext.configure(connection, opts=options), metadata) == []


def test_new_tables_get_the_same_ids(connection):
    ids = first_ids(connection)
    assert len(set(ids)) == len(tables) and min(ids) > 2**53
    metadata.drop_all(connection)
    metadata.create_all(connection)
    assert first_ids(connection) == ids
