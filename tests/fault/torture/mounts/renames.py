"""Gives its own three names to new things through a mount, and uses those of the other mounts' clients.

A directory, a file and a symbolic link each lose their name for good. Inode numbers are the same on all mounts, so the
checker can tell whether a call that began later has still reached one of them.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import shutil
import signal
import threading
import time

from ..hdfs.history import History
from .worker import ROOT

NAMES = f"{ROOT}/names"
# A mount caches the name of a file only in a directory that has been quiet for ten seconds.
WEIGHTS = {"directory": 12, "file": 1, "link": 1}
OLD_ONES_KEPT = 6
# Each of them shows that the mount is in contact with the master.
OPENS_UNTIL_GETCWD = 200


def name_of(worker: int, kind: str) -> str:
    return f"{NAMES}/{worker}/{kind}/name"


def touch(path: str) -> None:
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644))


def inodes_at(name: str, kind: str) -> list[int]:
    """Of all that the other clients reach by this name."""
    paths = [f"{name}/inner", f"{name}/file"] if kind == "directory" else [name]
    return [os.stat(path).st_ino for path in paths] if os.path.exists(name) else []


def replace(history: History, mount: str, path: str, kind: str, rng: random.Random) -> None:
    name = mount + path
    parent = os.path.dirname(name)
    made = f"{parent}/{time.monotonic_ns():020}"
    with history.operation("replace", path) as result:
        if kind == "directory":
            os.mkdir(made)
            os.mkdir(f"{made}/inner")
        touch({"directory": f"{made}/file", "file": made, "link": f"{made}.target"}[kind])
        if kind == "link":
            os.symlink(f"{os.path.basename(made)}.target", made)
        result["inodes"] = inodes_at(name, kind)
        moves_away = os.path.lexists(name) and (kind == "directory" or rng.random() < 0.5)
        os.rename(*((name, f"{made}.old") if moves_away else (made, name)))
    if moves_away:
        time.sleep(rng.uniform(0, 0.1))
        os.rename(made, name)
    for old in sorted(set(os.listdir(parent)) - {"name"})[:-OLD_ONES_KEPT]:
        if kind == "directory":
            shutil.rmtree(f"{parent}/{old}")
        else:
            os.unlink(f"{parent}/{old}")


def keep_replacing(history: History, worker: int, mount: str, rng: random.Random, stopping: threading.Event) -> None:
    first = list(WEIGHTS)
    while not stopping.is_set():
        kind = first.pop() if first else rng.choices(list(WEIGHTS), list(WEIGHTS.values()))[0]
        with contextlib.suppress(OSError):
            replace(history, mount, name_of(worker, kind), kind, rng)
        stopping.wait(0 if first else rng.uniform(0.2, 1.8))


class User:
    """Of the other clients' names. Only the last use of each inode is recorded."""

    def __init__(self, history: History, worker: int, mount: str) -> None:
        self._history = history
        self._worker = worker
        self._mount = mount
        self._last: dict[tuple[str, str], tuple[int, float]] = {}
        self._entered: tuple[str, os.stat_result] | None = None  # the working directory
        self._opens_since_move = 0

    def _note(self, path: str, how: str, inode: int, begun: float) -> None:
        if self._last.get((path, how), (inode,))[0] != inode:
            self._record(path, how)
        self._last[path, how] = inode, begun

    def _record(self, path: str, how: str) -> None:
        inode, begun = self._last.pop((path, how))
        with self._history.operation("use_name", path, how=how) as result:
            result.update(inode=inode, begun=begun)

    def finish(self) -> None:
        for path, how in list(self._last):
            self._record(path, how)

    def use(self, path: str, kind: str, how: str) -> None:
        file = self._mount + path + ("/file" if kind == "directory" else "")
        begun = time.monotonic()
        flags = {"read": os.O_RDONLY, "overwrite": os.O_WRONLY | os.O_TRUNC, "chmod": os.O_PATH}[how]
        descriptor = os.open(file, flags)
        try:
            if how == "chmod":
                os.chmod(f"/proc/self/fd/{descriptor}", 0o644)
            self._note(path, how, os.fstat(descriptor).st_ino, begun)
        finally:
            os.close(descriptor)
        self._opens_since_move += 1

    def enter(self, path: str) -> None:
        begun = time.monotonic()
        os.chdir(f"{self._mount}{path}/inner")
        touch(str(self._worker))
        os.unlink(str(self._worker))
        self._entered = path, os.stat(".")
        self._opens_since_move = 0
        self._note(path, "chdir", self._entered[1].st_ino, begun)

    def stays(self) -> bool:
        """It leaves when getcwd has stopped giving the old path."""
        if not self._entered:
            return False
        path, status = self._entered
        self._entered = None
        entered = f"{self._mount}{path}/inner"
        if os.getcwd() != os.path.realpath(self._mount) + f"{path}/inner":
            return False
        now = os.stat(entered)
        if now.st_dev != status.st_dev:  # it has been mounted again
            return False
        if now.st_ino == status.st_ino:
            self._opens_since_move = 0
        if self._opens_since_move >= OPENS_UNTIL_GETCWD:
            with self._history.operation("old_getcwd", path):
                return False
        self._entered = path, status
        return True


def keep_using(user: User, others: list[int], rng: random.Random, stopping: threading.Event) -> None:
    while others and not stopping.wait(rng.uniform(0.01, 0.05)):
        other = rng.choice(others)
        for kind in WEIGHTS:
            with contextlib.suppress(OSError):
                user.use(name_of(other, kind), kind, rng.choices(["read", "overwrite", "chmod"], [18, 1, 1])[0])
        with contextlib.suppress(OSError):
            if not user.stays():
                user.enter(name_of(other, "directory"))
    user.finish()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--history", required=True)
    parser.add_argument("--id", type=int, required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--mount", required=True, help="work in this directory")
    parser.add_argument("--others", type=int, nargs="*", default=[], help="the IDs of the other mounts' clients")
    options = parser.parse_args()
    history = History(options.history, options.id)
    mount = os.path.abspath(options.mount)
    seed = f"{options.seed} {options.id} {history.incarnation}"
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    user = threading.Thread(target=keep_using, daemon=True,
                            args=(User(history, options.id, mount), options.others, random.Random(seed), stopping))
    owner = threading.Thread(target=keep_replacing, daemon=True,
                             args=(history, options.id, mount, random.Random(f"{seed} owner"), stopping))
    for thread in (user, owner):
        thread.start()
    for thread in (owner, user):
        thread.join()


if __name__ == "__main__":
    main()
