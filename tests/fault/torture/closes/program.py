"""A program that opens a file, makes a few calls at random and closes it. It seldom syncs.

Each call is an operation of the history, whose path is LABEL/ID. All names of a file begin with its ID and a dot.
A write repeats one byte, which is the number of the call among those of its file.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import random
import time

from ..hdfs.history import History

KEPT_FILES = 4
CALLS_PER_FILE = 60  # and then those until its close; all must fit in a byte
CALLS_PER_OPEN = 8
OLD_TIME_S = 1_000_000_000  # long before any clock of the run


@dataclasses.dataclass
class _File:
    id: str
    name: str = ""
    length: int = 0
    calls: int = 0
    failed: bool = False  # so its state is unknown, and it gets no more calls


class Program:
    def __init__(self, history: History, directory: str, label: str, writer: str, rng: random.Random,
                 chowns: bool = False) -> None:
        """`writer` is unique among those of the label, and has no dot. `chowns` needs root and a volume."""
        self._history, self._directory, self._label, self._writer, self._rng = history, directory, label, writer, rng
        self._changes = {self._write: 45, self._truncate: 8, self._chmod: 13, self._utimens: 7, self._rename: 6,
                         self._sync: 15, self._chown: 6 if chowns else 0}
        self._files: list[_File] = []
        self._created = 0
        self._file = _File("")
        self._descriptor: int | None = None
        self._calls_left = 0

    def step(self) -> None:
        """Makes the next call. After an OSError, it goes on with another file."""
        if self._descriptor is None and len(self._files) > KEPT_FILES:
            return self._unlink(self._files[0])
        try:
            if self._descriptor is None:
                self._open()
            elif self._calls_left == 0:
                self._close(self._descriptor)
            else:
                self._calls_left -= 1
                self._rng.choices(list(self._changes), list(self._changes.values()))[0](self._descriptor)
        except OSError:
            self._file.failed = True
            if self._descriptor is not None:
                with contextlib.suppress(OSError):
                    os.close(self._descriptor)
                self._descriptor = None
            raise

    def _call(self, name: str, **args: object) -> contextlib.AbstractContextManager[object]:
        self._file.calls += 1
        return self._history.operation(name, f"{self._label}/{self._file.id}", **args)

    def _path(self, name: str) -> str:
        return os.path.join(self._directory, name)

    def _new_name(self) -> str:
        self._file.name = f"{self._file.id}.{self._file.calls}"
        return self._file.name

    def _draw_mode(self) -> int:
        return 0o600 | self._rng.randrange(0o100)

    def _open(self) -> None:
        self._calls_left = self._rng.randint(1, CALLS_PER_OPEN)
        usable = [file for file in self._files if not file.failed and file.calls < CALLS_PER_FILE]
        if not usable or self._rng.random() < 0.2:
            return self._create()
        self._file = self._rng.choice(usable)
        truncates = self._file.length > 0 and self._rng.random() < 0.2
        with self._call("truncate", length=0) if truncates else self._call("open"):
            self._descriptor = os.open(self._path(self._file.name), os.O_WRONLY | (os.O_TRUNC if truncates else 0))
        if truncates:
            self._file.length = 0

    def _create(self) -> None:
        """The mode has no bit that a usual umask clears."""
        self._created += 1
        self._file = _File(f"{self._writer}-{self._created}")
        self._files.append(self._file)
        with self._call("create", file_name=self._new_name(), mode="0600"):
            self._descriptor = os.open(self._path(self._file.name), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)

    def _close(self, descriptor: int) -> None:
        self._descriptor = None
        with self._call("close"):
            os.close(descriptor)

    def _unlink(self, file: _File) -> None:
        """The name of a file whose rename has failed is unknown."""
        names = [name for name in os.listdir(self._directory) if name.startswith(f"{file.id}.")]
        with self._history.operation("unlink", f"{self._label}/{file.id}"):
            for name in names:
                os.unlink(self._path(name))
        self._files.remove(file)

    def _write(self, descriptor: int) -> None:
        file, rng = self._file, self._rng
        offset = file.length if rng.random() < 0.5 else rng.randint(0, file.length)
        size, byte = rng.randint(1, 400_000 if rng.random() < 0.05 else 8_000), file.calls
        file.length = max(file.length, offset + size)
        with self._call("write", offset=offset, size=size, byte=byte):
            if os.pwrite(descriptor, bytes([byte]) * size, offset) != size:
                raise OSError("a short write")

    def _truncate(self, descriptor: int) -> None:
        file, rng = self._file, self._rng
        shrinks = file.length > 0 and rng.random() < 0.6
        file.length = rng.randrange(file.length) if shrinks else file.length + rng.randint(1, 5_000)
        with self._call("truncate", length=file.length):
            os.ftruncate(descriptor, file.length)

    def _chmod(self, descriptor: int) -> None:
        mode = self._draw_mode()
        with self._call("chmod", mode=f"{mode:04o}"):
            os.fchmod(descriptor, mode)

    def _chown(self, descriptor: int) -> None:
        number = 1000 + self._file.calls
        with self._call("chown", owner=str(number), group=str(number)):
            os.fchown(descriptor, number, number)

    def _utimens(self, descriptor: int) -> None:
        seconds = OLD_TIME_S + self._file.calls
        with self._call("utimens", mtime=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))):
            os.utime(descriptor, (seconds, seconds))

    def _rename(self, _descriptor: int) -> None:
        old = self._file.name
        with self._call("rename", file_name=self._new_name()):
            os.rename(self._path(old), self._path(self._file.name))

    def _sync(self, descriptor: int) -> None:
        with self._call("sync"):
            self._rng.choice((os.fsync, os.fdatasync))(descriptor)
