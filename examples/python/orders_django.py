"""A Django model whose primary key comes from seqd. It needs ids.py and ids_django.py."""
from django.db import models

from ids import nextval
from ids_django import SeqdField


class Order(models.Model):
    id = SeqdField("orders", primary_key=True)
    item = models.TextField()

    class Meta:
        db_table = "orders"


def next_order() -> int:
    """Returns an ID before its order is saved. Migrations from seqd 0.9.0 and earlier import this function."""
    return nextval("orders")
