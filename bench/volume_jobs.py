"""The jobs of bench/volumes. Each runs unmodified programs in one directory, on any file system.

  volume_jobs.py JOB DIRECTORY INPUTS [--tiny]

Prints a JSON object with the seconds of one operation for each row of the job.
"""

import contextlib
import glob
import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import events
import trees
from programs import RUN_SECONDS_MAX, USER

Costs = dict[str, float]
PAGE = bytes(range(256)) * 16
CHUNK_BYTES = 64 << 20
FAR_BYTES = 60 << 20
SQLITE_ROWS = 1000
SERVER_START_SECONDS = 60


class Size(NamedTuple):
    seconds: float  # of a loop
    pgbench_seconds: int
    tree_files: int
    steps: int
    empty_chunks: int


FULL = Size(seconds=0.7, pgbench_seconds=2, tree_files=1000, steps=200, empty_chunks=10)
TINY = Size(seconds=0.05, pgbench_seconds=1, tree_files=30, steps=5, empty_chunks=1)


def postgres_programs() -> pathlib.Path | None:
    """Debian keeps the server's programs off the PATH."""
    found = shutil.which("initdb") or max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None)
    return pathlib.Path(found).resolve().parent if found else None


def _run(*command: object, user: str | None = None) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=RUN_SECONDS_MAX, cwd="/",
                          user=user, env={"PATH": os.environ["PATH"]})
    if done.returncode != 0:
        raise RuntimeError(f"{command[0]} failed with exit code {done.returncode}: {done.stderr.strip()[-500:]}")
    return done.stdout


def _seconds_each(operation: Callable[[], object], seconds: float = 0) -> float:
    """Repeats the operation for that long, and at least once."""
    begun, count = time.monotonic(), 0
    while True:
        operation()
        count += 1
        if (passed := time.monotonic() - begun) >= seconds:
            return passed / count


def make_inputs(inputs: pathlib.Path, size: Size) -> None:
    tree = trees.make_tree(inputs / "tree", size.tree_files)
    _run("tar", "-cf", inputs / "tree.tar", "-C", tree, ".")
    for words in (["init"], ["add", "."], ["commit", "-m", "tree"], ["gc"]):
        _run("git", "-C", tree, "-c", "user.name=bench", "-c", "user.email=bench@picket.invalid", *words)
    _run("tar", "-cf", inputs / "git.tar", "-C", tree, ".git")


def tree(directory: pathlib.Path, inputs: pathlib.Path, size: Size) -> Costs:
    def status() -> None:
        if changed := _run("git", "-C", directory, "status", "--porcelain"):
            raise RuntimeError(f"the tree differs from its archive: {changed[:500]}")

    untar = _seconds_each(lambda: _run("tar", "-xf", inputs / "tree.tar", "-C", directory))
    _run("tar", "-xf", inputs / "git.tar", "-C", directory)
    status()  # reads every file, and rewrites the index
    return {"untar": untar, "git_status_again": _seconds_each(status, size.seconds)}


@contextlib.contextmanager
def _database(path: pathlib.Path, journal_mode: str) -> Iterator[sqlite3.Connection]:
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        if database.execute(f"pragma journal_mode={journal_mode}").fetchone() != (journal_mode,):
            raise RuntimeError(f"SQLite refuses the journal mode {journal_mode}")
        database.executescript(f"""pragma synchronous=full; create table t(id integer primary key, value);
            with recursive n(id) as (select 1 union all select id + 1 from n where id < {SQLITE_ROWS})
            insert into t select id, randomblob(100) from n""")
        yield database


def sqlite(directory: pathlib.Path, _: pathlib.Path, size: Size) -> Costs:
    def insert() -> None:
        database.execute("insert into t(value) values (randomblob(100))")

    def read_all() -> None:
        for number in range(1, SQLITE_ROWS + 1, 10):
            database.execute("select value from t where id = ?", (number,)).fetchall()

    with _database(directory / "wal.db", "wal") as database:
        costs = {"sqlite_read": _seconds_each(read_all, size.seconds) / (SQLITE_ROWS // 10),
                 "sqlite_wal_insert": _seconds_each(insert, size.seconds)}
    with _database(directory / "journal.db", "delete") as database:
        return costs | {"sqlite_journal_insert": _seconds_each(insert, size.seconds)}


@contextlib.contextmanager
def _postgres_server(programs: pathlib.Path, data: pathlib.Path) -> Iterator[str]:
    """Yields the directory of its socket."""
    with tempfile.TemporaryDirectory(prefix="picket-bench-") as sockets, tempfile.TemporaryFile("w+") as log:
        shutil.chown(sockets, USER)
        with subprocess.Popen([programs / "postgres", "-D", data, "-k", sockets, "-c", "listen_addresses="],
                              stdout=log, stderr=log, cwd="/", user=USER) as server:
            try:
                deadline = time.monotonic() + SERVER_START_SECONDS
                while subprocess.run([programs / "pg_isready", "--quiet", "-h", sockets]).returncode != 0:
                    if server.poll() is not None or time.monotonic() > deadline:
                        log.seek(0)
                        raise RuntimeError(f"PostgreSQL does not start: {log.read()[-500:]}")
                    time.sleep(0.05)
                yield sockets
            finally:
                server.send_signal(signal.SIGQUIT)  # without a checkpoint


def postgres(directory: pathlib.Path, _: pathlib.Path, size: Size) -> Costs:
    found = postgres_programs()
    assert found is not None
    programs, data = found, directory / "data"
    os.chown(directory, pwd.getpwnam(USER).pw_uid, -1)
    initdb = _seconds_each(lambda: _run(programs / "initdb", "-D", data, "--no-locale", user=USER))
    with _postgres_server(programs, data) as sockets:
        def pgbench(*options: object) -> str:
            return _run(programs / "pgbench", "-h", sockets, *options, "postgres", user=USER)

        def seconds_each(*options: str) -> float:
            said = pgbench("--no-vacuum", "--time", size.pgbench_seconds, *options)
            return 1 / float(re.findall(r"^tps = ([\d.]+)", said, re.MULTILINE)[0])

        pgbench("--initialize", "--quiet")
        return {"initdb": initdb, "pgbench_connect": seconds_each("--connect", "--select-only"),
                "pgbench_transaction": seconds_each()}


def _cpu_seconds() -> float:
    """Of all processes in the namespace: the job, the mount and the servers."""
    total = 0.0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # it has ended
            total += events.cpu_seconds(int(pid))
    return total


def _synced_writes(name: str, directory: pathlib.Path, files: int, offsets: range,
                   grow: Callable[[int, int], None] = lambda file, offset: None) -> Costs:
    """The cost of a synced write of a page at each offset of new files, each after `grow`."""
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(open(directory / f"{name}{number}", "w+b", buffering=0)).fileno()
                  for number in range(files)]
        for file in opened:  # the first write also opens a session
            os.pwrite(file, PAGE, 0)
            os.fdatasync(file)
        seconds, cpu = [], _cpu_seconds()
        for file in opened:
            for offset in offsets:
                begun = time.monotonic()
                grow(file, offset)
                os.pwrite(file, PAGE, offset)
                os.fdatasync(file)
                seconds.append(time.monotonic() - begun)
        cpu = _cpu_seconds() - cpu
        if any(os.pread(file, len(PAGE), offsets[-1]) != PAGE for file in opened):
            raise RuntimeError(f"{name}: a page differs from what was written")
    return {name: statistics.mean(seconds), f"{name}_cpu": cpu / len(seconds)}


def growth(directory: pathlib.Path, _: pathlib.Path, size: Size) -> Costs:
    page = len(PAGE)
    steps = range(page, (size.steps + 1) * page, page)
    near, far = (range(offset, offset + 1) for offset in (CHUNK_BYTES, CHUNK_BYTES + FAR_BYTES))
    return (_synced_writes("append", directory, 1, steps)
            | _synced_writes("grow_ftruncate", directory, 1, steps, lambda file, at: os.ftruncate(file, at + page))
            | _synced_writes("grow_fallocate", directory, 1, steps, lambda file, at: os.posix_fallocate(file, at, page))
            | _synced_writes("near_write", directory, size.empty_chunks, near)
            | _synced_writes("far_write", directory, size.empty_chunks, far))


JOBS = {job.__name__: job for job in (sqlite, postgres, tree, growth)}


def main(job: str, directory: str, inputs: str, *options: str) -> None:
    place = pathlib.Path(tempfile.mkdtemp(prefix=job, dir=directory))
    print(json.dumps(JOBS[job](place, pathlib.Path(inputs), TINY if "--tiny" in options else FULL)))


if __name__ == "__main__":
    main(*sys.argv[1:])
