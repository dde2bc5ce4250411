"""fsspec's file system for picket:///PATH and picket://MASTER/PATH."""

import atexit
import contextlib
import datetime
import functools
import glob
import io
import os
import sys
import time
from collections.abc import Iterable, Iterator
from typing import Any

from fsspec import AbstractFileSystem

from ._arguments import Bytes
from .client import Client
from .errors import make_error
from .values import FileStatus
from .writer import TextWriter, Writer, temporary_name

_SCHEME = "picket://"
_DEFAULT_PORT = 7400
_WRITE_OPTIONS = {"replication", "sync", "if_version"}
# fsspec's general options, which have no meaning without a cache of listings.
_UNUSED_OPTIONS = {"use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous"}
_PYARROW_GRACE_SECONDS = 0.2


@atexit.register
def _let_pyarrow_finish() -> None:
    """Its threads free a Python file's buffers after the read has returned, and abort if the interpreter is gone.

    See https://github.com/apache/arrow/issues/34314. It offers no way to wait for them.
    """
    if "pyarrow" in sys.modules:
        time.sleep(_PYARROW_GRACE_SECONDS)


def _split(url: Any) -> tuple[str, str]:
    """The master and the path. As elsewhere in fsspec, %, ? and # are not URL syntax."""
    master, path = "", os.fspath(url)
    if path.startswith(_SCHEME):
        master, _, path = path.removeprefix(_SCHEME).partition("/")
    return master, "/" + "/".join(filter(None, path.split("/")))


@functools.lru_cache(maxsize=16)
def _shared_client(environment: object, **options: Any) -> Client:
    """fsspec makes a file system for each thread, and they can all use one connection."""
    return Client(**options)


class _StagedFile:
    """A file of a transaction, which has a temporary name until the commit."""

    def __init__(self, client: Client, path: str, mode: str, **options: Any) -> None:
        if "a" in mode or "if_version" in options:
            raise io.UnsupportedOperation(f"{path}: an append or a conditional write cannot be part of a transaction")
        self._client, self._path, self._overwrite = client, path, "w" in mode
        self.writer = client.open(temporary_name(path), "xb", **options)
        self._discard_writer = self.writer.discard
        vars(self.writer).update(commit=self.commit, discard=self.discard)

    def commit(self) -> None:
        self.writer.close()
        try:
            self._client.rename(self.writer.name, self._path)
        except FileExistsError:
            if not self._overwrite:
                raise
            self._client.copy(self.writer.name, self._path)  # unlike a rename, it keeps the owner and permissions
            self.discard()

    def discard(self) -> None:
        self._discard_writer()
        with contextlib.suppress(FileNotFoundError):
            self._client.remove(self.writer.name, skip_trash=True)


class PicketFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Takes the options of picket.Client, and the `sequencers` of the locks that fence its changes.

    Writing creates missing directories, and removing moves to the trash. Nothing is cached.
    """

    protocol = "picket"
    root_marker = "/"

    def __init__(self, master: str | None = None, *, sequencers: Iterable[str] = (), url_master: str = "",
                 **options: Any) -> None:
        super().__init__()
        self._master = master or url_master
        environment = frozenset(item for item in os.environ.items() if item[0].startswith("PICKET_"))
        self.client = _shared_client(environment, master=self._master,
                                     **{name: options[name] for name in sorted(options.keys() - _UNUSED_OPTIONS)})
        for sequencer in sequencers:
            self.client = self.client.under_lock(sequencer)
        # fsspec also calls this method on the class, which cannot check the master.
        setattr(self, "_strip_protocol", self._path)
        self._path(_SCHEME + url_master)

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        return [_split(each)[1] for each in path] if isinstance(path, list) else _split(path)[1]

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, str]:
        return {"url_master": master} if (master := _split(path)[0]) else {}

    def unstrip_protocol(self, name: str) -> str:
        return f"{_SCHEME}{self._master}{self._path(name)}"

    def _path(self, url: Any) -> Any:
        if isinstance(url, list):
            return [self._path(each) for each in url]
        master, path = _split(url)
        own = self.client.master.split(",")
        if master not in ("", self._master) and not any(
                address in own or f"{address}:{_DEFAULT_PORT}" in own for address in master.split(",")):
            raise ValueError(f"{url} names the master {master}, but this file system uses {self.client.master}; "
                             "write picket:///PATH with three slashes, or make a file system for that master")
        return path

    def _describe(self, status: FileStatus) -> dict[str, Any]:
        size = status.size
        if status.is_open:
            with contextlib.suppress(FileNotFoundError, PermissionError), self.client.open(status.path, "rb") as file:
                size = file.size
        return {"name": status.path, "size": size,
                "type": "directory" if status.is_dir else "other" if status.is_special else "file",
                "islink": bool(status.link_target), "mtime": status.mtime_ns / 1e9, "mode": status.mode,
                "owner": status.owner, "group": status.group, "version": status.version}

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        return self._describe(self.client.stat(self._path(path)))

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        try:
            entries = list(self.client.scandir(self._path(path)))
        except NotADirectoryError:
            entries = [self.client.stat(self._path(path))]
        return [self._describe(entry) if detail else entry.path for entry in entries]

    # fsspec's own versions of the next four take every error for a missing path, so an outage would shorten a dataset.

    def exists(self, path: str, **_: Any) -> bool:
        return bool(self._type(path))

    def isdir(self, path: str) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def walk(self, path: str, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None,
             **options: Any) -> Iterator[Any]:
        def raise_outages(error: OSError) -> None:
            if not isinstance(error, (FileNotFoundError, NotADirectoryError, PermissionError)):
                raise error

        yield from super().walk(path, maxdepth, topdown=topdown, on_error=on_error or raise_outages, **options)

    def _type(self, path: str) -> str:
        try:
            return str(self.info(path)["type"])
        except (FileNotFoundError, NotADirectoryError):
            return ""

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    def chmod(self, path: str, mode: int) -> None:
        self.client.chmod(self._path(path), mode)

    def touch(self, path: str, truncate: bool = True, **_: Any) -> None:
        try:
            self.client.write_bytes(self._path(path), b"", overwrite=truncate, parents=True)
        except FileExistsError:
            self.client.utime(self._path(path))

    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        self.client.mkdir(self._path(path), parents=create_parents)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        self.client.mkdir(self._path(path), parents=True, exist_ok=exist_ok)

    def rmdir(self, path: str) -> None:
        if self.info(path)["type"] != "directory":
            raise make_error("not a directory", "NOT_DIRECTORY", f"{path} is not a directory")
        self.rm_file(path)

    def rm_file(self, path: str) -> None:
        self.client.remove(self._path(path))

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        if maxdepth is not None:
            super().rm(path, recursive, maxdepth)
            return
        for each in reversed(self.expand_path(path)):
            self.client.remove(each, recursive=recursive)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Renames atomically. Lists, patterns and "directory/" are copied and removed, as elsewhere in fsspec."""
        source, target = self._path(path1), self._path(path2)
        if isinstance(source, list) or glob.has_magic(source) or str(path1).endswith("/") or maxdepth is not None:
            self._move_many(path1, path2, recursive, maxdepth)
            return
        if source != target and (str(path2).endswith("/") or self.isdir(target)):
            target = self._path(f"{target}/{source.rpartition('/')[2]}")
        if source != target:
            self.makedirs(self._parent(target), exist_ok=True)
            self.client.rename(source, target, overwrite=True)

    def _move_many(self, path1: Any, path2: Any, recursive: bool, maxdepth: int | None) -> None:
        if self._path(path1) != self._path(path2):
            self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, on_error="raise")
            self.rm(path1, recursive, maxdepth)

    def cp_file(self, path1: str, path2: str, **_: Any) -> None:
        source, target = self._path(path1), self._path(path2)
        if self.isdir(source):
            self.makedirs(target, exist_ok=True)
        elif source == target:  # a move would then remove the only copy
            raise ValueError(f"{source} cannot be copied or moved onto itself")
        else:
            self.client.copy(source, target, parents=True)

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        if start is None and end is None:
            return self.client.read_bytes(self._path(path))
        with self.client.open(self._path(path), "rb") as file:
            wanted = range(file.size)[start:end]
            file.seek(wanted.start)
            return file.read(len(wanted))

    def pipe_file(self, path: str, value: Bytes, mode: str = "overwrite", **options: Any) -> None:
        if self._intrans or options:
            with self.open(path, "xb" if mode == "create" else "wb", **options) as file:
                file.write(value)
        else:
            self.client.write_bytes(self._path(path), value, overwrite=mode != "create", parents=True)

    def open(self, path: str, mode: str = "rb", *arguments: Any, **options: Any) -> Any:
        file = super().open(path, mode, *arguments, **options)
        if "b" not in mode and isinstance(file.buffer, Writer):
            return TextWriter(file.detach(), options.get("encoding"), options.get("errors"), options.get("newline"))
        return file

    def _open(self, path: str, mode: str = "rb", autocommit: bool = True, **options: Any) -> Any:
        known = {name: options[name] for name in options.keys() & _WRITE_OPTIONS}
        if autocommit or "r" in mode:
            return self.client.open(self._path(path), mode, parents=True, **known)
        return _StagedFile(self.client, self._path(path), mode, parents=True, **known).writer
