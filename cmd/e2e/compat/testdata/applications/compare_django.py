"""Runs the same code on a model with SeqdField and on one with BigAutoField, and compares the outcomes."""
import contextlib
import copy
import types
import unittest
import unittest.mock

from django.core import serializers
from django.core.exceptions import FieldError
from django.db import IntegrityError, NotSupportedError, connection, models, transaction
from django.forms import inlineformset_factory, model_to_dict, modelform_factory, modelformset_factory

import ids
from ids_django import SeqdField


def family(name, field):
    """Returns a model with the given primary key, a child model, a proxy, and a model that refers to it."""
    def model(suffix, base, **fields):
        return type(name + suffix, (base,), {"__module__": "shop.models", **fields})

    order = model("", models.Model, id=field.clone(), item=models.TextField(),
                  code=models.IntegerField(unique=True, null=True, blank=True))
    line = model("Line", models.Model, id=field.clone(), item=models.TextField(),
                 order=models.ForeignKey(order, models.CASCADE, null=True, related_name="lines"))
    proxy = model("Proxy", order, Meta=type("Meta", (), {"proxy": True}))
    return types.SimpleNamespace(Order=order, Rush=model("Rush", order), Line=line, Proxy=proxy)


def load(model, **entry):
    """Loads a fixture, and returns its instance."""
    [loaded] = serializers.deserialize("python", [{"model": model._meta.label, "fields": {"item": "loaded"}, **entry}])
    loaded.save()
    return loaded.object


@contextlib.contextmanager
def raises(error):
    with unittest.TestCase().assertRaises(error), transaction.atomic():
        yield


def unsaved(m):
    order = m.Order(item="a")
    order.full_clean()
    return order.pk, order == m.Order(item="a")


def copies(m):
    template = m.Order(item="a")
    for _ in range(2):
        copy.copy(template).save()
    return m.Order.objects.bulk_create([copy.copy(template) for _ in range(5)], ignore_conflicts=True)


def copy_of_a_row(m):
    order = m.Order.objects.create(item="a")
    order.pk = None
    order.save()
    return order


def save_after_delete(m):
    order = m.Order.objects.create(item="a")
    order.delete()
    order.save()
    return order


def overwrite(m):
    m.Order(id=m.Order.objects.create(item="old").id, item="new").save()


def explicit_ids(m):
    m.Order(id=0, item="a").save()
    return m.Order.objects.create(id=70, item="b"), m.Order.objects.create(item="c")


def child(m):
    rush = m.Rush.objects.create(item="a")
    return rush, rush.id


def child_of_a_row(m):
    m.Rush(pk=m.Order.objects.create(item="old").id, item="new").save()


def bulk_inserts(m):
    return m.Order.objects.bulk_create([m.Order(item="a"), m.Order(id=70, item="b"), m.Order(item="c")], batch_size=1)


def upserts(m):
    m.Order.objects.create(item="old", code=7)
    return m.Order.objects.bulk_create([m.Order(item="new", code=7), m.Order(item="other", code=8)],
                                       update_conflicts=True, unique_fields=["code"], update_fields=["item"])


def fixtures(m):
    return load(m.Order), load(m.Proxy), load(m.Order, pk=1), load(m.Order, pk=70)


def receivers(m):
    def receive(instance, **_):
        seen.append(instance.pk)

    seen = []
    for signal in models.signals.pre_save, models.signals.post_save:
        signal.connect(receive, sender=m.Order)
    return m.Order.objects.create(item="a"), load(m.Order), seen


def get_or_create(m):
    rows = m.Order.objects
    return [way(code=code, defaults={"item": way.__name__})
            for way, code in [(rows.get_or_create, 7), (rows.get_or_create, 7), (rows.update_or_create, 7),
                              (rows.update_or_create, 8)]]


def references(m):
    return m.Line.objects.create(id=70), m.Line.objects.create(id=71, order=m.Order.objects.create(item="a"))


def reference_to_unsaved(m):
    with raises(ValueError):
        m.Line(order=m.Order(item="a")).save()


def update_to_null(m):
    m.Order.objects.create(item="a")
    with raises(IntegrityError):
        m.Order.objects.update(id=None)


def added_to_empty_table(m):
    with connection.schema_editor() as editor:
        editor.remove_field(m.Line, m.Line._meta.pk)
        editor.add_field(m.Line, m.Line._meta.pk)
    return m.Line.objects.create()


def forms(m):
    order = modelform_factory(m.Order, fields="__all__")({"id": 70, "item": "a"}).save()
    data = {"form-TOTAL_FORMS": 2, "form-INITIAL_FORMS": 1,
            "form-0-id": order.id, "form-0-item": "b", "form-1-item": "c"}
    formset = modelformset_factory(m.Order, fields="__all__")(data)
    assert formset.is_valid(), formset.errors
    return formset.save(), list(inlineformset_factory(m.Order, m.Line, fields="__all__")(instance=order)[0].fields)


def collisions(m):
    """Every insert gets the ID of an imported row, and must fail. So must a second attempt with the same instance."""
    m.Order.objects.bulk_create(m.Order(id=i, item="imported") for i in range(1, 20))
    order, duplicate = m.Order(item="a"), m.Order.objects.get(id=19)
    duplicate.pk, duplicate.item = None, "a"
    for insert in (
        order.save,
        order.save,
        duplicate.save,
        m.Rush(item="a").save,
        lambda: load(m.Order),
        lambda: m.Order.objects.bulk_create([order]),
        lambda: m.Order.objects.get_or_create(item="a"),
    ):
        with raises(IntegrityError):
            insert()


def dictionary(m):
    return "id" in model_to_dict(m.Order.objects.create(item="a"))


def added_to_rows(m):
    m.Line.objects.create()
    connection.check_constraints()  # A deferred check would block ALTER TABLE.
    return added_to_empty_table(m)


def listed_in_form(m):
    modelform_factory(m.Order, fields=["id"])


def without_returning(m):
    with unittest.mock.patch.object(connection.features, "can_return_columns_from_insert", False):
        m.Order.objects.bulk_create([m.Order(item="a")], ignore_conflicts=True)


SAME = [unsaved, copies, copy_of_a_row, save_after_delete, overwrite, explicit_ids, child, child_of_a_row, bulk_inserts,
        upserts, fixtures, get_or_create, references, reference_to_unsaved, update_to_null, forms, collisions,
        receivers, added_to_empty_table]

# examples/README.md names these differences. Each has its result with SeqdField.
DIFFERENT = {dictionary: False, listed_in_form: FieldError, added_to_rows: IntegrityError,
             without_returning: NotSupportedError}


def keys(value):
    """Replaces the instances in a result with their primary keys."""
    if isinstance(value, (list, tuple)):
        return [keys(v) for v in value]
    return value.pk if isinstance(value, models.Model) else value


@transaction.atomic
def outcome(scenario, m):
    """Returns a scenario's result or the class of its error, and the rows that it leaves. The IDs start at 1."""
    with connection.schema_editor() as editor:
        for model in m.Order, m.Rush, m.Line:
            editor.create_model(model)

    ids.sequences["compared"] = ids.Sequence("compared")
    ids.sequences["compared"].cache.extend(range(1, 1000))
    try:
        with transaction.atomic():
            result = keys(scenario(m))
    except Exception as e:
        if scenario in SAME:
            raise
        result = type(e)

    rows = [list(model.objects.order_by("pk").values_list()) for model in vars(m).values()]
    transaction.set_rollback(True)
    return result, rows


def compare():
    plain = family("Plain", models.BigAutoField(primary_key=True))
    seqd = family("Seqd", SeqdField("compared", primary_key=True))
    assert seqd.Order._meta.pk.check() == []
    [error] = family("Default", SeqdField("compared", primary_key=True, default=1)).Order._meta.pk.check()
    assert error.hint == "Remove the option default."

    for scenario in [*SAME, *DIFFERENT]:
        got, ordinary = outcome(scenario, seqd), outcome(scenario, plain)
        as_documented = got == ordinary if scenario in SAME else got[0] == DIFFERENT[scenario] != ordinary[0]
        if not as_documented:
            print(f"{scenario.__name__}: {got} with SeqdField, and {ordinary} with BigAutoField")
