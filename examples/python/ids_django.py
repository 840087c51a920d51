"""Lets Django models take their IDs from ids.py. Copy it unchanged, and leave it where your migrations import it."""
from typing import Any

from django.db import NotSupportedError, models
from django.db.models.sql.compiler import SQLInsertCompiler

from ids import nextval


class SeqdField(models.BigIntegerField):
    """A primary key that behaves like BigAutoField, but gets its values from a sequence in seqd.

    It is not an AutoField, which Django would omit from the INSERT. It has no default and no get_pk_value_on_save,
    because copies of an instance would share the ID, and save() would overwrite a row that already has it.
    """

    db_returning = True  # an instance receives the ID of its row, even if an upsert has updated that row

    def __init__(self, sequence: str, **options: Any) -> None:
        super().__init__(**options | {"blank": True, "editable": False})
        self.sequence = sequence

    def deconstruct(self) -> tuple[str, str, list[Any], dict[str, Any]]:
        name, path, _, options = super().deconstruct()
        del options["blank"], options["editable"]
        return name, path, [self.sequence], options

    def get_db_prep_save(self, value: Any, connection: Any) -> Any:
        """Replaces a missing ID. Unlike pre_save, this also runs for a fixture, and only once for each row."""
        return MissingId(self.sequence) if value is None else super().get_db_prep_save(value, connection)


class MissingId:
    """Becomes a new ID in an INSERT. It stays NULL in an UPDATE, which must fail instead of renumbering a row."""

    def __init__(self, sequence: str) -> None:
        self.sequence = sequence

    def as_sql(self, compiler: Any, connection: Any) -> tuple[str, list[int]]:
        if not isinstance(compiler, SQLInsertCompiler):
            return "NULL", []
        if not connection.features.can_return_columns_from_insert:
            raise NotSupportedError("SeqdField needs a database with INSERT ... RETURNING. "
                                    "Use a BigIntegerField whose default calls ids.nextval")
        return "%s", [nextval(self.sequence)]
