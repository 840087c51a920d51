import io
import sys
from unittest import mock

from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import TestCase, TransactionTestCase

from .models import Customer, Order


class Rollback(TestCase):
    def test_ids(self):
        order = Order.objects.create(customer=Customer.objects.create())
        self.assertGreater(min(order.pk, order.customer_id), 2**53)
        self.assertGreater(abs(order.pk - order.customer_id), 10**6)
        self.assertTrue(10**5 < User.objects.create().pk < 2**31)

    def test_no_missing_migration(self):
        call_command("makemigrations", "--check", "--dry-run", verbosity=0)
        call_command("migrate", "--check", verbosity=0)


# Django runs the classes of this kind last, in this order.
class Flush(TransactionTestCase):
    def test_flush_keeps_the_range(self):
        call_command("flush", interactive=False, verbosity=0)
        first = Customer.objects.create().pk
        call_command("flush", interactive=False, verbosity=0)
        self.assertEqual(Customer.objects.create().pk, first)
        self.assertGreater(first, 2**53)


class Fixtures(TransactionTestCase):
    def test_ids_continue_after_the_fixture(self):
        with mock.patch.object(sys, "stdin", io.StringIO('[{"model": "shop.customer", "pk": 7, "fields": {}}]')):
            call_command("loaddata", "-", format="json", verbosity=0)
        order = Order.objects.create(customer=Customer.objects.create())
        self.assertEqual(order.customer_id, 8)
        self.assertGreater(order.pk, 2**53)

    def test_later_tests_continue_there(self):
        self.assertEqual(Customer.objects.create().pk, 9)


class Reset(TransactionTestCase):
    reset_sequences = True

    def test_ids_start_at_one(self):
        self.assertEqual(Customer.objects.create().pk, 1)
