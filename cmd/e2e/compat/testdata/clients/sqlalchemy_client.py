"""SQLAlchemy with its default driver: Sequence(), DDL, reflection, the ORM, and tests that roll back."""
import sqlalchemy as sa
from sqlalchemy import Sequence, Column, Integer, BigInteger, String, MetaData, Table, ForeignKey, Index, CheckConstraint, Identity, text
from sqlalchemy.schema import CreateSequence, DropSequence
from sqlalchemy.orm import declarative_base, Session
from sqlalchemy.exc import DBAPIError

def section(name):
    print("#", name)

def failure(what, f):
    try:
        print(what, "no error", f())
    except DBAPIError as e:
        print(what, type(e).__name__, e.orig.sqlstate, e.orig.diag.message_primary, e.orig.diag.message_hint)

engine = sa.create_engine("postgresql:///")

section("connect")
with engine.connect() as c:
    print(engine.dialect.server_version_info, engine.dialect.default_schema_name, c.get_isolation_level(), c.default_isolation_level)
    print(engine.dialect.driver, engine.dialect._backslash_escapes)

section("sequences")
meta = MetaData()
s = Sequence("s", metadata=meta, start=10, increment=5, minvalue=5, maxvalue=1000, cycle=True, cache=2, data_type=BigInteger)
with engine.begin() as c:
    s.create(c)
    print(c.scalar(s), c.scalar(s.next_value()), c.scalar(sa.select(s.next_value())))
    print(c.execute(CreateSequence(Sequence("q", start=3))).rowcount)
    print(c.scalar(text("SELECT setval('q', :v, :called)"), {"v": 77, "called": False}), c.scalar(Sequence("q")))
    c.execute(DropSequence(Sequence("q")))
    print(c.execute(text("SELECT * FROM s")).mappings().one())

section("errors")
with engine.connect() as c:
    failure("unknown", lambda: c.scalar(Sequence("nosuch")))
    c.rollback()
    failure("exists", lambda: c.execute(CreateSequence(Sequence("s"))))
    c.rollback()
    failure("syntax", lambda: c.execute(text("SELEKT 1")))

section("transactions")
with engine.connect() as c:
    with c.begin():
        nested = c.begin_nested()
        Sequence("gone").create(c)
        print(c.scalar(Sequence("gone")))
        nested.rollback()
        print(sa.inspect(c).has_sequence("gone"))
    for level in ("SERIALIZABLE", "REPEATABLE READ", "READ UNCOMMITTED", "AUTOCOMMIT"):
        d = c.execution_options(isolation_level=level)
        print(level, d.get_isolation_level(), d.scalar(text("SHOW transaction_isolation")))
        d.rollback()

section("create_all")
Base = declarative_base()

class Author(Base):
    __tablename__ = "author"
    id = Column(Integer, Sequence("author_seq", start=1000), primary_key=True)
    name = Column(String(30), nullable=False, unique=True)
    __table_args__ = (CheckConstraint("id > 0", name="positive"), {"comment": "who writes"})

class Book(Base):
    __tablename__ = "book"
    id = Column(BigInteger, Identity(start=5, cycle=True), primary_key=True)
    serial = Column(Integer, nullable=False, server_default=text("7"))
    author_id = Column(ForeignKey("author.id", ondelete="CASCADE"), index=True)
    title = Column(sa.Text, comment="what it is called")
    at = Column(sa.DateTime(timezone=True))
    price = Column(sa.Numeric(10, 2))
    state = Column(sa.Enum("draft", "sold", name="state"), default="draft")
    key = Column(sa.Uuid)
    __table_args__ = (Index("by_title", title, postgresql_ops={"title": "text_pattern_ops"}, postgresql_where=price > 0),
                      Index("like_title", title, postgresql_using="gin", postgresql_ops={"title": "gin_trgm_ops"}))

class Plain(Base):
    __tablename__ = "plain"
    id = Column(Integer, primary_key=True)

with engine.begin() as c:
    c.execute(text("CREATE EXTENSION pg_trgm"))
Base.metadata.create_all(engine)
Base.metadata.create_all(engine)  # finds everything there

section("inspector")
with engine.connect() as c:
    insp = sa.inspect(c)
    print(insp.get_schema_names(), insp.default_schema_name)
    print(insp.get_sequence_names(), insp.has_sequence("author_seq"), insp.has_sequence("nosuch"), insp.has_sequence("s", schema="public"))
    print(sorted(insp.get_table_names()), insp.has_table("book"), insp.has_table("nosuch"), insp.get_view_names())
    print(sorted(insp.get_table_names("pg_catalog"))[:3], len(insp.get_view_names("information_schema")))
    for t in ("author", "book", "plain"):
        print(t)
        for col in insp.get_columns(t):
            print("  column", {k: str(v) for k, v in sorted(col.items())})
        print("  pk", insp.get_pk_constraint(t))
        print("  fk", insp.get_foreign_keys(t))
        print("  unique", insp.get_unique_constraints(t))
        print("  check", insp.get_check_constraints(t))
        print("  indexes", insp.get_indexes(t))
        print("  comment", insp.get_table_comment(t))
        print("  options", insp.get_table_options(t))
    print(insp.get_domains(), insp.get_materialized_view_names(), insp.get_temp_table_names(), insp.has_index("book", "ix_book_author_id"))
    print(insp.get_enums(), insp.get_foreign_table_names())
    try:
        insp.get_columns("nosuch")
    except sa.exc.NoSuchTableError as e:
        print(type(e).__name__, e)

section("reflection")
reflected = MetaData()
reflected.reflect(engine)
for t in reflected.sorted_tables:
    print(t.name, [(c.name, str(c.type), c.nullable, c.primary_key, str(c.server_default.arg) if getattr(c.server_default, "arg", None) is not None else None) for c in t.columns])

section("orm")
with Session(engine) as session:
    print(session.execute(sa.select(Author)).all(), session.query(Book).filter_by(author_id=3).count(), session.get(Author, 1))
    print(session.query(Book).join(Author).filter(Author.name.like("x%")).order_by(Book.id.desc()).limit(3).all())
    print(session.scalar(sa.select(Sequence("author_seq").next_value())), session.scalar(sa.func.nextval("author_seq")), session.scalar(sa.func.currval("author_seq")))

section("rows")
Author.books = sa.orm.relationship(Book, backref="author", order_by=Book.id, passive_deletes=True)
import datetime, decimal
with Session(engine) as session:
    ann = Author(name="Ann", books=[Book(title="Life", price=decimal.Decimal("12.5")), Book(title="Birds", at=datetime.datetime(2024, 2, 29, 12, tzinfo=datetime.timezone.utc))])
    session.add_all([ann, Author(name="Bob"), Author(name="Cid")])
    session.commit()
    print(ann.id > 0, [(b.id, b.serial, b.title, b.price, b.at) for b in ann.books])
    ann.books[0].title = "Lives"
    ann.books.append(Book(title="Fish"))
    session.delete(session.execute(sa.select(Author).filter_by(name="Bob")).scalar_one())
    session.commit()
    print(session.execute(sa.select(Author.name, sa.func.count(Book.id)).outerjoin(Book).group_by(Author.name).order_by(Author.name)).all())
    print(session.execute(sa.update(Book).where(Book.title.like("%s")).values(price=sa.func.coalesce(Book.price, 1) * 2).returning(Book.title, Book.price)
                          .execution_options(synchronize_session=False)).all())
    print(session.execute(sa.select(Book).options(sa.orm.joinedload(Book.author)).where(Book.title == "Fish").with_for_update(of=Book)).scalar_one().author.name)
    from sqlalchemy.dialects.postgresql import insert
    again = insert(Author).values(id=1, name="Ann")
    print(session.execute(again.on_conflict_do_nothing(index_elements=["name"])).rowcount,
          session.execute(again.on_conflict_do_update(constraint="author_name_key", set_={"name": again.excluded.name + "a"}).returning(Author.name)).scalar())
    session.rollback()
    for what, row in (("unique", Author(name="Ann")), ("null", Author()), ("check", Author(id=-1, name="Eve")), ("foreign key", Book(author_id=7)), ("too long", Author(name="x" * 31))):
        try:
            with session.begin_nested():
                session.add(row)
        except DBAPIError as e:
            print(what, type(e).__name__, e.orig.sqlstate, e.orig.diag.constraint_name, e.orig.diag.message_primary, e.orig.diag.message_detail)
    with session.begin_nested() as nested:
        print(session.execute(sa.delete(Book)).rowcount)
        nested.rollback()
    session.delete(ann)
    session.flush()
    print(session.scalar(sa.select(sa.func.count()).select_from(Book)))

section("insertmanyvalues")
with engine.begin() as c:  # PostgreSQL rejected the long name above while planning, before nextval. seqd left a gap.
    c.execute(text("ALTER SEQUENCE author_seq RESTART 2000"))
with Session(engine) as session:
    authors = [Author(name=f"Author {i}", books=[Book(title=f"Book {i}")]) for i in range(20)]
    plain = [Plain() for _ in range(3)]
    session.add_all(authors + plain)
    session.flush()
    print([p.id for p in plain], session.execute(sa.select(Author.id, Author.name, Book.id, Book.title).join(Book).order_by(Book.id)).all())
    print(session.scalars(sa.insert(Book).returning(Book.id, sort_by_parameter_order=True), [{"title": str(i)} for i in range(5)],
                          execution_options={"insertmanyvalues_page_size": 2}).all())

section("tests that join an external transaction")
for _ in range(2):
    with engine.connect() as c:
        outer = c.begin()
        with Session(bind=c, join_transaction_mode="create_savepoint") as session:
            session.add(Author(name="Kept"))
            session.commit()
            session.add(Author(name="Lost"))
            session.flush()
            session.rollback()
            session.add(Author(name="Kept"))
            failure("commit", session.commit)
            session.rollback()
            print(session.execute(sa.select(Author.id, Author.name).order_by(Author.id)).all())
        outer.rollback()

section("drop_all")
Base.metadata.drop_all(engine)
with engine.begin() as c:
    print(sa.inspect(c).get_table_names(), sa.inspect(c).get_sequence_names())
engine.dispose()
