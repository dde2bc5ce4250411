"""The calls of Client that read and write files."""

import io
import operator
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Literal, overload

from . import _native
from ._arguments import APPLY_UMASK, Bytes, CreateOptions, Path, as_bytes, as_path, as_paths, unsigned, version
from ._calls import call
from ._connection import Handle
from ._draft import AppendedDraft, Draft, StreamedDraft
from ._iterators import CheckedIterator
from ._namespace import NamespaceCalls, status_or_error
from ._upload import SMALL_FILE_BYTES, WHOLE_FILE_BYTES, Upload
from .errors import InvalidArgumentError, PicketError, checked, translate, warn
from .reader import Reader
from .records import RecordAppender, iterate_records
from .values import FileStatus, Record
from .writer import TextWriter, Writer, check_text_options

_MODES = {kind + form for kind in "rwxa" for form in ("", "b", "t", "+", "b+", "+b", "t+", "+t")}
_MAX_OFFSET = (1 << 63) - 1


def _bound(offset: int | None, default: int) -> int:
    return default if offset is None else max(-_MAX_OFFSET, min(operator.index(offset), _MAX_OFFSET))


class ContentCalls(NamespaceCalls):
    @overload
    def open(self, path: Path, mode: Literal["rb"]) -> Reader:
        ...

    @overload
    def open(self, path: Path, mode: Literal["wb", "xb", "ab", "r+b", "w+b", "x+b", "a+b"], *, parents: bool = ...,
             replication: int = ..., sync: bool = ..., if_version: int | None = ...) -> Writer:
        ...

    @overload
    def open(self, path: Path, mode: Literal["r", "w", "x", "a"] = ..., **options: Any) -> io.TextIOWrapper:
        ...

    @overload
    def open(self, path: Path, mode: str, **options: Any) -> Any:
        ...

    def open(self, path: Path, mode: str = "r", *, encoding: str | None = None,  # type: ignore[misc]
             errors: str | None = None, newline: str | None = None, parents: bool = False, replication: int = 0,
             sync: bool = True, if_version: int | None = None) -> Any:
        """Opens a file as the built-in open() does, in mode r, w, x or a, with or without +. Text is UTF-8 by default.

        Except in mode a, content appears atomically when the file is closed; see Writer. For writing, `parents`
        creates missing directories, `replication` overrides the directory's, sync=False lets close() return before
        the data is on disk, and `if_version` raises ConflictError unless the file still has that FileStatus.version.
        """
        name, connection = as_path(path), self._connection
        if mode not in _MODES:
            raise ValueError(f"{name}: the mode {mode!r} is not supported; use r, w, x or a, optionally with b and +")
        if "b" not in mode:
            check_text_options(encoding, errors, newline)
        elif (encoding, errors, newline) != (None, None, None):
            raise ValueError(f"{name}: a binary mode takes no encoding, errors or newline")
        if "r" in mode and "+" not in mode:
            if if_version is not None:
                raise ValueError(f"{name}: if_version is for writing; a Reader has status.version")
            reader = Reader(connection, name)
            if "b" in mode:
                return reader
            text = io.TextIOWrapper(reader, encoding or "utf-8", errors, newline)
            vars(text)["mode"] = mode
            return text
        options = CreateOptions(mode[0] in "rw", parents, unsigned("replication", replication, 32), sync,
                                version(if_version))
        writer = self._open_writer(name, mode[0], "+" in mode, options)
        return writer if "b" in mode else TextWriter(writer, mode, encoding, errors, newline)

    def _open_writer(self, path: str, kind: str, readable: bool, options: CreateOptions) -> Writer:
        connection = self._connection
        old = Reader(connection, path) if kind == "r" else None
        if old and options.if_version is None:  # or publishing the copy would undo another client's change
            options = options._replace(if_version=old.status.version)
        upload = call(lambda: Upload(connection, path, options, kind == "a"))
        draft = AppendedDraft(upload) if kind == "a" else Draft(upload) if readable else StreamedDraft(upload)
        try:
            if old:
                draft.load(old)
            elif readable and isinstance(draft, AppendedDraft):
                draft.reader = Reader(connection, path)
        except BaseException:
            draft.discard()
            raise
        return Writer(draft, kind.replace("x", "w") + ("b+" if readable else "b"))

    def read_bytes(self, path: Path) -> bytes:
        """The content of a file of any size."""
        result, = self.read_many([path], max_bytes=SMALL_FILE_BYTES)
        if isinstance(result, bytes):
            return result
        if not isinstance(result, InvalidArgumentError):
            raise result
        with self.open(path, "rb") as file:
            return file.read()

    def read_many(self, paths: Iterable[Path], *, max_bytes: int = 64 << 20) -> list[bytes | PicketError]:
        """The content or an error for each of many small files. A file over `max_bytes` is an error."""
        batch, limit = as_paths(paths), unsigned("max_bytes", max_bytes)
        return [translate(result) if isinstance(result, _native.Failure) else result
                for result in self._call(lambda native: native.read_files(batch, limit))]

    def read_ranges(self, ranges: Iterable[tuple[Path, int | None, int | None]]) -> list[bytes | PicketError]:
        """The slice [start:end] of the content, or an error, for each (path, start, end). They are read in parallel."""
        batch = [(as_path(path), _bound(start, 0), _bound(end, _MAX_OFFSET)) for path, start, end in ranges]
        return [translate(result) if isinstance(result, _native.Failure) else result
                for result in self._call(lambda native: native.read_ranges(batch))]

    def write_bytes(self, path: Path, data: Bytes, *, overwrite: bool = True, parents: bool = False,
                    if_version: int | None = None) -> None:
        """Creates or replaces a file, which is durable on return. The options are those of `open`."""
        if memoryview(data).nbytes > WHOLE_FILE_BYTES:
            with self.open(path, "wb" if overwrite else "xb", parents=parents, if_version=if_version) as file:
                file.write(data)
            return
        result, = self._write_files({path: data}, CreateOptions(overwrite, parents, if_version=version(if_version)))
        if isinstance(result, PicketError):
            raise result

    def write_many(self, files: Mapping[Any, Bytes], *, overwrite: bool = True,
                   parents: bool = False) -> list[FileStatus | PicketError]:
        """Writes many small files, given by their paths, with shared syncs. Returns a status or an error for each."""
        return self._write_files(files, CreateOptions(overwrite, parents))

    def _write_files(self, files: Mapping[Any, Bytes], options: CreateOptions) -> list[FileStatus | PicketError]:
        batch = [(path, as_bytes(data), options.publishing()) for path, data in zip(as_paths(files), files.values())]
        results = self._call(lambda native: native.write_files(batch))
        for warning in sorted({warning for _, of_file in results for warning in of_file}):
            warn(warning)
        return [status_or_error(status) for status, _ in results]

    def copy(self, source: Path, target: Path, *, parents: bool = False) -> None:
        """Copies a file to the exact path `target`, without moving data if the two can share their chunks.

        A new copy gives the group and others no right that the source lacks.
        """
        options = CreateOptions(parents=parents).publishing()
        shared, = self._call(lambda native: native.reflink_files([(as_path(source), as_path(target), options)]))
        if checked(shared) is not None:
            return
        with Reader(self._connection, as_path(source)) as reader:
            mode = 0o600 | (0 if reader.status.has_acl else reader.status.mode & 0o066) | APPLY_UMASK
            with self._open_writer(as_path(target), "w", False, CreateOptions(parents=parents, mode=mode)) as writer:
                shutil.copyfileobj(reader, writer, SMALL_FILE_BYTES)

    def update(self, path: Path, change: Callable[[bytes | None], Bytes | None]) -> bytes | None:
        """Replaces a file of up to 64 MiB by `change(content)` without losing a concurrent update.

        `change` gets None for a missing file, and returns None to change nothing. It runs in the calling thread, and
        again after each conflict. Returns the resulting content.
        """
        name, connection = as_path(path), self._connection
        content = None

        def attempt(old: bytes | None) -> bytes | None:
            nonlocal content
            new = change(old)
            content = old if new is None else as_bytes(new)
            return None if new is None else content

        call(lambda: connection.get().update(name, attempt))
        return content

    def append_records(self, path: Path, *, parents: bool = False) -> RecordAppender:
        """Joins the appenders of a file of records, which is created if it is missing."""
        name, options = as_path(path), (True, CreateOptions(parents=parents), True, None)
        return RecordAppender(self._call(lambda native: native.append_records(name, options)), name)

    def read_records(self, path: Path, offset: int = 0) -> Iterator[Record]:
        """Iterates over the records of a file, from the one at `offset`."""
        reader = self._call(lambda native: native.read_records(as_path(path)))
        call(lambda: reader.seek(unsigned("offset", offset)))
        return CheckedIterator(iterate_records(Handle(reader, as_path(path))), f"reading the records of {path}")
