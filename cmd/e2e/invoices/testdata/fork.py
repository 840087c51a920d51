"""Runs a script in a new process for each connection to a socket, which saves importing psycopg each time.

Usage: fork.py SOCKET SCRIPT. A client sends $SOCKETS and the arguments on one line. It receives the process ID, the
script's output, and "exit STATUS" unless the process is killed.
"""
import os
import runpy
import signal
import socket
import sys
import traceback

import psycopg  # noqa: F401

address, script = sys.argv[1:]
sys.path[0] = os.path.dirname(script)
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
listener = socket.create_server(address, family=socket.AF_UNIX)
print("ready", flush=True)
while True:
    client, _ = listener.accept()
    if os.fork() == 0:
        break
    client.close()

os.dup2(client.fileno(), 1)
os.dup2(client.fileno(), 2)
print(os.getpid(), flush=True)
os.environ["SOCKETS"], *sys.argv[1:] = client.makefile().readline().split()


def leave(status, _exit=os._exit):
    print("exit", status, flush=True)
    _exit(status)


os._exit = leave
status = 0
try:
    runpy.run_path(script, run_name="__main__")
except BaseException:
    traceback.print_exc()
    status = 1
leave(status)
