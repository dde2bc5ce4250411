"""The rows of bench/run on a chunkserver with a million replicas: the space that small ones take, and its start.

A start lasts from the launch of the process until it serves. The file contents that it may read are dropped from the
page cache first; the kernel's caches of names and inodes stay as they are.
"""

import contextlib
import os
import pathlib
import re
import signal
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from programs import BUILD, say
from result import Result
from scratch import uninterrupted

TARGETS = ("picket-replicas", "picket-fleet")
REPLICAS = 1_000_000
REPLICA_BYTES = 4096
BYTES_RATIO_MAX = 1.25
INODES_MAX = 9999
START_RATIO_MAX = 0.1
STARTS = 3
INDEX_ENTRY_BYTES = 256
SECONDS_MAX = 1800
MASTER = BUILD / "master" / "picket-master"
CHUNKSERVER = BUILD / "chunkserver" / "picket-chunkserver"


def _run(*command: object) -> None:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=SECONDS_MAX)
    if done.returncode != 0:
        raise RuntimeError(f"{command[0]}: {done.stderr.strip()}")


def _wait(condition: Callable[[], object], what: str, process: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + SECONDS_MAX
    while not condition():
        if process.poll() is not None or time.monotonic() > deadline:
            raise RuntimeError(f"the chunkserver ended or took too long before {what}")
        time.sleep(0.01)


def _evict(paths: Iterable[Any]) -> None:
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(descriptor)


@contextlib.contextmanager
def _started(root: pathlib.Path, count: int, stop: signal.Signals) -> Iterator[tuple[float, Any]]:
    """Yields the seconds until it served, and the process. Its master never answers."""
    os.sync()
    _evict([*root.glob("replica_index"), *root.glob("puts/*")])
    log = root.with_suffix(".log")
    with socket.socket() as nobody, log.open("wb") as output, contextlib.ExitStack() as stack:
        nobody.bind(("127.0.0.1", 0))
        began = time.monotonic()
        with uninterrupted():
            process = stack.enter_context(subprocess.Popen(
                [CHUNKSERVER, f"--dir={root}", "--listen=127.0.0.1:0", "--scrub-period=0s",
                 f"--master=127.0.0.1:{nobody.getsockname()[1]}"], stdout=output, stderr=output))
            stack.callback(process.send_signal, stop)
        _wait(lambda: re.search(r"serves \d+ replicas", log.read_text()), "it served", process)
        seconds = time.monotonic() - began
        if f"serves {count} replicas" not in log.read_text():
            raise RuntimeError(f"the chunkserver does not serve {count} replicas: {log.read_text()}")
        yield seconds, process


def _restarts(root: pathlib.Path, count: int) -> dict[str, list[float]]:
    """By how the process before it ended. The one before the first must have been killed."""
    seconds: dict[str, list[float]] = {"kill": [], "clean_stop": []}
    for _ in range(STARTS):
        for after, stop in (("kill", signal.SIGTERM), ("clean_stop", signal.SIGKILL)):
            with _started(root, count, stop) as (took, _):
                seconds[after].append(took)
    return seconds


def _row(name: str, guarantee: str, figure: str, value: float, at_most: float | None, **more: Any) -> Result:
    return Result("packing", name, guarantee, {"packing": figure, figure: value, **more}, at_most={figure: at_most})


def _start_rows(kind: str, seconds: dict[str, list[float]], every_slot: float, at_most: float | None) -> list[Result]:
    return [_row(f"start_{kind}_after_{after}",
                 f"{statistics.median(runs):.2f} s ({min(runs):.2f}..{max(runs):.2f}); "
                 f"reading every slot: {every_slot:.1f} s",
                 "start_ratio", statistics.median(runs) / every_slot, at_most,
                 start_s=statistics.median(runs), start_s_range=[min(runs), max(runs)], every_slot_s=every_slot)
            for after, runs in seconds.items()]


def _with_files(scratch: pathlib.Path, count: int) -> tuple[list[Result], float]:
    root = scratch / "files"
    _run(BUILD / "bench" / "picket-fleet", "replicas", "--dir", scratch / "master", "--chunks", count, "--into", root)
    os.sync()
    _evict(entry.path for entry in os.scandir(root / "replicas") if entry.name.endswith(".meta"))
    index = root / "replica_index"
    with _started(root, count, signal.SIGKILL) as (every_slot, process):
        _wait(lambda: index.exists() and index.stat().st_size == count * INDEX_ENTRY_BYTES, "it had an index", process)
    return _start_rows("files", _restarts(root, count), every_slot, START_RATIO_MAX), every_slot


def _packed(scratch: pathlib.Path, count: int, every_slot: float) -> list[Result]:
    root = scratch / "packed"
    _run(CHUNKSERVER, "init", "--dir", root, "--secret", scratch / "master" / "cluster.secret")
    _run(BUILD / "bench" / "picket-replicas", root, count, "--fill", "--callers", 256)
    seconds = _restarts(root, count)
    for index in root.glob("puts/*.index"):
        index.unlink()
    with _started(root, count, signal.SIGTERM) as (scan, process):
        segments = list(root.glob("puts/" + "?" * 16))
        _wait(lambda: all(path.with_suffix(".index").exists() for path in segments), "it had indexes", process)
    paths = [root, *root.rglob("*")]
    used = sum(path.stat().st_blocks * 512 for path in paths)
    what = f"{count:,} replicas of 4 KiB, the whole directory with its indexes"
    return [*_start_rows("packed", seconds, every_slot, START_RATIO_MAX),
            *_start_rows("packed_vs_scan", {"kill": seconds["kill"]}, scan, None),
            _row("packed_bytes", what, "bytes_ratio", used / (count * REPLICA_BYTES), BYTES_RATIO_MAX),
            _row("packed_inodes", what, "inodes", len(paths), INODES_MAX)]


def measure(parent: pathlib.Path, count: int) -> list[Result]:
    """Needs 22 KiB of disk and two inodes for each replica. The caller removes them, after it has reported."""
    scratch = parent / "packing"
    scratch.mkdir()
    _run(MASTER, "init", "--dir", scratch / "master")
    say(f"==> {count:,} replicas with files of their own")
    rows, every_slot = _with_files(scratch, count)
    say(f"==> {count:,} packed replicas")
    return rows + _packed(scratch, count, every_slot)
