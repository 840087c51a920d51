"""Alembic: a folder of revisions with tables, rows and a sequence, upgraded and downgraded by its commands; then autogenerate."""
import argparse, contextlib, io, os, pathlib, re, sys, tempfile
import sqlalchemy as sa
from alembic import command, util
from alembic.config import Config

ENV = '''
from alembic import context
import sqlalchemy as sa
with sa.create_engine("postgresql:///", poolclass=sa.pool.NullPool).connect() as connection:
    context.configure(connection=connection, **context.config.attributes)
    with context.begin_transaction():
        context.run_migrations()
'''

REVISIONS = {
    "a1": (None, '''
    authors = op.create_table("authors",
        sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(30), nullable=False, unique=True))
    op.bulk_insert(authors, [{"name": "Ann"}, {"name": "Bob"}])
''', '''
    op.drop_table("authors")
'''),
    "b2": ("a1", '''
    op.execute(sa.schema.CreateSequence(sa.Sequence("numbers", start=100)))
    op.create_table("books",
        sa.Column("id", sa.BigInteger, sa.Identity(), primary_key=True),
        sa.Column("number", sa.Integer, sa.Sequence("numbers"), server_default=sa.text("nextval('numbers')")),
        sa.Column("author_id", sa.Integer, sa.ForeignKey("authors.id", name="by", ondelete="CASCADE")),
        sa.Column("title", sa.Text, nullable=False, server_default="untitled"))
    op.create_index("books_title", "books", ["title"], unique=False)
    op.execute("INSERT INTO books (author_id, title) SELECT id, 'Life of ' || name FROM authors ORDER BY id")
''', '''
    op.drop_index("books_title", table_name="books")
    op.drop_table("books")
    op.execute("DROP SEQUENCE numbers")
'''),
    "c3": ("b2", '''
    op.add_column("authors", sa.Column("born", sa.Date()))
    op.add_column("authors", sa.Column("pages", sa.Integer(), nullable=False, server_default="7"))
    connection = op.get_bind()
    for row in connection.execute(sa.text("SELECT id, name FROM authors ORDER BY id")).fetchall():
        connection.execute(sa.text("UPDATE authors SET born = :d WHERE id = :i"), {"d": "1999-12-%02d" % row.id, "i": row.id})
    op.alter_column("authors", "name", type_=sa.String(40), existing_type=sa.String(30))
    op.alter_column("authors", "pages", new_column_name="sheets", server_default=None, nullable=True)
    op.create_check_constraint("old", "authors", "born < '2000-01-01'")
''', '''
    op.drop_constraint("old", "authors")
    op.drop_column("authors", "sheets")
    op.drop_column("authors", "born")
    op.alter_column("authors", "name", type_=sa.String(30), existing_type=sa.String(40))
'''),
    "d4": ("c3", '''
    op.execute("INSERT INTO authors (name) VALUES ('Ann')")
''', "    pass\n"),
}

def section(name):
    print("#", name, flush=True)

temporary = tempfile.TemporaryDirectory()
directory = pathlib.Path(temporary.name) / "migrations"
with contextlib.redirect_stdout(io.StringIO()):
    command.init(Config(directory.parent / "alembic.ini"), str(directory))
(directory / "env.py").write_text(ENV)
for name, (before, up, down) in REVISIONS.items():
    (directory / "versions" / (name + ".py")).write_text(
        f'import sqlalchemy as sa\nfrom alembic import op\nrevision = {name!r}\ndown_revision = {before!r}\ndef upgrade():{up}\ndef downgrade():{down}\n')

config = Config(stdout=sys.stdout, cmd_opts=argparse.Namespace(quiet=True))
config.set_main_option("script_location", str(directory))
engine = sa.create_engine("postgresql:///", poolclass=sa.pool.NullPool)

def state():
    with engine.connect() as c:
        for name in sorted(sa.inspect(c).get_table_names()):
            print(" ", name, c.execute(sa.text(f'SELECT * FROM "{name}" ORDER BY 1')).mappings().all())
        print(" ", sa.inspect(c).get_sequence_names())

section("upgrade")
for target in ("a1", "+1", "c3"):
    command.upgrade(config, target)
    command.current(config)
    state()
section("a revision that fails")
try:
    command.upgrade(config, "head")
except sa.exc.IntegrityError as e:
    print(type(e).__name__, e.orig.sqlstate, e.orig)
command.current(config)
state()
section("compare with models")
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
with engine.connect() as c:
    meta = sa.MetaData()
    sa.Table("authors", meta, sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(50), nullable=False, unique=True),
             sa.Column("born", sa.Date), sa.Column("added", sa.Text, index=True))
    for change in compare_metadata(MigrationContext.configure(c, opts={"compare_type": True, "compare_server_default": True}), meta):
        print(re.sub(" at 0x[0-9a-f]+", "", str(change)))
section("downgrade")
for target in ("-1", "a1", "base"):
    command.downgrade(config, target)
    command.current(config)
    state()
section("up and down again")
config.attributes["transaction_per_migration"] = True
command.upgrade(config, "c3")
state()
command.stamp(config, "b2")
command.current(config)
command.stamp(config, "c3")
command.downgrade(config, "base")
state()

section("autogenerate")
for revision in (directory / "versions").glob("*.py"):
    revision.unlink()
models = sa.MetaData()
sa.Table("customers", models, sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(40), nullable=False, unique=True),
         sa.Column("added", sa.DateTime(timezone=True), server_default=sa.func.now()), comment="who orders")
sa.Table("orders", models, sa.Column("id", sa.BigInteger, sa.Identity(start=5), primary_key=True),
         sa.Column("customer_id", sa.ForeignKey("customers.id", ondelete="CASCADE"), index=True), sa.Column("item", sa.Text),
         sa.Index("by_item", sa.func.lower(sa.column("item"))))
config.attributes["target_metadata"] = models
command.revision(config, autogenerate=True, rev_id="e5")
command.upgrade(config, "head")

def differences(what):
    """Prints the operations that autogenerate would propose."""
    try:
        command.check(config)
    except util.AutogenerateDiffsDetected as e:
        print(what, sorted((change[0], change[1].name) for change in e.diffs))

def execute(sql):
    with engine.begin() as c:
        c.exec_driver_sql(sql)

command.check(config)

section("the tables of seqd_keys")
execute("CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices")
execute("SELECT nextval('invoices', 'a')")
differences("in the default schema:")
revision = command.revision(config, autogenerate=True, rev_id="f6")
try:
    command.upgrade(config, "head")
except sa.exc.DBAPIError as e:
    print(e.orig.sqlstate, re.sub(r"sequence_\w+", "TABLE", str(e.orig)))  # Either table can come first.
pathlib.Path(revision.path).unlink()
with engine.connect() as c:
    print(c.exec_driver_sql("SELECT nextval('invoices', 'a')").scalar())
config.attributes["include_name"] = lambda name, *_: name not in ("sequence_keys", "sequence_requests")
command.check(config)
del config.attributes["include_name"]
execute("DROP EXTENSION seqd_keys CASCADE; CREATE SCHEMA keys; CREATE EXTENSION seqd_keys SCHEMA keys")
execute("SELECT keys.nextval('invoices', 'a')")
command.check(config)
execute(f"ALTER DATABASE {os.environ['PGDATABASE']} SET search_path = public, keys")
differences("in another schema on the search path:")
