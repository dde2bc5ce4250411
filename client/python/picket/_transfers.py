"""fsspec's put, get and copy: which file goes where, and batches for the small ones."""

import contextlib
import functools
import glob
import os
import posixpath
import stat
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from fsspec import AbstractFileSystem
from fsspec.callbacks import Callback, NoOpCallback
from fsspec.implementations.local import LocalFileSystem

from . import _patterns
from ._arguments import Bytes
from ._upload import SMALL_FILE_BYTES, WHOLE_FILE_BYTES
from .client import Client
from .errors import InvalidArgumentError, PicketError
from .values import FileStatus

T = TypeVar("T")
Pairs = list[tuple[str, str]]

BATCH_FILES = 128
BATCH_BYTES = BATCH_FILES * SMALL_FILE_BYTES  # of content in memory


def batches(items: Sequence[T]) -> Iterator[Sequence[T]]:
    return (items[start:start + BATCH_FILES] for start in range(0, len(items), BATCH_FILES))


def write_batches(items: Sequence[T], size_of: Callable[[T], int]) -> Iterator[Sequence[T]]:
    """Each has at most BATCH_FILES items, and BATCH_BYTES in those that are written whole."""
    start = total = 0
    for index, item in enumerate(items):
        size = size_of(item)
        size = size if size <= WHOLE_FILE_BYTES else 0
        if index - start == BATCH_FILES or total + size > BATCH_BYTES:
            yield items[start:index]
            start, total = index, 0
        total += size
    if items:
        yield items[start:]


class _Recorder:
    """Stands in for the file system, so that the installed version of fsspec chooses the targets by its own rules."""

    def __init__(self, filesystem: Any) -> None:
        self._filesystem = filesystem
        self._sources: list[str] = []
        self.pairs: Pairs = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._filesystem, name)

    def expand_path(self, *arguments: Any, **options: Any) -> list[str]:
        self._sources = self._filesystem.expand_path(*arguments, **options)
        return self._sources

    @functools.cached_property
    def _statuses(self) -> dict[str, object]:
        return dict(zip(self._sources, self._filesystem.client.stat_many(self._sources)))

    def isdir(self, path: str) -> Any:
        status = self._statuses.get(path)
        return status.is_dir if isinstance(status, FileStatus) else self._filesystem.isdir(path)

    def cp_file(self, source: str, target: str, **_: Any) -> None:
        self.pairs.append((source, target))

    put_file = get_file = cp_file


def _as_text(paths: Any) -> Any:
    if isinstance(paths, (list, tuple, set)):
        return list(map(_as_text, paths))
    return os.fspath(paths) if isinstance(paths, os.PathLike) else paths


def plan(filesystem: Any, call: str, source: Any, target: Any, recursive: bool, maxdepth: int | None) -> Pairs:
    """The sources and targets of "put", "get" or "copy"."""
    source, target = _as_text(source), _as_text(target)
    if isinstance(source, list) and isinstance(target, list):
        if len(source) != len(target):
            raise ValueError(f"{call} has {len(source)} sources and {len(target)} targets; give one target for each")
        return list(zip(source, target))
    origin, destination = (LocalFileSystem() if call == local else filesystem for local in ("put", "get"))
    single = not isinstance(source, list)
    paths = [origin._strip_protocol(each) for each in ([source] if single else source)]
    parts = [_patterns.split_existing(path, origin.exists) for path in paths]
    if not any(top for top, _ in parts):
        recorder = _Recorder(filesystem)
        getattr(AbstractFileSystem, call)(recorder, source, target, recursive=recursive, maxdepth=maxdepth)
        return recorder.pairs

    # fsspec would take a name for a pattern. These are its documented rules for ordinary names.
    sources = _patterns.expand(origin, paths, recursive, maxdepth)
    if single and (not recursive or maxdepth is not None):
        sources = [each for each in sources if not origin.isdir(each)]
    if sources and not isinstance(target, list):
        inside = single and (len(sources) == 1 if glob.has_magic(parts[0][1]) else
                             not source.endswith("/") and (target.endswith("/") or destination.isdir(target)))
        top = destination._strip_protocol(target)
        common = posixpath.commonpath(sources)
        base = (posixpath.dirname(common) if inside else common).rstrip("/")
        target = [top.rstrip("/") + (each.removeprefix(base) if single else "/" + posixpath.basename(each))
                  for each in sources]
    return list(zip(sources, target, strict=True)) if sources else []


@contextlib.contextmanager
def _progress_of_file(callback: Any, source: str, target: str) -> Iterator[Any]:
    if hasattr(Callback, "branched"):
        with callback.branched(source, target) as child:
            yield child
    else:
        options = {"callback": NoOpCallback()}
        callback.branch(source, target, options)
        yield options["callback"]
    callback.relative_update(1)


def _report(callback: Any, source: str, target: str, size: int) -> None:
    if type(callback) is not NoOpCallback:
        with _progress_of_file(callback, source, target) as progress:
            progress.set_size(size)
            progress.relative_update(size)


def write_small(client: Client, files: dict[str, Bytes], directories: set[str]) -> None:
    """Raises the first error. `directories` are known to exist, and gain those of these files."""
    # A file whose directory is missing would leave its batch. If one cannot be made, the write says why.
    if len(files) > 1 and (missing := {posixpath.dirname(path) for path in files} - directories):
        client.mkdir_many(sorted(missing), parents=True)
        directories |= missing
    for result in client.write_many(files, parents=True):
        if isinstance(result, OSError):
            raise result


def read(client: Client, ranges: Sequence[tuple[str, int | None, int | None]]) -> list[bytes | PicketError]:
    if any(start is not None or end is not None for _, start, end in ranges):
        return client.read_ranges(ranges)
    # Large files come one by one, because a batch needs several times their size in memory.
    results = client.read_many([path for path, _, _ in ranges], max_bytes=SMALL_FILE_BYTES)
    for index, (path, _, _) in enumerate(ranges):
        if isinstance(results[index], InvalidArgumentError):
            try:
                with client.open(path, "rb") as file:
                    results[index] = file.read()
            except PicketError as error:
                results[index] = error
    return results


def _local_size(path: str) -> int:
    try:
        return os.path.getsize(path)
    except OSError:
        return 0  # its turn raises the error


def _read_if_small(path: str) -> bytes | None:
    status = os.stat(path)
    if not stat.S_ISREG(status.st_mode) or status.st_size > WHOLE_FILE_BYTES:
        return None
    with open(path, "rb", buffering=0) as file:
        return file.readall()


def put(filesystem: Any, pairs: Pairs, callback: Any, options: dict[str, Any]) -> None:
    sources = {filesystem._strip_protocol(target): source for source, target in pairs}
    singly = options or filesystem._intrans
    directories: set[str] = set()
    callback.set_size(len(sources))
    for batch in write_batches(list(sources), lambda target: _local_size(sources[target])):
        small: dict[str, Bytes] = {}
        for target in batch:
            if not singly and (data := _read_if_small(sources[target])) is not None:
                small[target] = data
                continue
            with _progress_of_file(callback, sources[target], target) as progress:
                filesystem.put_file(sources[target], target, callback=progress, **options)
        write_small(filesystem.client, small, directories)
        for target in small:
            _report(callback, sources[target], target, len(small[target]))


def get(filesystem: Any, pairs: Pairs, callback: Any, options: dict[str, Any]) -> None:
    directories = {""}
    callback.set_size(len(pairs))
    for batch in batches(pairs):
        paths = [filesystem._strip_protocol(source) for source, _ in batch]
        contents = [None] * len(batch) if options else filesystem.client.read_many(paths, max_bytes=SMALL_FILE_BYTES)
        for (source, target), content in zip(batch, contents):
            if isinstance(content, OSError) and not isinstance(content, (InvalidArgumentError, IsADirectoryError)):
                raise content
            is_path = isinstance(target, str)  # or an open file
            if is_path and (directory := os.path.dirname(target)) not in directories:
                os.makedirs(directory, exist_ok=True)
                directories.add(directory)
            if is_path and isinstance(content, bytes):
                with open(target, "wb") as file:
                    file.write(content)
                _report(callback, source, target, len(content))
            else:
                with _progress_of_file(callback, source, target) as progress:
                    filesystem.get_file(source, target, callback=progress, **options)
