"""A pytest plugin that selects tests by name and prints their results for ../pytest.go."""
import json
import re
import sys

import pytest

reports = []  # of the setup, the call and the teardown of the current test
group_parameters = False


def name_of(nodeid):
    """Returns a test's name without the server version, which SQLAlchemy appends to the names of classes."""
    if group_parameters:
        nodeid = nodeid.partition("[")[0]
    return re.sub(r"_postgresql\+[^:]*", "", nodeid)


def emit(nodeid, status="", output=""):
    event = json.dumps({"Test": name_of(nodeid), "Status": status, "Output": output})
    print("\nsuites-event: " + event, file=sys.stdout, flush=True)


def pytest_addoption(parser):
    parser.addoption("--selection", help="a file with the names of the tests to run, one on each line")
    parser.addoption("--group-parameters", action="store_true", help="treat the cases of a test as its subtests")


def pytest_configure(config):
    global group_parameters
    group_parameters = config.option.group_parameters


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(config, items):
    yield
    if config.option.selection:
        with open(config.option.selection) as file:
            selected = set(file.read().split("\n"))
        items[:] = [item for item in items if name_of(item.nodeid) in selected]


def pytest_collection_finish(session):
    if session.config.option.collectonly:
        for item in session.items:
            emit(item.nodeid)


def pytest_runtest_logstart(nodeid):
    reports.clear()
    emit(nodeid)


def pytest_runtest_logreport(report):
    reports.append(report)


def pytest_runtest_logfinish(nodeid):
    failures = [r for r in reports if r.failed]
    if failures:
        summary = "".join(getattr(getattr(r.longrepr, "reprcrash", None), "message", "") + "\n" for r in failures)
        emit(nodeid, "failed", summary + "".join(r.longreprtext + "\n" for r in failures))
    else:
        emit(nodeid, "skipped" if any(r.skipped for r in reports) else "passed")
