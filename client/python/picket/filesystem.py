"""fsspec's file system for picket:///PATH and picket://MASTER/PATH."""

import atexit
import contextlib
import datetime
import fnmatch
import functools
import glob
import hashlib
import io
import os
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.compression import compr
from fsspec.core import get_compression

from . import _moves
from ._arguments import Bytes
from ._connection import inherited_sequencers
from ._fsspec_files import CachedReader, CompressedWriter, StagedFile
from ._upload import is_temporary, temporary_name
from .client import Client
from .errors import make_error
from .values import FileStatus
from .writer import TextWriter, check_text_options

_SCHEME = "picket://"
_DEFAULT_PORT = 7400
_WRITE_OPTIONS = {"replication", "sync", "if_version"}
_CACHE_OPTIONS = {"block_size", "cache_type", "cache_options"}
# fsspec's general options, which have no meaning without a cache of listings.
# pandas adds "anon" when it tries again after a PermissionError.
_UNUSED_OPTIONS = {"use_listings_cache", "listings_expiry_time", "max_paths", "asynchronous", "anon"}
_PYARROW_GRACE_SECONDS = 0.2

# The file systems that are in a transaction, by id() and oldest first, each with the thread that began it.
_in_transaction: dict[int, tuple["PicketFileSystem", tuple[int, int]]] = {}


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


def _as_list(paths: Any) -> list[Any]:
    return [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)


def _pattern_of_names(pattern: str, directory: str) -> str:
    """What a name in `directory` must match, if it or something below it is to match the glob `pattern`."""
    depth = directory.rstrip("/").count("/") + 1
    parts = pattern.split("/")[:depth + 1]
    return "*" if len(parts) <= depth or any("**" in part for part in parts) else parts[depth]


def _this_thread() -> tuple[int, int]:
    return os.getpid(), threading.get_ident()


class _InheritedLocks:
    """A digest for the keys of fsspec's caches, so that the jobs of one process do not share a file system."""

    def __get__(self, *_: object) -> str:
        sequencers = inherited_sequencers()
        return hashlib.sha256(os.fsencode(" ".join(sequencers))).hexdigest() if sequencers else ""


class PicketFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Takes the options of picket.Client, and the `sequencers` of the locks that fence its changes.

    Writing creates missing directories, and removing moves to the trash. Nothing is cached. Listings leave out
    the temporary names of unpublished files.
    """

    protocol = "picket"
    root_marker = "/"
    _inherited_locks = _InheritedLocks()
    _extra_tokenize_attributes = ("_inherited_locks",)

    def __init__(self, master: str | None = None, *, sequencers: Iterable[str] = (), url_master: str = "",
                 picket: dict[str, Any] | None = None, cache_key: str = "", **options: Any) -> None:
        super().__init__()
        options = (picket or {}) | options  # see Client.storage_options
        nested_master = options.pop("master", "")
        sequencers = dict.fromkeys([*sequencers, *options.pop("sequencers", ())])
        self._master = master or nested_master or url_master
        self._thread = _this_thread()
        environment = frozenset(item for item in os.environ.items() if item[0].startswith("PICKET_"))
        self.client = _shared_client(environment, master=self._master,
                                     **{name: options[name] for name in sorted(options.keys() - _UNUSED_OPTIONS)})
        for sequencer in sequencers:
            self.client = self.client.under_lock(sequencer)
        # fsspec also calls this method on the class, which cannot check the master.
        setattr(self, "_strip_protocol", self._path)
        self._path(_SCHEME + url_master)

    @property
    def _intrans(self) -> bool:
        return id(self) in _in_transaction

    @_intrans.setter
    def _intrans(self, begins: bool) -> None:
        if begins:
            _in_transaction[id(self)] = self, _this_thread()
        else:
            _in_transaction.pop(id(self), None)

    def _current_transaction(self) -> Any:
        """Tools make a file system for each URL's master and options, so it joins the transaction of its thread."""
        if self._intrans:
            return self.transaction
        for filesystem, thread in reversed(_in_transaction.copy().values()):
            if thread in (self._thread, _this_thread()):
                return filesystem.transaction
        return None

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        return [_split(each)[1] for each in path] if isinstance(path, list) else _split(path)[1]

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, str]:
        # The key also separates the file systems that wrap this one, such as simplecache.
        options = {"url_master": _split(path)[0], "cache_key": PicketFileSystem._inherited_locks}
        return {name: value for name, value in options.items() if value}

    def __reduce__(self) -> tuple[Any, ...]:
        make, (cls, arguments, options) = super().__reduce__()
        if inherited := set(self.client.storage_options["sequencers"]) - set(options.get("sequencers", ())):
            options = options | {"sequencers": (*options.get("sequencers", ()), *sorted(inherited))}
        return make, (cls, arguments, options)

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

    def ls(self, path: str, detail: bool = True, *, _glob: str = "**", **_: Any) -> list[Any]:
        path = self._path(path)
        names = _pattern_of_names(_glob, path)
        try:
            entries = [entry for entry in self.client.scandir(path)
                       if (names == "*" or fnmatch.fnmatchcase(entry.name, names)) and not is_temporary(entry.name)]
        except NotADirectoryError:
            entries = [self.client.stat(path)]
        return [self._describe(entry) if detail else entry.path for entry in entries]

    def glob(self, path: str, *arguments: Any, **options: Any) -> Any:
        # fsspec collects all listings before it matches them. It passes the options on to ls, which can filter sooner.
        return super().glob(path, *arguments, _glob=self._path(path), **options)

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

    def _is_pattern(self, path: str) -> bool:
        return glob.has_magic(path) and not self.exists(path)

    def _matches(self, path: str, directories: bool, maxdepth: int | None) -> list[str]:
        if not self._is_pattern(path):
            return [path]
        return [each for each in self.expand_path(path, maxdepth=maxdepth) if directories or not self.isdir(each)]

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """A path that exists is never taken for a pattern."""
        found: set[str] = set()
        for each in self._path(_as_list(path)):
            if self._is_pattern(each):
                found.update(self.expand_path(each, recursive and maxdepth is not None, maxdepth))
            else:
                found.add(each)
                if recursive and maxdepth is not None:
                    found.update(self.find(each, maxdepth, withdirs=True))
        for each in sorted(found, reverse=True):
            self.client.remove(each, recursive=recursive and maxdepth is None)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Renames each source atomically, a directory with all its content. Two lists are paired in their order.

        A path that exists is never taken for a pattern. `recursive` lets a pattern match directories too.
        """
        source, target = self._path(path1), self._path(path2)
        if source == target:
            return
        if isinstance(target, list):
            sources = source if isinstance(source, list) else self._matches(source, recursive, maxdepth)
            if len(sources) != len(target):
                raise ValueError(f"mv has {len(sources)} sources and {len(target)} targets; give one target for each")
            moves = [move for move in zip(sources, target) if move[0] != move[1]]
        elif isinstance(source, list) or self._is_pattern(source) or str(path2).endswith("/") or self.isdir(target):
            moves = [move for each in _as_list(source)
                     for move in _moves.into(target, self._matches(each, recursive, maxdepth))]
        else:
            moves = [(source, target)]
        _moves.check(moves)
        for status in self.client.stat_many(old for old, new in moves):
            if isinstance(status, OSError):
                raise status
        for old, new in moves:
            self.makedirs(self._parent(new), exist_ok=True)
            self.client.rename(old, new, overwrite=True)

    def cp_file(self, path1: str, path2: str, **_: Any) -> None:
        source, target = self._path(path1), self._path(path2)
        if self.isdir(source):
            self.makedirs(target, exist_ok=True)
        elif source == target:
            raise ValueError(f"{source} cannot be copied onto itself")
        else:
            self.client.copy(source, target, parents=True)

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        if start is None and end is None:
            return self.client.read_bytes(self._path(path))
        with self.client.open(self._path(path), "rb") as file:
            return file.read_range(start, end)

    def pipe_file(self, path: str, value: Bytes, mode: str = "overwrite", **options: Any) -> None:
        if self._current_transaction() or options:
            with self.open(path, "xb" if mode == "create" else "wb", **options) as file:
                file.write(value)
        else:
            self.client.write_bytes(self._path(path), value, overwrite=mode != "create", parents=True)

    def open(self, path: str, mode: str = "rb", block_size: int | None = None, cache_options: Any = None,
             compression: str | None = None, **options: Any) -> Any:
        if "r" in mode:
            return super().open(path, mode, block_size, cache_options, compression, **options)
        text = options.get("encoding"), options.get("errors"), options.get("newline")
        check_text_options(*text)
        compression = get_compression(self._path(path), compression)
        transaction = self._current_transaction()
        autocommit = options.pop("autocommit", not transaction)
        file = self._open(path, mode if "b" in mode else mode.replace("t", "") + "b", autocommit,
                          compression=compression, **options)
        if transaction and not autocommit:
            transaction.files.append(file)
        return file if "b" in mode else TextWriter(file, mode, *text)

    def _open(self, path: str, mode: str = "rb", autocommit: bool = True, **options: Any) -> Any:
        path, known = self._path(path), {name: options[name] for name in options.keys() & _WRITE_OPTIONS}
        if "r" in mode:
            reader = self.client.open(path, mode, **known)
            cache = {name: options[name] for name in options.keys() & _CACHE_OPTIONS}
            return CachedReader(self, reader, **cache) if cache.get("cache_type") else reader

        def create(name: str, how: str) -> Any:
            writer = self.client.open(name, how, parents=True, **known)
            return CompressedWriter(writer, compr[options["compression"]]) if options.get("compression") else writer

        if autocommit:
            return create(path, mode)
        if mode not in ("wb", "xb") or "if_version" in options:
            raise io.UnsupportedOperation(f"{path}: a transaction takes only the modes w and x, without if_version")
        return StagedFile(self.client, create(temporary_name(path), "xb"), path, overwrite=mode == "wb").writer
