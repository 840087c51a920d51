"""A Django model whose primary key comes from ids.py."""
from django.db import models

from ids import nextval


def next_order() -> int:
    return nextval("orders")


class Order(models.Model):
    # Django calls the default when it creates an instance, so bulk_create gets IDs too. If it updates or skips a
    # conflicting row, the instance does not receive that row's ID, so query the row afterward.
    id = models.BigIntegerField(primary_key=True, default=next_order, editable=False)
    item = models.TextField()

    class Meta:
        db_table = "orders"
