"""Alembic: a folder of revisions with tables, rows and a sequence, upgraded and downgraded by its commands."""
import pathlib, re, sys, tempfile
import sqlalchemy as sa
from alembic import command, util
from alembic.config import Config

ENV = '''
from alembic import context
import sqlalchemy as sa
meta = sa.MetaData()
sa.Table("authors", meta, sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(40), nullable=False, unique=True),
         sa.Column("born", sa.Date), sa.Column("added", sa.Text))
if context.is_offline_mode():
    context.configure(dialect_name="postgresql", target_metadata=meta, literal_binds=True)
    with context.begin_transaction():
        context.run_migrations()
else:
    with sa.create_engine("postgresql+psycopg2:///").connect() as connection:
        context.configure(connection=connection, target_metadata=meta, transaction_per_migration=context.get_x_argument(as_dictionary=True).get("each") == "1")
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

directory = pathlib.Path(tempfile.mkdtemp())
(directory / "versions").mkdir()
(directory / "env.py").write_text(ENV)
(directory / "script.py.mako").write_text('"""${message}"""\n${upgrades if upgrades else "pass"}\n---\n${downgrades if downgrades else "pass"}\n')
for name, (before, up, down) in REVISIONS.items():
    (directory / "versions" / (name + ".py")).write_text(
        f'import sqlalchemy as sa\nfrom alembic import op\nrevision = {name!r}\ndown_revision = {before!r}\ndef upgrade():{up}\ndef downgrade():{down}\n')

config = Config(stdout=sys.stdout)
config.set_main_option("script_location", str(directory))
engine = sa.create_engine("postgresql+psycopg2:///", poolclass=sa.pool.NullPool)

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
    print(type(e).__name__, e.orig.pgcode, e.orig)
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
config.cmd_opts = type("Options", (), {"x": ["each=1"]})()
command.upgrade(config, "c3")
state()
command.stamp(config, "b2")
command.current(config)
command.stamp(config, "c3")
command.downgrade(config, "base")
state()
