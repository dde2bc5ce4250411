"""A TCP relay that adds a round-trip time, for kernels without netem.

It runs in threads of the measuring program, so its CPU time is charged to no store.
"""

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable

Pieces = queue.Queue[tuple[float, bytes]]  # each with the time at which it is due; an empty one is the end
MAX_PIECES = 1024
PIECE_BYTES = 1 << 16


def _spawn(work: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def _receive(source: socket.socket, pieces: Pieces, delay_s: float) -> None:
    with contextlib.suppress(OSError):
        while piece := source.recv(PIECE_BYTES):
            pieces.put((time.monotonic() + delay_s, piece))
    pieces.put((time.monotonic() + delay_s, b""))


def _send(pieces: Pieces, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        for due, piece in iter(pieces.get, None):
            time.sleep(max(due - time.monotonic(), 0))
            if not piece:
                return target.shutdown(socket.SHUT_WR)
            target.sendall(piece)


def _accept(listener: socket.socket, server: tuple[str, int], delay_s: float) -> None:
    with contextlib.suppress(OSError):
        while True:
            ends = listener.accept()[0], socket.create_connection(server)
            for source, target in ends, ends[::-1]:
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                pieces: Pieces = queue.Queue(MAX_PIECES)
                _spawn(_receive, source, pieces, delay_s)
                _spawn(_send, pieces, target)


def start(host: str, port: int, round_trip_s: float) -> int:
    """Returns another port of that local address, which leads to `port` until the program ends."""
    listener = socket.create_server((host, 0))
    _spawn(_accept, listener, (host, port), round_trip_s / 2)
    return int(listener.getsockname()[1])
