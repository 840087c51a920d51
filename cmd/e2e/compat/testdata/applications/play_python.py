"""Drives a Python model of docs/applications.md, before a fork and in both processes after it."""
import _thread
import ctypes
import gc
import itertools
import os
import signal
import sys
import threading
import time
import types
import unittest.mock

import ids

# No deadline may depend on the clocks that freezegun stops.
ids.time = types.SimpleNamespace(**{**vars(time), "time": lambda: 0, "monotonic": lambda: 0})

# A job's time runs out with an Exception, but Ctrl-C raises a BaseException.
interrupts = itertools.cycle([TimeoutError, KeyboardInterrupt])


def interrupt(*_):
    print("done", flush=True)
    raise next(interrupts)("interrupted")


def await_tasks():
    while _thread._count():
        time.sleep(0.001)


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
    assert _thread._count() == 0, "a remaining thread can deadlock the child's interpreter"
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
        refill = sequence.refill
        sequence.cache.append(0)
        sequence.nextval()
        del sys.modules[module]
        assert refill.prefetching == want, (module, want)
        if want:
            sequence.nextval()


def interrupted_after(steps, call):
    """Raises an exception in call after so many bytecode instructions, and reports whether call had that many."""
    def trace(frame, event, _):
        nonlocal steps
        # psycopg, for example, would respond to Ctrl-C by waiting for a node that may be frozen.
        assert frame.f_code.co_filename == ids.__file__, f"a signal can interrupt {frame.f_code}"
        frame.f_trace_opcodes = True
        if event == "opcode" and (steps := steps - 1) == 0:
            raise KeyboardInterrupt
        return trace

    sys._getframe().f_trace_opcodes = True  # Python 3.12 needs this before settrace.
    sys.settrace(trace)
    try:
        call()
    except KeyboardInterrupt:
        return True
    finally:
        sys.settrace(None)
    return False


def interrupt_everywhere(name):
    """Interrupts a call at each of its instructions in turn. Another thread must then get a new ID."""
    for cache, uncached in ([], False), ([0], False), ([], True):
        sequence = ids.Sequence(name)
        sequence.uncached = uncached
        values = []
        for steps in itertools.count(1):
            await_tasks()
            sequence.cache.clear()
            sequence.cache.extend(cache)
            # In a thread of its own, an interrupted exception handler does not clutter later tracebacks.
            if not ids.Task(interrupted_after, steps, sequence.nextval).result():
                break

            other = threading.Thread(target=lambda: values.extend(sequence.nextval() for _ in range(2)), daemon=True)
            other.start()
            other.join(60)
            assert not other.is_alive(), f"a thread hangs after an interrupt at instruction {steps}"

        values = [value for value in values if value != 0]
        assert len(values) == len(set(values)) > 20, values


def check_refill_outcomes():
    """Checks that a caller gets the error of the refill that it waited for, even if the next one has succeeded."""
    sequence = ids.Sequence("orders")
    sequence.seqd.query = unittest.mock.Mock(side_effect=[ValueError("first"), (1, 1)])

    def overtaken(refill):  # The tasks of other callers run first.
        ids.Sequence.fill(sequence, refill)
        ids.Sequence.fill(sequence, sequence.refill)
        ids.Sequence.fill(sequence, refill)

    sequence.fill = overtaken
    unittest.TestCase().assertRaisesRegex(ValueError, "first", sequence.nextval)
    assert list(sequence.cache) == [1] and sequence.seqd.query.call_count == 2


def check_stuck_connect():
    """Checks that a call moves on if connecting never ends, as when freezegun disables connect_timeout."""
    seqd, released, wait = ids.Seqd(), threading.Event(), ids.Task.wait

    def expire_once(task, timeout=-1):
        if timeout < 0:
            return wait(task)
        ids.Task.wait = wait
        del seqd.connect  # The next attempt works.
        return False

    seqd.connect = released.wait
    ids.Task.wait = expire_once
    assert seqd.query("SELECT 1") == (1,)

    seqd.disconnect()
    released.set()
    await_tasks()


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
    check_refill_outcomes()
    check_stuck_connect()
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
        elif command == "interrupt-everywhere":
            interrupt_everywhere(sequence)
        elif command in commands:
            commands[command]()
        else:
            attempt(command)

        if sequence.endswith("shuffled"):  # Each object must have the ID of its own row.
            objects, rows = add_many([f"many {i}" for i in range(10)])
            assert len(objects) == 10 and objects == rows, (objects, rows)
        print("done", flush=True)
