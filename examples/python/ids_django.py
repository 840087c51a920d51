"""Lets Django models take their IDs from ids.py. Copy it unchanged, and leave it where your migrations import it."""
from typing import Any

from django.core import checks
from django.db import NotSupportedError, models
from django.db.models import signals
from django.dispatch import receiver

from ids import nextval

NEW = object()  # stands for an ID until the INSERT allocates it


class SeqdField(models.BigIntegerField):
    """A primary key that behaves like BigAutoField, but gets its values from a sequence in seqd.

    It is not an AutoField, which Django would omit from the INSERT. It allocates nothing before the INSERT, because
    save() tries an UPDATE first if it knows the ID, and would overwrite a row that already has it.
    """

    db_returning = True  # an instance receives the ID of its row, even if an upsert has updated that row

    def __init__(self, sequence: str, **options: Any) -> None:
        super().__init__(**options | {"blank": True, "editable": False})
        self.sequence = sequence

    def deconstruct(self) -> tuple[str, str, list[Any], dict[str, Any]]:
        name, path, _, options = super().deconstruct()
        del options["blank"], options["editable"]
        return name, path, [self.sequence], options

    def check(self, **kwargs: Any) -> list[checks.CheckMessage]:
        errors = [checks.Error(f"SeqdField cannot have a {option}, which would replace its IDs.",
                               hint=f"Remove the option {option}.", obj=self)
                  for option in ("default", "db_default") if option in self.deconstruct()[3]]
        return super().check(**kwargs) + errors

    def pre_save(self, instance: models.Model, add: bool) -> Any:
        value = super().pre_save(instance, add)  # Django 6 calls this twice, so it must not allocate
        return NEW if add and value is None else value

    def get_pk_value_on_save(self, instance: models.Model) -> Any:
        """Takes the place of pre_save, which Django does not call for a fixture."""
        return NEW if vars(instance._state).pop("fixture_without_id", False) else None

    def get_prep_value(self, value: Any) -> Any:
        return None if value is NEW else super().get_prep_value(value)  # a lookup of NEW finds no row

    def get_db_prep_save(self, value: Any, connection: Any) -> Any:
        if value is not NEW:
            return super().get_db_prep_save(value, connection)
        if not connection.features.can_return_columns_from_insert:
            raise NotSupportedError("SeqdField needs a database with INSERT ... RETURNING. "
                                    "Use a BigIntegerField whose default calls ids.nextval")
        return nextval(self.sequence)


@receiver(signals.pre_save)
def mark_fixture(instance: models.Model, raw: bool, **_: Any) -> None:
    """Notes a fixture that needs an ID. Other receivers must still see None as its primary key."""
    if raw and instance.pk is None:
        instance._state.fixture_without_id = True
