"""Drives a Python model of docs/applications.md, before a fork and in both processes after it."""
import os
import sys

import ids


def play(name, add, add_many, disconnect):
    """add inserts items. add_many inserts them at once, rolls back, and returns the objects and the rows."""
    def attempt(*items):
        try:
            add(*items)
        except Exception as e:
            print(getattr(e, "orig", e), flush=True)

    def add_six():
        for items in [name], ["refused"], [name, name, name], ["refused"]:
            attempt(*items)

    add_six()
    disconnect()
    child = os.fork()
    add_six()
    if not child:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0

    print("done", flush=True)
    for line in sys.stdin:
        item, sequence = line.split()
        ids.sequences["orders"] = ids.sequences.setdefault(sequence, ids.Sequence(sequence))
        attempt(item)
        if sequence.endswith("shuffled"):  # Each object must have the ID of its own row.
            objects, rows = add_many([f"many {i}" for i in range(10)])
            assert len(objects) == 10 and objects == rows, (objects, rows)
        print("done", flush=True)
