"""Takes snapshots of a Program's directory, and records what they show. It reads them past every mount."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Mapping
from typing import Any

from ..hdfs.history import History

COMMAND_S = 30
EXIT_NOT_FOUND = 3
_RUN = re.compile(b"|".join(re.escape(bytes([byte])) + b"+" for byte in range(256)))


def runs_of(content: bytes) -> list[list[int]]:
    """[the offset at which it ends, byte] of each run of equal bytes."""
    return [[run.end(), content[run.start()]] for run in _RUN.finditer(content)]


class Snapshots:
    def __init__(self, history: History, picket: str, environment: Mapping[str, str], root: str, below: str,
                 label: str) -> None:
        """They are taken of `root`, and the Program's directory is at `root + below`."""
        self._history, self._picket, self._environment = history, picket, environment
        self._root, self._below, self._label = root, below, label
        self._taken = 0
        self._to_remove: list[str] = []

    def look(self, final: bool = False) -> None:
        """Raises OSError. `final` tells the checker that the faults are over."""
        self._taken += 1
        name = f"look-{self._history.incarnation}-{self._taken}"
        self._to_remove.append(name)
        try:
            with self._history.operation("look", self._label, final=final) as result:
                self._run("snapshot", "create", self._root, name)
                result["taken"] = time.monotonic()
                result["files"] = self._read(f"{self._root}/.snapshot/{name}{self._below}")
        finally:
            with contextlib.suppress(OSError):
                while self._to_remove:
                    self._run("snapshot", "rm", self._root, self._to_remove[-1], also=EXIT_NOT_FOUND)
                    self._to_remove.pop()

    def _read(self, directory: str) -> list[dict[str, Any]]:
        entries = json.loads(self._run("ls", "--json", directory))["entries"]
        with tempfile.TemporaryDirectory(prefix="picket-look-") as copy:
            self._run("get", directory, f"{copy}/files")
            return [{"file_name": (name := os.path.basename(entry["path"])),
                     "runs": runs_of(pathlib.Path(copy, "files", name).read_bytes()),
                     **{key: entry[key] for key in ("mode", "owner", "group", "mtime")}} for entry in entries]

    def _run(self, *words: str, also: int = 0) -> str:
        try:
            done = subprocess.run([self._picket, *words], env=self._environment, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=COMMAND_S, check=False)
        except subprocess.TimeoutExpired as timeout:
            raise OSError(str(timeout)) from None
        if done.returncode not in (0, also):
            raise OSError(f"picket {' '.join(words)} exits with {done.returncode}: {done.stderr.strip()}")
        return done.stdout
