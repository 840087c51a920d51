"""Django: migrations of the contrib apps and a custom app, introspection, queries, fixtures and the test runner."""
import contextlib, io, json, os, pathlib, re, sys, tempfile
import django
from django.conf import settings

APP = {
    "__init__.py": "",
    "models.py": '''
from django.db import models
class Author(models.Model):
    name = models.CharField(max_length=30, unique=True)
    born = models.DateField(null=True)
class Tag(models.Model):
    word = models.SlugField(primary_key=True)
class Book(models.Model):
    author = models.ForeignKey(Author, on_delete=models.CASCADE, related_name="books")
    title = models.TextField()
    price = models.DecimalField(max_digits=8, decimal_places=2, default=5)
    extra = models.JSONField(default=dict)
    key = models.UUIDField(null=True)
    tags = models.ManyToManyField(Tag)
    at = models.DateTimeField(null=True)
    class Meta:
        constraints = [models.CheckConstraint(condition=models.Q(price__gte=0), name="price_positive"),
                       models.UniqueConstraint(fields=["author", "title"], name="one_title")]
        indexes = [models.Index(fields=["title", "-price"], name="by_title")]
''',
    "migrations/__init__.py": "",
    "migrations/0001_initial.py": '''
from django.db import migrations, models
def fill(apps, editor):
    Author = apps.get_model("library", "Author")
    Author.objects.bulk_create([Author(name=n) for n in ("Ann", "Bob")])
    Author.objects.create(name="Cid")
class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Author", [("id", models.AutoField(primary_key=True)), ("name", models.CharField(max_length=20))]),
        migrations.RunPython(fill, migrations.RunPython.noop),
        migrations.RunSQL("CREATE SEQUENCE numbers START 50", "DROP SEQUENCE numbers"),
    ]
''',
    "migrations/0002_books.py": '''
import django.db.models.deletion
from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("library", "0001_initial")]
    operations = [
        migrations.AlterField("Author", "id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
        migrations.AlterField("Author", "name", models.CharField(max_length=30, unique=True)),
        migrations.AddField("Author", "born", models.DateField(null=True)),
        migrations.CreateModel("Tag", [("word", models.SlugField(primary_key=True, serialize=False))]),
        migrations.CreateModel("Book", [
            ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
            ("author", models.ForeignKey("library.Author", on_delete=django.db.models.deletion.CASCADE, related_name="books")),
            ("title", models.TextField()),
            ("price", models.DecimalField(max_digits=8, decimal_places=2, default=5)),
            ("extra", models.JSONField(default=dict)),
            ("key", models.UUIDField(null=True)),
            ("tags", models.ManyToManyField("library.Tag")),
        ]),
    ]
''',
    "migrations/0003_rows.py": '''
from django.db import migrations
def fill(apps, editor):
    Author, Book, Tag = (apps.get_model("library", n) for n in ("Author", "Book", "Tag"))
    tag = Tag.objects.create(word="life")
    for a in Author.objects.order_by("id"):
        Book.objects.create(author=a, title="Life of " + a.name, extra={"pages": a.id}).tags.add(tag)
def empty(apps, editor):
    apps.get_model("library", "Book").objects.all().delete()
class Migration(migrations.Migration):
    dependencies = [("library", "0002_books")]
    operations = [migrations.RunPython(fill, empty)]
''',
    "migrations/0004_checks.py": '''
from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("library", "0003_rows")]
    operations = [
        migrations.AddField("Book", "at", models.DateTimeField(null=True)),
        migrations.AddIndex("Book", models.Index(fields=["title", "-price"], name="by_title")),
        migrations.AddConstraint("Book", models.CheckConstraint(condition=models.Q(price__gte=0), name="price_positive")),
        migrations.AddConstraint("Book", models.UniqueConstraint(fields=["author", "title"], name="one_title")),
    ]
''',
    "fixtures/authors.json": json.dumps([
        {"model": "library.book", "pk": 70, "fields": {"author": 40, "title": "Listed before its author"}},
        {"model": "library.author", "pk": 40, "fields": {"name": "Fay"}},
    ]),
    "fixtures/broken.json": json.dumps([{"model": "library.book", "pk": 1, "fields": {"author": 999, "title": "By nobody"}}]),
    # Each test prints its IDs, except in a parallel run, where they depend on the worker.
    "tests.py": '''
import os
from django.contrib.auth.models import Group, User
from django.core.management import call_command
from django.core.management.color import no_style
from django.db import IntegrityError, connection, transaction
from django.test import TestCase, TransactionTestCase
from .models import Author, Book
MAIN = os.getpid()
def show(test, *values):
    if os.getpid() == MAIN:
        print(test.id(), connection.settings_dict["NAME"], *values)
class Fixtures(TestCase):
    fixtures = ["authors"]
    def test_a_insert(self):
        author = Author.objects.create(name="Gus")
        show(self, author.pk, author.books.create(title="New").pk)
        self.assertEqual(author.pk, 41)
    def test_b_rolled_back(self):
        self.assertFalse(Author.objects.filter(name="Gus").exists())
        self.assertEqual(Author.objects.create(name="Gus").pk, 42)
    def test_c_broken_fixture(self):
        with self.assertRaisesMessage(IntegrityError, "foreign key"), transaction.atomic():
            call_command("loaddata", "broken", verbosity=0)
class FixturesAgain(TestCase):
    """Loading the fixture moves the sequence back, below IDs whose rows were rolled back."""
    fixtures = ["authors"]
    def test_insert(self):
        self.assertEqual(Author.objects.create(name="Gus").pk, 41)
class Rollback(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.user = User.objects.create(username="eve")
    def test_a_delete(self):
        self.client.force_login(self.user)
        show(self, self.user.pk, self.user.delete())
    def test_b_rolled_back(self):
        with self.assertRaises(IntegrityError), transaction.atomic():
            User.objects.create(username="eve")
        show(self, User.objects.create(username="ida").pk)
class ResetAfterRollback(TestCase):
    """The table has never had a committed row."""
    def test_a_insert(self):
        Group.objects.bulk_create([Group(name="readers"), Group(name="writers")])
    def test_b_reset(self):
        with connection.cursor() as c:
            c.execute(*connection.ops.sequence_reset_sql(no_style(), [Group]))
        self.assertEqual(Group.objects.create(name="readers").pk, 1)
class Reset(TransactionTestCase):
    """The sequences restart before each test, and the tables are flushed after it."""
    reset_sequences = True
    def test_a_first(self):
        self.assertEqual(User.objects.create(username="eve").pk, 1)
    def test_b_flushed(self):
        self.assertEqual((Author.objects.count(), Book.objects.count()), (0, 0))
        self.assertEqual((User.objects.create(username="eve").pk, Author.objects.create(name="Gus").pk), (1, 1))
''',
}
temporary = tempfile.TemporaryDirectory()
directory = pathlib.Path(temporary.name)
os.chdir(directory)
for name, text in APP.items():
    path = directory / "library" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
sys.path.insert(0, str(directory))

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "USER": os.environ["PGUSER"],
                           "HOST": os.environ["PGHOST"], "PORT": os.environ["PGPORT"]}},
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions", "django.contrib.sites", "library"],
    TIME_ZONE="UTC", SITE_ID=1, SECRET_KEY="x", PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"])
django.setup()

from django.core.management import call_command
from django.db import connection, transaction, Error, NotSupportedError
from django.db.models import Avg, Count, Exists, F, Max, Sum, Q, Prefetch, Subquery, OuterRef
from django.db.models.functions import Coalesce, Upper

def section(name):
    print("#", name, flush=True)

def failure(what, f):
    try:
        with transaction.atomic():
            print(what, "no error", f())
    except Error as e:
        print(what, type(e).__name__, e.__cause__.sqlstate, e)

def run(*line, **options):
    out = io.StringIO()
    call_command(*line, stdout=out, no_color=True, **options)
    print("$", *line)
    print(re.sub("(?m)^#", "|", out.getvalue()))
    return out.getvalue()

def tables():
    with connection.cursor() as c:
        for t in sorted(connection.introspection.table_names(c)):
            c.execute(f'SELECT count(*) FROM "{t}"')
            print(" ", t, c.fetchone()[0])
        c.execute("SELECT sequencename, data_type, last_value FROM pg_sequences ORDER BY 1")
        print(" ", c.fetchall())

section("a release that requires PostgreSQL 16")
from django.db.backends.postgresql.features import DatabaseFeatures
DatabaseFeatures.minimum_database_version = (16,)
try:
    connection.ensure_connection()
except NotSupportedError as e:
    print(e)
connection.close()
DatabaseFeatures.minimum_database_version = (15,)  # The remedy that the manual gives.

section("connect")
connection.ensure_connection()
print(connection.Database.__name__, connection.pg_version, connection.timezone_name, connection.is_usable())
print({k: getattr(connection.features, k) for k in dir(connection.features) if k.startswith(("supports_", "has_", "can_"))
       and isinstance(getattr(connection.features, k), int)})

section("up")
run("migrate")
run("migrate")
run("showmigrations")
tables()
run("makemigrations", check_changes=True)

section("introspection")
with connection.cursor() as c:
    intro = connection.introspection
    for t in sorted(intro.get_table_list(c)):
        print(t, intro.get_sequences(c, t.name), sorted(intro.get_relations(c, t.name).items()), intro.get_primary_key_columns(c, t.name))
        for column in intro.get_table_description(c, t.name):
            print("  column", tuple(column))
        for name, constraint in sorted(intro.get_constraints(c, t.name).items()):
            print("  constraint", name, constraint)
run("inspectdb")

section("down and up")
run("migrate", "library", "0001")
tables()
run("migrate", "library", "zero")
for app in ("sessions", "sites"):
    run("migrate", app, "zero")
tables()
run("migrate")
tables()

section("rows")
from django.contrib.auth.models import User, Group, Permission
from library.models import Author, Book, Tag
import datetime, uuid
ann = Author.objects.get(name="Ann")
book = ann.books.create(title="Birds", price="12.50", extra={"a": [1, None]}, key=uuid.UUID(int=7), at=datetime.datetime(2024, 2, 29, 12, tzinfo=datetime.timezone.utc))
book.tags.set([Tag.objects.create(word="birds"), Tag.objects.get(word="life")])
print(list(Book.objects.filter(pk=book.pk).values()), list(book.tags.order_by("word").values_list("word", flat=True)))
print(Author.objects.get_or_create(name="Ann")[1], Author.objects.update_or_create(name="Dan", defaults={"born": "1990-01-02"})[1])
print(Book.objects.filter(author__name__in=["Bob", "Cid"]).update(price=F("price") * 2 + 1), Book.objects.filter(extra__pages__gt=1).count(), Book.objects.filter(extra__a__0=1).count())
print(list(Author.objects.annotate(n=Count("books"), total=Coalesce(Sum("books__price"), 0.0, output_field=django.db.models.FloatField())).order_by("-n", "name").values_list("name", "n", "total")))
print(Book.objects.aggregate(Avg("price"), Max("at")), list(Book.objects.dates("at", "month")))
newest = Book.objects.filter(author=OuterRef("pk")).order_by("-id").values("title")[:1]
print(list(Author.objects.annotate(newest=Subquery(newest), loud=Upper("name")).order_by("pk").values_list("loud", "newest")))
print([(a.name, [b.title for b in a.books.all()]) for a in Author.objects.order_by("name").prefetch_related(Prefetch("books", Book.objects.order_by("title")))])
Book.objects.bulk_update([Book(pk=b.pk, title=b.title + "!") for b in Book.objects.all()], ["title"])
print(list(Book.objects.select_related("author").order_by("title").values_list("title", "author__name")))
print(len(Tag.objects.bulk_create([Tag(word="life"), Tag(word="new")], ignore_conflicts=True)), Tag.objects.count())
user = User.objects.create_user("eve", "eve@example.org", "x")
user.groups.add(Group.objects.create(name="readers"))
user.user_permissions.set(Permission.objects.filter(codename__startswith="view"))
print(user.has_perm("library.view_book"), user.has_perm("library.add_book"), user.check_password("x"), User.objects.filter(groups__name="readers").count())
with transaction.atomic():
    print(Author.objects.select_for_update().get(pk=ann.pk).name, list(User.objects.iterator()))
print(list(User.objects.filter(Exists(Group.objects.filter(user=OuterRef("pk"))))), User.objects.filter(last_login__year=2020).exists())
print(list(Permission.objects.select_related("content_type").filter(Q(codename__icontains="BOOK") | Q(name__regex="tag$"))))
print(list(User.objects.filter(id__in=[1, 2, 3]).union(User.objects.filter(username__startswith="z"))), Author.objects.filter(name__iexact="ANN").count())
print(Tag.objects.create(word="Émile").pk, Tag.objects.filter(word__iexact="émile").count(), Tag.objects.filter(word="Émile").delete())

section("errors")
failure("unique", lambda: Author.objects.create(name="Ann"))
failure("two columns", lambda: Book.objects.create(author=ann, title="Birds!"))
failure("check", lambda: Book.objects.create(author=ann, title="Debt", price=-1))
failure("null", lambda: Book.objects.create(author=ann, title=None))
failure("too long", lambda: Author.objects.create(name="x" * 31))
failure("foreign key", lambda: (Book.objects.create(author_id=999, title="By nobody"), connection.check_constraints()))
try:
    with transaction.atomic():
        Author.objects.all().delete()
        print(Author.objects.count(), Book.objects.count())
        raise RuntimeError("back")
except RuntimeError as e:
    print(e, Author.objects.count(), Book.objects.count())

section("dump, delete, load")
book.tags.remove("life") # dumpdata asks for them in no order
out = io.StringIO()
call_command("dumpdata", "library", "sites", indent=1, stdout=out)
print(out.getvalue())
print(ann.delete(), Book.objects.count())
run("flush", interactive=False)
tables()
(directory / "rows.json").write_text(out.getvalue())
run("loaddata", "rows.json", verbosity=0)
tables()
print(Author.objects.create(name="Zoe").pk)

section("sqlsequencereset")
with transaction.atomic():
    print(Author.objects.create(name="Gone").pk)
    transaction.set_rollback(True)
with connection.cursor() as c:
    c.execute(run("sqlsequencereset", "library", "auth"))
print(Author.objects.create(name="Yve").pk)
tables()

def test(*options):
    section(" ".join(("manage.py test",) + options))
    out = io.StringIO()
    with contextlib.redirect_stdout(out), contextlib.redirect_stderr(out):
        try:
            call_command("test", *options)
        finally:
            print(re.sub(r" in [0-9.]+s", "", out.getvalue()), file=sys.__stdout__)
    with connection.cursor() as c:
        c.execute("SELECT datname FROM pg_database WHERE datname ~ %s", [f"^test_{os.environ['PGDATABASE']}(_|$)"])
        print(c.fetchall())

test()
test("--keepdb", "--parallel", "2")
test("--keepdb", "library.tests.Rollback")
connection.close()
