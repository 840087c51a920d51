"""Usage: series.py MODULE HOST PORT REPEATS SQL..."""
import importlib
import sys

module, host, port, repeats, *statements = sys.argv[1:]
connection = importlib.import_module(module).connect(host=host, port=port, user="postgres", dbname="postgres")
for sql in statements:
    for _ in range(int(repeats)):
        connection.cursor().execute(sql, ["s", 100])
