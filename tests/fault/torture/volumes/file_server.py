"""The service `files`, which relies on close(2) where a database would sync.

It answers each line with a line of JSON, as sqlite_server.py does. An empty line asks for the entries. Any other is an
entry, which it appends to a file that it then closes. Before that, a Program (closes/program.py) makes its next calls.
"""

import json
import os
import pathlib
import random
import signal
import socketserver
import sys
import threading

from ..closes.program import Program
from ..hdfs.history import History
from .connections import HOST, Rows

LABEL = "files"  # also the Program's directory
ENTRY_BYTES = 256
CALLS_PER_ENTRY = 2


class Store:
    def __init__(self, data: str, history: str, machine: int) -> None:
        self._ledger = pathlib.Path(data, "ledger")
        self._ledger.touch()
        os.makedirs(f"{data}/{LABEL}", exist_ok=True)
        self._program = Program(History(history, machine), f"{data}/{LABEL}", LABEL, str(machine), random.Random(),
                                chowns=True)
        self._turn = threading.Lock()

    def ask(self, entry: str) -> Rows:
        """An entry that a takeover has cut short does not count, and is overwritten."""
        with self._turn, self._ledger.open("r+b") as ledger:
            count = ledger.seek(0, os.SEEK_END) // ENTRY_BYTES
            if not entry:
                ledger.seek(0)
                return [[ledger.read(ENTRY_BYTES).decode().strip()] for _ in range(count)]
            for _ in range(CALLS_PER_ENTRY):
                self._program.step()
            ledger.seek(count * ENTRY_BYTES)
            ledger.write(entry.ljust(ENTRY_BYTES).encode())
        return []


def main() -> None:
    store = Store(os.environ["DATA"], os.environ["HISTORY"], int(os.environ["MACHINE"]))

    class Session(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            for line in self.rfile:
                answer: Rows | str
                try:
                    answer = store.ask(line.decode().strip())
                except OSError as error:
                    answer = str(error)
                self.wfile.write(json.dumps(answer).encode() + b"\n")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    socketserver.ThreadingTCPServer.daemon_threads = True
    socketserver.ThreadingTCPServer((HOST, int(os.environ["PORT"])), Session).serve_forever()


if __name__ == "__main__":
    main()
