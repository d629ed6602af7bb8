"""Inserts rows on every server that accepts writes, and prints each acknowledged commit as a line of JSON.

Each server has its own thread. A server that hangs therefore cannot delay the first write to its successor, and a deposed
leader that still acknowledges commits is noticed.
"""
import itertools
import json
import os
import sys
import threading
import time
from contextlib import closing

import psycopg2


def write(server):
    ids = (f"{server}-{number}" for number in itertools.count())
    while True:
        try:
            with closing(psycopg2.connect(host=server, user="postgres", connect_timeout=10, keepalives_idle=5)) as connection:
                connection.autocommit = True
                cursor = connection.cursor()
                while True:
                    cursor.execute("SELECT pg_is_in_recovery()")
                    if not cursor.fetchone()[0]:
                        row = next(ids)
                        cursor.execute("INSERT INTO writes VALUES (%s)", [row])
                        commit = {"id": row, "server": server, "seconds": time.monotonic()}
                        # A single system call keeps the threads' lines apart.
                        os.write(1, f"{json.dumps(commit)}\n".encode())
                    time.sleep(0.2)
        except psycopg2.Error as error:
            print(server, error, file=sys.stderr)
            time.sleep(1)


for name in sys.argv[1:]:
    threading.Thread(target=write, args=[name]).start()
