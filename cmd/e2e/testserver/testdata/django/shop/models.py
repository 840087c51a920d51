from django.db import models


class Customer(models.Model):
    pass


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.CASCADE)
