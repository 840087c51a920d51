"""Django with the minimum version of its next release. The argument turns server-side binding on or off."""
import sys
import django
from django.conf import settings
from django.db.backends.postgresql.features import DatabaseFeatures

DatabaseFeatures.minimum_database_version = (16,)
settings.configure(INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth"], DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "OPTIONS": {"server_side_binding": sys.argv[1] == "on"}}})
django.setup()

from django.core.management import call_command
from django.db import connection, models
from django.db.models import AnyValue, F, Value
from django.db.models.functions import JSONArray, JSONObject, Lower


class Item(models.Model):
    name = models.TextField()
    size = models.IntegerField(null=True)
    extra = models.JSONField(db_default=JSONObject(tags=JSONArray(Value("new"))))

    class Meta:
        app_label, db_table = "shop", "item_" + sys.argv[1]


call_command("migrate", verbosity=0)
with connection.schema_editor() as editor:
    editor.create_model(Item)
assert Item.objects.create(name="Pen").extra == {"tags": ["new"]}
for expression, want in [
    (JSONObject(), {}),
    (JSONArray(), []),
    (JSONObject(name=Lower("name"), size="size", text=Value("x"), n=Value(1)), {"name": "pen", "size": None, "text": "x", "n": 1}),
    (JSONArray("name", "size", JSONObject(a=F("extra"))), ["Pen", None, {"a": {"tags": ["new"]}}]),
    (JSONObject(**{f"k{i}": Value(i) for i in range(60)}), {f"k{i}": i for i in range(60)}),
]:
    got = Item.objects.annotate(j=expression).get().j
    assert got == want, (got, want)
assert Item.objects.annotate(j=JSONObject(a="name")).filter(j__a="Pen").order_by("j").count() == 1
assert Item.objects.update(extra=JSONArray("id")) == 1
assert Item.objects.aggregate(x=AnyValue("name")) == {"x": "Pen"}
print("passed on", connection.pg_version)
