from django.db import migrations, models

KEY = {"auto_created": True, "primary_key": True, "serialize": False, "verbose_name": "ID"}


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Customer", [("id", models.AutoField(**KEY))]),
        migrations.CreateModel("Order", [
            ("id", models.BigAutoField(**KEY)),
            ("customer", models.ForeignKey("shop.customer", models.CASCADE)),
        ]),
        # Many applications began with integer keys.
        migrations.AlterField("Customer", "id", models.BigAutoField(**KEY)),
    ]
