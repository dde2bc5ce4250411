"""The calls of Client that concern names, attributes and snapshots."""

import posixpath
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from . import _native
from ._arguments import Path, as_path, as_paths, unsigned, version
from ._calls import call
from ._connection import Connection
from ._iterators import CheckedIterator
from .errors import PicketError, make_error, translate
from .values import FileStatus, Snapshot
from .watch import Watch

T = TypeVar("T")


def status_or_error(result: tuple[Any, ...] | _native.Failure) -> FileStatus | PicketError:
    return translate(result) if isinstance(result, _native.Failure) else FileStatus(*result)


class NamespaceCalls:
    _open_connection: Connection | None

    @property
    def _connection(self) -> Connection:
        if self._open_connection is None:
            raise ValueError("this Picket client is closed")
        return self._open_connection

    def _call(self, function: Callable[[_native.Client], T]) -> T:
        connection = self._connection
        return call(lambda: function(connection.get()))

    def _pages(self, fetch: Callable[[_native.Client, Any], tuple[list[Any], Any]], cursor: Any) -> Iterator[Any]:
        """The items of all pages. `fetch` returns one page and the next cursor, which is empty or 0 at the end."""
        while True:
            page, cursor = self._call(lambda native: fetch(native, cursor))
            yield from page
            if not cursor:
                return

    def stat(self, path: Path) -> FileStatus:
        """The status of a path. No call follows a symbolic link."""
        return FileStatus(*self._call(lambda native: native.stat(as_path(path))))

    def stat_many(self, paths: Iterable[Path]) -> list[FileStatus | PicketError]:
        """A status or an error for each path."""
        batch = as_paths(paths)
        return list(map(status_or_error, self._call(lambda native: native.stat_many(batch))))

    def exists(self, path: Path) -> bool:
        """Whether the path exists. Raises an error if the cluster cannot tell."""
        try:
            self.stat(path)
        except (FileNotFoundError, NotADirectoryError):
            return False
        return True

    def scandir(self, path: Path) -> Iterator[FileStatus]:
        """The entries of a directory in the order of their names, fetched a page at a time."""
        return CheckedIterator(self._entries(path), f"the listing of {path}")

    def _entries(self, path: Path, after: str = "", page_size: int = 0) -> Iterator[FileStatus]:
        more = True
        while more:
            entries, more, is_file = self._call(lambda native: native.list_page(as_path(path), after, page_size))
            if is_file:
                raise make_error("not a directory", "NOT_DIRECTORY", f"{path} is not a directory")
            for fields in entries:
                entry = FileStatus(*fields)
                after = entry.name
                yield entry

    def listdir(self, path: Path) -> list[str]:
        """The sorted names in a directory."""
        return [entry.name for entry in self.scandir(path)]

    def mkdir(self, path: Path, *, parents: bool = False, exist_ok: bool = False) -> None:
        """Creates a directory, as pathlib.Path.mkdir does."""
        name = as_path(path)
        if parents and not exist_ok:
            self.mkdir(posixpath.dirname(name.rstrip("/")) or "/", parents=True, exist_ok=True)
        try:
            self._call(lambda native: native.mkdir(name, parents and exist_ok, None, (None,)))
        except FileExistsError:
            if not (exist_ok and self.stat(name).is_dir):
                raise

    def mkdir_many(self, paths: Iterable[Path], *, parents: bool = False) -> list[FileStatus | PicketError]:
        """A status or an error for each new directory. With `parents`, one that exists is no error."""
        batch = as_paths(paths)
        return list(map(status_or_error, self._call(lambda native: native.mkdir_many(batch, parents, None))))

    def rename(self, source: Path, target: Path, *, overwrite: bool = False) -> None:
        """Moves a file or a directory atomically. `target` is its exact new path."""
        self._call(lambda native: native.rename(as_path(source), as_path(target), overwrite, (None,)))

    def remove(self, path: Path, *, recursive: bool = False, skip_trash: bool = False,
               if_version: int | None = None) -> str | None:
        """Removes a file or a directory. Returns its path in the trash, if it went there."""
        options = recursive, skip_trash, version(if_version)
        return self._call(lambda native: native.remove(as_path(path), options)) or None

    def chmod(self, path: Path, mode: int) -> None:
        """Sets the permission bits."""
        self._call(lambda native: native.set_mode(as_path(path), unsigned("mode", mode, 12), (None,)))

    def utime(self, path: Path, mtime_ns: int | None = None) -> None:
        """Sets the modification time, by default to now."""
        when = time.time_ns() if mtime_ns is None else mtime_ns
        self._call(lambda native: native.set_times(as_path(path), when, (None,)))

    def snapshot(self, path: Path, name: str = "") -> Snapshot:
        """Takes a snapshot of a file or a tree. The default name is made from the time."""
        return Snapshot(*self._call(lambda native: native.take_snapshot(as_path(path), name)))

    def snapshots(self, path: Path) -> list[Snapshot]:
        """The snapshots at and below a path."""
        return [Snapshot(*fields) for fields in self._call(lambda native: native.snapshots(as_path(path)))]

    def remove_snapshot(self, path: Path, name: str) -> None:
        """Deletes a snapshot."""
        self._call(lambda native: native.remove_snapshot(as_path(path), name))

    def watch(self, path: Path, *, recursive: bool = False, cursor: str = "", timeout: float | None = None) -> Watch:
        """Iterates over the changes after this call, or after `cursor`, until none comes for `timeout` seconds."""
        return Watch(self._connection, as_path(path), recursive, cursor, timeout)
