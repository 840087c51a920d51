"""Django's migrate: the contrib apps and an app of its own up, back to zero, and up again; then models with rows."""
import io, os, pathlib, sys, tempfile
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
        constraints = [models.CheckConstraint(check=models.Q(price__gte=0), name="price_positive"),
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
        migrations.CreateModel("Author", [("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")), ("name", models.CharField(max_length=20))]),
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
        migrations.AlterField("Author", "name", models.CharField(max_length=30, unique=True)),
        migrations.AddField("Author", "born", models.DateField(null=True)),
        migrations.CreateModel("Tag", [("word", models.SlugField(primary_key=True))]),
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
        migrations.AddConstraint("Book", models.CheckConstraint(check=models.Q(price__gte=0), name="price_positive")),
        migrations.AddConstraint("Book", models.UniqueConstraint(fields=["author", "title"], name="one_title")),
    ]
''',
}
directory = pathlib.Path(tempfile.mkdtemp())
for name, text in APP.items():
    path = directory / "library" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
sys.path.insert(0, str(directory))

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "USER": os.environ["PGUSER"],
                           "HOST": os.environ["PGHOST"], "PORT": os.environ["PGPORT"]}},
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions", "django.contrib.sites", "library"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True, TIME_ZONE="UTC", SITE_ID=1, SECRET_KEY="x", PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"])
django.setup()

from django.core.management import call_command
from django.db import connection, transaction, IntegrityError, DataError
from django.db.models import Avg, Count, F, Max, Sum, Q, Prefetch, Subquery, OuterRef
from django.db.models.functions import Coalesce, Upper

def section(name):
    print("#", name, flush=True)

def failure(what, f):
    try:
        with transaction.atomic():
            print(what, "no error", f())
    except (IntegrityError, DataError) as e:
        print(what, type(e).__name__, e.__cause__.pgcode, e)

def run(*line, **options):
    out = io.StringIO()
    call_command(*line, stdout=out, no_color=True, **options)
    print("$", *line)
    print(out.getvalue())

def tables():
    with connection.cursor() as c:
        for t in sorted(connection.introspection.table_names(c)):
            c.execute(f'SELECT count(*) FROM "{t}"')
            print(" ", t, c.fetchone()[0])
        c.execute("SELECT sequencename, last_value FROM pg_sequences ORDER BY 1")
        print(" ", c.fetchall())

section("up")
run("migrate")
run("migrate")
run("showmigrations")
tables()
run("makemigrations", check_changes=True, dry_run=True)

section("down and up")
run("migrate", "library", "0001")
tables()
run("migrate", "library", "zero")
for app in ("auth", "sessions", "sites", "contenttypes"):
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
    print(Author.objects.select_for_update().get(pk=ann.pk).name)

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
os.chdir(directory)
run("loaddata", "rows.json", verbosity=0)
tables()
print(Author.objects.create(name="Zoe").pk)
run("migrate", "library", "zero", verbosity=0)
tables()
connection.close()
