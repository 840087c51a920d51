"""Drives a Python model of docs/applications.md, before a fork and in both processes after it."""
import ctypes
import gc
import itertools
import os
import signal
import sys
import threading
import types

import ids

# psycopg cancels its statement after a KeyboardInterrupt, but not after the exception with which a job's time runs out.
interrupts = itertools.cycle([TimeoutError, KeyboardInterrupt])


def interrupt(*_):
    print("done", flush=True)
    raise next(interrupts)("interrupted")


def fork_with_reused_pid():
    parent = os.getpid()
    if (child := fork_without_hooks()) == 0:
        ids.os = types.SimpleNamespace(**{**vars(os), "getpid": lambda: parent})
    return child


def fork_into_namespace():
    """Imitates process 1 forking into a new PID namespace, where the child has the same two process IDs."""
    pid, ppid = os.getpid(), os.getppid()
    if (child := os.fork()) == 0:
        ids.os = types.SimpleNamespace(**{**vars(os), "getpid": lambda: pid, "getppid": lambda: ppid})
    return child


def fork_without_hooks():
    assert threading.active_count() == 1, "a remaining thread can deadlock the child's interpreter"
    return ctypes.PyDLL(None).fork()


FORKS = {
    "fork": os.fork,
    "fork-with-reused-pid": fork_with_reused_pid,
    "fork-without-hooks": fork_without_hooks,
    "fork-into-namespace": fork_into_namespace,
}


def in_child(fork, work):
    if (child := fork()) == 0:
        work()
        gc.collect()
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0


def check_prefetching():
    """Checks that no refill runs in the background where a fork would not survive it."""
    for module, contents, want in (
        ("uwsgi", {"worker_id": lambda: 0}, False),
        ("uwsgi", {"worker_id": lambda: 1}, True),
        ("uwsgi", {}, True),  # a project's directory of that name
        ("gevent.threading", {}, False),
    ):
        sys.modules[module] = types.SimpleNamespace(**contents)
        sequence = ids.Sequence("orders")
        sequence.cache.append(0)
        sequence.nextval()
        del sys.modules[module]
        assert (sequence.thread.ident is not None) == want, (module, want)
        if want:
            sequence.thread.join()


def play(name, add, add_many, commands, before_fork=lambda: None, in_fork=lambda: None):
    """add inserts items. add_many inserts them at once, rolls back, and returns the objects and the rows."""
    def attempt(*items):
        try:
            add(*items)
        except (Exception, KeyboardInterrupt) as e:
            print(getattr(e, "orig", e), flush=True)

    def add_six():
        for items in [name], ["refused"], [name, name, name], ["refused"]:
            attempt(*items)

    check_prefetching()
    add_six()
    before_fork()
    child = os.fork()
    add_six()
    if not child:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0

    signal.signal(signal.SIGUSR1, interrupt)
    print("done", flush=True)
    for line in sys.stdin:
        command, sequence = line.split()
        ids.sequences["orders"] = ids.sequences.setdefault(sequence, ids.Sequence(sequence))
        if command in FORKS:
            before_fork()
            in_child(FORKS[command], lambda: None)
            in_child(FORKS[command], lambda: (add(name), in_fork()))
        elif command == "take-500":
            for _ in range(500):
                ids.nextval("orders")
        elif command in commands:
            commands[command]()
        else:
            attempt(command)

        if sequence.endswith("shuffled"):  # Each object must have the ID of its own row.
            objects, rows = add_many([f"many {i}" for i in range(10)])
            assert len(objects) == 10 and objects == rows, (objects, rows)
        print("done", flush=True)
