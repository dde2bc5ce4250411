"""Reads, changes, copies and deletes a few files under an erasure coding policy, with the picket command.

A file is forgotten when a change of it fails, since its content is unknown then. After SIGTERM, which comes when all
faults have ended, every other file is read back.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import random
import signal
import subprocess
import time

from ..hdfs.history import History

ROOT = "/torture-coding"
CODE = "rs-3-2"  # survives two lost servers, as three replicas do
FRAGMENTS = 5
CHUNKSERVERS_MIN = FRAGMENTS + 1  # so that a server can be decommissioned
MIB = 1 << 20
FILES_MAX = 5
COMMAND_SECONDS = 20


class Worker:
    def __init__(self, history: History, picket: str, rng: random.Random) -> None:
        self._history = history
        self._picket = picket
        self._rng = rng
        self._files: dict[str, bytes] = {}
        self._unknown: list[str] = []
        self._names = 0
        self._prepared = False

    def _run(self, *words: str, stdin: bytes = b"") -> bytes:
        try:
            done = subprocess.run([self._picket, *words], input=stdin, capture_output=True, timeout=COMMAND_SECONDS,
                                  check=False)
        except subprocess.TimeoutExpired as error:
            raise TimeoutError(f"picket {words[0]} took more than {COMMAND_SECONDS} s") from error
        if done.returncode != 0:
            raise ChildProcessError(done.stderr.decode(errors="replace").strip())
        return done.stdout

    def _change(self, path: str, content: bytes, *words: str, stdin: bytes = b"") -> None:
        self._files.pop(path, None)
        self._unknown.append(path)
        with self._history.operation(words[0], path):
            self._run(*words, stdin=stdin)
        self._files[self._unknown.pop()] = content

    def _new_path(self) -> str:
        self._names += 1
        return f"{ROOT}/{self._history.incarnation}-{self._names}"

    def _remove(self, path: str) -> None:
        with self._history.operation("rm", path):
            self._run("rm", "-f", "-skipTrash", path)

    def read(self, path: str, name: str = "read") -> None:
        with self._history.operation(name, path) as result:
            chunks = json.loads(self._run("chunk", "show", path, "--json"))["chunks"]
            result.update(coded=any("coding" in chunk for chunk in chunks),
                          equal=self._run("cat", path) == self._files[path])

    def step(self) -> None:
        if not self._prepared:
            with self._history.operation("policy", ROOT):
                self._run("mkdir", "-p", ROOT)
                self._run("attr", "set", "--chunk-size", "4MiB", "--coding", CODE, "--coding-after", "0s", ROOT)
            self._prepared = True
        if self._unknown:
            self._remove(self._unknown[-1])
            self._unknown.pop()
        if len(self._files) < FILES_MAX - 1:
            path, content = self._new_path(), self._rng.randbytes(self._rng.randrange(3 * MIB, 8 * MIB))
            self._change(path, content, "put", "-", path, stdin=content)
            return
        path = self._rng.choice(sorted(self._files))
        content, dice = self._files[path], self._rng.random()
        if dice < 0.6:
            self.read(path)
        elif dice < 0.75:
            more = self._rng.randbytes(self._rng.randrange(1, 100_000))
            self._change(path, content + more, "appendToFile", "-", path, stdin=more)
        elif dice < 0.85:
            length = len(content) - self._rng.randrange(len(content) // 8 + 1)
            self._change(path, content[:length], "truncate", str(length), path)
        elif dice < 0.92 and len(self._files) < FILES_MAX:
            copy = self._new_path()
            self._change(copy, content, "cp", path, copy)
        else:
            del self._files[path]
            self._unknown.append(path)

    def read_back(self) -> None:
        for path in self._files:
            with contextlib.suppress(OSError):
                self.read(path, "read_back")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--history", required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--picket", required=True)
    options = parser.parse_args()
    history = History(options.history, 1)
    rng = random.Random(f"{options.seed} {history.incarnation}")
    worker = Worker(history, options.picket, rng)
    stopping: list[bool] = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    while not stopping:
        with contextlib.suppress(OSError):
            worker.step()
        time.sleep(rng.uniform(0.2, 1.5))
    worker.read_back()


if __name__ == "__main__":
    main()
