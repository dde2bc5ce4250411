"""Plain TCP streams from memory to memory: what the links and this machine's processors allow."""

import concurrent.futures
import contextlib
import itertools
import socket
import time

from .scenes import KIB, Route
from .topology import Topology

BLOCK_BYTES = 256 * KIB
SILENCE_SECONDS_MAX = 120


def _connect(topology: Topology, source: str, target: str) -> tuple[socket.socket, socket.socket]:
    with topology.socket_on(target) as listener:
        listener.bind((topology.addresses[target], 0))
        listener.listen()
        sender = topology.socket_on(source)
        sender.settimeout(SILENCE_SECONDS_MAX)
        sender.connect(listener.getsockname())
        receiver = listener.accept()[0]
        receiver.settimeout(SILENCE_SECONDS_MAX)
        return sender, receiver


def _relay(source: socket.socket | None, target: socket.socket | None, size: int) -> None:
    block = memoryview(bytearray(BLOCK_BYTES))
    while size > 0:
        count = source.recv_into(block) if source else min(size, BLOCK_BYTES)
        if count == 0:
            raise RuntimeError("a TCP stream of the baseline ended early")
        if target:
            target.sendall(block[:count])
        size -= count


def _close(end: socket.socket) -> None:
    with end, contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)  # wakes its thread if the run is interrupted


def bytes_per_s(topology: Topology, routes: list[Route], total_bytes: int) -> float:
    """Divides the bytes among the routes, and sends along all of them at once."""
    size = total_bytes // len(routes)
    with concurrent.futures.ThreadPoolExecutor(sum(map(len, routes))) as threads, contextlib.ExitStack() as stack:
        relays: list[tuple[socket.socket | None, socket.socket | None]] = []
        for route in routes:
            incoming = None
            for source, target in itertools.pairwise(route):
                sender, receiver = _connect(topology, source, target)
                stack.callback(_close, sender)
                stack.callback(_close, receiver)
                relays.append((incoming, sender))
                incoming = receiver
            relays.append((incoming, None))
        start = time.monotonic()
        for relay in [threads.submit(_relay, *ends, size) for ends in relays]:
            relay.result()
        seconds = time.monotonic() - start
    return size * len(routes) / seconds
