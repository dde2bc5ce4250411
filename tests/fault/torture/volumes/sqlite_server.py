"""sqlite_server.py DATABASE PORT: answers each line of SQL with a line of JSON, which has the rows or the error."""

import json
import signal
import socketserver
import sqlite3
import sys


class Session(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        database = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60)
        database.executescript("pragma synchronous=full; pragma wal_autocheckpoint=50")
        for line in self.rfile:
            answer: object
            try:
                answer = [list(map(str, row)) for row in database.execute(line.decode())]
            except sqlite3.Error as error:
                answer = str(error)
            self.wfile.write(json.dumps(answer).encode() + b"\n")


if __name__ == "__main__":
    keeper = sqlite3.connect(sys.argv[1])
    keeper.execute("pragma journal_mode=wal")  # two sessions that both tried it could fail each other
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    socketserver.ThreadingTCPServer.daemon_threads = True
    socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[2])), Session).serve_forever()
