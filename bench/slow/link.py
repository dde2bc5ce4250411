"""A distant address for this network namespace, on kernels without netem.

A TUN device returns each packet after a delay, with its addresses exchanged. Whoever connects to FAR therefore reaches
a local server, and seems to it to come from FAR. The exchange changes no checksum.
"""

import collections
import contextlib
import ctypes
import fcntl
import multiprocessing
import os
import select
import socket
import statistics
import struct
import subprocess
import time
from collections.abc import Iterator

NEAR, FAR = "10.98.0.1", "10.98.0.2"
DEVICE = "distant"
MTU = 65000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
PR_SET_TIMERSLACK = 29


def _reflect(device: int, delay_s: float) -> None:
    ctypes.CDLL(None).prctl(PR_SET_TIMERSLACK, 1)
    os.nice(-20)
    queue: collections.deque[tuple[float, bytes]] = collections.deque()  # TCP's windows bound it
    while True:
        if select.select([device], [], [], max(queue[0][0] - time.monotonic(), 0) if queue else None)[0]:
            packet = os.read(device, MTU)
            if packet[0] >> 4 == 4:
                queue.append((time.monotonic() + delay_s, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))
        while queue and queue[0][0] <= time.monotonic():
            os.write(device, queue.popleft()[1])


@contextlib.contextmanager
def _reflecting(device: int, delay_s: float) -> Iterator[None]:
    process = multiprocessing.get_context("fork").Process(target=_reflect, args=(device, delay_s))
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()


def _measure_round_trip_s() -> float:
    times = []
    with socket.socket(type=socket.SOCK_DGRAM) as echo:
        echo.bind((NEAR, 0))
        echo.settimeout(10)
        for _ in range(100):
            begun = time.monotonic()
            echo.sendto(b"x", (FAR, echo.getsockname()[1]))
            echo.recv(1)
            times.append(time.monotonic() - begun)
    return 2 * statistics.median(times)


@contextlib.contextmanager
def distant(round_trip_s: float) -> Iterator[float]:
    """Yields the measured round-trip time."""
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
        subprocess.run(["ip", "address", "add", NEAR, "peer", FAR, "dev", DEVICE], check=True)
        subprocess.run(["ip", "link", "set", DEVICE, "mtu", str(MTU), "up"], check=True)
        with _reflecting(device.fileno(), round_trip_s / 2):
            excess_s = _measure_round_trip_s() - round_trip_s
        with _reflecting(device.fileno(), (round_trip_s - excess_s) / 2):
            yield _measure_round_trip_s()
