"""fsspec's file system for picket:///PATH and picket://MASTER/PATH."""

import atexit
import contextlib
import datetime
import difflib
import fnmatch
import functools
import hashlib
import io
import os
import shutil
import sys
import time
import weakref
from collections.abc import Iterable, Iterator
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.callbacks import Callback
from fsspec.compression import compr
from fsspec.core import get_compression

from . import _abandoned, _moves, _patterns, _transactions, _transfers
from ._arguments import Bytes
from ._connection import inherited_sequencers
from ._fsspec_files import CachedReader, CompressedDraft
from ._transactions import StagedFile, Transaction
from ._upload import SMALL_FILE_BYTES, WHOLE_FILE_BYTES, is_temporary, temporary_name
from .client import Client
from .errors import make_error
from .values import FileStatus
from .writer import TextWriter, check_text_options

_SCHEME = "picket://"
_DEFAULT_PORT = 7400
_DEFAULT_MASTER = "_"  # picket://_/PATH is picket:///PATH, for tools that merge slashes
_WRITE_OPTIONS = {"replication", "sync", "if_version"}
_CACHE_OPTIONS = {"block_size", "cache_type", "cache_options"}
_CLIENT_OPTIONS = {"config_file", "credentials", "user", "connect_timeout", "timeout", "encrypt", "inherit_locks"}
_OWN_OPTIONS = {"master", "sequencers", "publish_unclosed"}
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
    return "" if master == _DEFAULT_MASTER else master, "/" + "/".join(filter(None, path.split("/")))


@functools.lru_cache(maxsize=16)
def _shared_client(environment: object, **options: Any) -> Client:
    """fsspec makes a file system for each thread, and they can all use one connection."""
    return Client(**options)


def _as_list(paths: Any) -> list[Any]:
    return [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)


def _client_options(options: dict[str, Any]) -> dict[str, Any]:
    """Tools add the options of other file systems. But to ignore a misspelt one of ours could drop a lock."""
    for name in options.keys() - _CLIENT_OPTIONS:
        for meant in difflib.get_close_matches(name, _CLIENT_OPTIONS | _OWN_OPTIONS, n=1, cutoff=0.8):
            raise TypeError(f"picket:// has no option {name!r}; did you mean {meant!r}?")
    return {name: options[name] for name in sorted(options.keys() & _CLIENT_OPTIONS)}


class _Match(str):
    """A path that keeps its master when the scheme is put in front of it.

    Hugging Face datasets makes its URLs that way, and later merges their slashes. With a plain string it would lose
    the master, and take the first directory for one.
    """

    master = _DEFAULT_MASTER

    def __radd__(self, prefix: str) -> str:
        return prefix + (self.master if prefix == _SCHEME else "") + str(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return str, (str(self),)


class _OutsideTransactions:
    """Keeps a file system that is made in a transaction out of fsspec's cache, and so from unrelated threads."""

    def __get__(self, *_: object) -> bool:
        return not _transactions.running()


class _InheritedLocks:
    """A digest for the keys of fsspec's caches, so that the jobs of one process do not share a file system."""

    def __get__(self, *_: object) -> str:
        sequencers = inherited_sequencers()
        return hashlib.sha256(os.fsencode(" ".join(sequencers))).hexdigest() if sequencers else ""


class PicketFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Takes the options of picket.Client, and the `sequencers` of the locks that fence its changes.

    Writing creates missing directories, and removing moves to the trash. Nothing is cached. Listings leave out
    the temporary names of unpublished files. A file that is never closed is published when its last reference goes or
    the program exits; with publish_unclosed=False it is discarded.
    """

    protocol = "picket"
    root_marker = "/"
    cachable = _OutsideTransactions()
    _inherited_locks = _InheritedLocks()
    _extra_tokenize_attributes = ("_inherited_locks",)

    def __init__(self, master: str | None = None, *, sequencers: Iterable[str] = (), url_master: str = "",
                 picket: dict[str, Any] | None = None, cache_key: str = "", **options: Any) -> None:
        super().__init__()
        options = (picket or {}) | options  # see Client.storage_options
        nested_master = options.pop("master", "")
        sequencers = dict.fromkeys([*sequencers, *options.pop("sequencers", ())])
        self._master = master or nested_master or url_master
        self._publish_unclosed = options.pop("publish_unclosed", True)
        self._made_in = [weakref.ref(each) for each in _transactions.running()]
        environment = frozenset(item for item in os.environ.items() if item[0].startswith("PICKET_"))
        self.client = _shared_client(environment, master=self._master, **_client_options(options))
        for sequencer in sequencers:
            self.client = self.client.under_lock(sequencer)
        # fsspec also calls this method on the class, which cannot check the master.
        setattr(self, "_strip_protocol", self._path)
        self._path(_SCHEME + url_master)

    @property
    def _intrans(self) -> bool:
        return self._current_transaction() is not None

    @_intrans.setter
    def _intrans(self, _: bool) -> None:
        """fsspec's constructor assigns it."""

    def _current_transaction(self) -> Transaction | None:
        """That of this thread. A tool's workers, such as dask's, get it through the file system that the tool made."""
        candidates = [*sorted(_transactions.running(), key=lambda each: each.fs is not self),
                      *(reference() for reference in self._made_in)]
        return next((each for each in candidates if each and each.is_running()), None)

    @property
    def transaction(self) -> Transaction:
        """Holds back the files that this thread writes in the `with` block, through any Picket file system."""
        for each in _transactions.running():
            if each.fs._fs_token == self._fs_token:
                each.awaits_block = False
                return each
        return Transaction(self)

    def start_transaction(self) -> Transaction:
        transaction = self.transaction
        if not transaction.is_running():
            transaction.start()
            transaction.awaits_block = True
        return transaction

    def end_transaction(self) -> None:
        if not self.transaction.is_running():
            raise ValueError("this thread has no transaction; end one in the thread that started it")
        self.transaction.complete()

    def remove_abandoned(self, path: str, older_than: float = _abandoned.DEFAULT_AGE_SECONDS) -> list[str]:
        """Removes the files of transactions in a tree that were written over `older_than` seconds ago, and lists them.

        A transaction that still runs then fails at its commit.
        """
        if not older_than >= 0:
            raise ValueError(f"older_than is {older_than}; it must be 0 or more seconds")
        now_ns, age_ns = time.time_ns(), round(older_than * 1e9)
        return [removed for directory, _, _ in self.walk(path, on_error="raise")
                for removed in _abandoned.remove_older(self.client, directory, now_ns, age_ns)]

    def invalidate_cache(self, path: str | None = None) -> None:
        """Nothing is cached."""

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
                "owner": status.owner, "group": status.group, "version": status.version,
                **{name: True for name in ("public_by_acl", "public_by_policy") if getattr(status, name)}}

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        return self._describe(self.client.stat(self._path(path)))

    def ls(self, path: str, detail: bool = True, *, _glob: str = "**", _errors: list[OSError] | None = None,
           **_: Any) -> list[Any]:
        try:
            return self._list(self._path(path), detail, _glob)
        except OSError as error:
            if _errors is not None:
                _errors.append(error)
            raise

    def _list(self, path: str, detail: bool, pattern: str) -> list[Any]:
        names = _patterns.of_names(pattern, path)
        try:
            entries = [entry for entry in self.client.scandir(path)
                       if (names == "*" or fnmatch.fnmatchcase(entry.name, names)) and not is_temporary(entry.name)]
        except NotADirectoryError:
            entries = [self.client.stat(path)]
        return [self._describe(entry) if detail else entry.path for entry in entries]

    def glob(self, path: str, maxdepth: int | None = None, detail: bool = False, **options: Any) -> Any:
        """A name with brackets that exists stands for itself."""
        pattern = self._path(path).rstrip("/") + ("/" if os.fspath(path).endswith("/") else "")
        top, rest = _patterns.split_existing(pattern, lambda start: not {"*", "?"} & set(start) and self.exists(start))
        found = _patterns.glob_below(self, top, rest, maxdepth, **options)
        return {self._match(name): info for name, info in found.items()} if detail else list(found)

    def _match(self, path: str) -> _Match:
        match = _Match(path)
        if master := self.storage_options.get("url_master"):
            match.master = master
        return match

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None,
                    assume_literal: bool = False, **_: Any) -> list[str]:
        paths = self._path(_as_list(path))
        if assume_literal:
            return _patterns.expand(self, paths, recursive, maxdepth, lambda _: False)
        return _patterns.expand(self, paths, recursive, maxdepth)

    # fsspec's own versions of the next four take every error for a missing path, so an outage would shorten a dataset.

    def exists(self, path: str, **_: Any) -> bool:
        return bool(self._type(path))

    def isdir(self, path: str) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def walk(self, path: str, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None,
             **options: Any) -> Iterator[Any]:
        errors: list[OSError] = []  # older versions of fsspec have no on_error
        yield from super().walk(path, maxdepth, topdown=topdown, **options | {"_errors": errors})
        for error in errors:
            # A search may pass over an unreadable directory, but a copy of the tree may not.
            harmless = (isinstance(error, (FileNotFoundError, NotADirectoryError))
                        or isinstance(error, PermissionError) and not options.get("_complete"))
            if callable(on_error):
                on_error(error)
            elif on_error == "raise" or on_error is None and not harmless:
                raise error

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
        with contextlib.suppress(FileExistsError):
            if truncate or not self.exists(path):
                return self.pipe_file(path, b"", "overwrite" if truncate else "create")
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
        return _patterns.is_evident(_patterns.split_existing(path, self.exists)[1])

    def _matches(self, path: str, directories: bool, maxdepth: int | None) -> list[str]:
        if not self._is_pattern(path):
            return [path]
        return [each for each in self.expand_path(path, maxdepth=maxdepth) if directories or not self.isdir(each)]

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """A name that exists is never taken for a pattern, nor is one like `layer[1]`."""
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

        Patterns are those of `rm`. `recursive` lets a pattern match directories too.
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
        elif self._intrans:
            with self.open(source) as reader, self.open(target, "wb") as writer:
                shutil.copyfileobj(reader, writer, SMALL_FILE_BYTES)
        else:
            self.client.copy(source, target, parents=True)

    def copy(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None,
             on_error: str | None = None, **options: Any) -> None:
        for source, target in _transfers.plan(self, "copy", path1, path2, recursive, maxdepth):
            try:
                self.cp_file(source, target, **options)
            except FileNotFoundError:
                if on_error == "raise" or on_error is None and not recursive:
                    raise

    def put(self, lpath: Any, rpath: Any, recursive: bool = False, callback: Any = None, maxdepth: int | None = None,
            **options: Any) -> None:
        pairs = _transfers.plan(self, "put", lpath, rpath, recursive, maxdepth)
        _transfers.put(self, pairs, Callback.as_callback(callback), options)

    def get(self, rpath: Any, lpath: Any, recursive: bool = False, callback: Any = None, maxdepth: int | None = None,
            **options: Any) -> None:
        pairs = _transfers.plan(self, "get", rpath, lpath, recursive, maxdepth)
        _transfers.get(self, pairs, Callback.as_callback(callback), options)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", start: int | None = None,
            end: int | None = None, maxdepth: int | None = None, **_: Any) -> Any:
        """Patterns are those of `rm`."""
        given = self._path(_as_list(path))
        paths = _patterns.expand(self, given, recursive, maxdepth, _patterns.is_evident)
        if paths == given and isinstance(path, (str, os.PathLike)):
            return self.cat_file(paths[0], start, end)
        results = self.cat_ranges(paths, start, end, on_error="raise" if on_error == "raise" else "return")
        return {each: result for each, result in zip(paths, results)
                if on_error == "return" or isinstance(result, bytes)}

    def cat_ranges(self, paths: list[str], starts: Any, ends: Any, max_gap: int | None = None,
                   on_error: str = "return", **_: Any) -> list[Any]:
        if not isinstance(paths, list):
            raise TypeError(f"cat_ranges takes a list of paths, not {type(paths).__name__}")
        bounds = (each if isinstance(each, Iterable) else [each] * len(paths) for each in (starts, ends))
        ranges: list[Any] = list(zip(self._path(paths), *bounds, strict=True))
        results: list[Any] = []
        for batch in _transfers.batches(ranges):
            for result in _transfers.read(self.client, batch):
                if isinstance(result, OSError) and on_error != "return":
                    raise result
                results.append(result)
        return results

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        if start is None and end is None:
            return self.client.read_bytes(self._path(path))
        with self.client.open(self._path(path), "rb") as file:
            return file.read_range(start, end)

    def pipe(self, path: Any, value: Bytes | None = None, **options: Any) -> None:
        if not isinstance(path, dict) or options or self._intrans:
            super().pipe(path, value, **options)
            return
        directories: set[str] = set()
        files = {self._path(name): data for name, data in path.items()}
        for batch in _transfers.write_batches(list(files), lambda name: memoryview(files[name]).nbytes):
            small = {name: files[name] for name in batch if memoryview(files[name]).nbytes <= WHOLE_FILE_BYTES}
            _transfers.write_small(self.client, small, directories)
            for name in batch:
                if name not in small:
                    self.pipe_file(name, files[name])

    def pipe_file(self, path: str, value: Bytes, mode: str = "overwrite", **options: Any) -> None:
        if self._current_transaction() or options:
            with self.open(path, "xb" if mode == "create" else "wb", **options) as file:
                file.write(value)
        else:
            self.client.write_bytes(self._path(path), value, overwrite=mode != "create", parents=True)

    def open(self, path: str, mode: str = "rb", block_size: int | None = None, cache_options: Any = None,
             compression: str | None = None, **options: Any) -> Any:
        if "r" in mode and "+" not in mode:
            return super().open(path, mode, block_size, cache_options, compression, **options)
        text = options.get("encoding"), options.get("errors"), options.get("newline")
        check_text_options(*text)
        compression = get_compression(self._path(path), compression)
        transaction = self._current_transaction()
        autocommit = options.pop("autocommit", not transaction)
        file = self._open(path, mode if "b" in mode else mode.replace("t", "") + "b", autocommit,
                          compression=compression, transaction=transaction, **options)
        return file if "b" in mode else TextWriter(file, mode, *text)

    def _open(self, path: str, mode: str = "rb", autocommit: bool = True, **options: Any) -> Any:
        path, known = self._path(path), {name: options[name] for name in options.keys() & _WRITE_OPTIONS}
        if "r" in mode and "+" not in mode:
            reader = self.client.open(path, mode, **known)
            cache = {name: options[name] for name in options.keys() & _CACHE_OPTIONS}
            return CachedReader(self, reader, **cache) if cache.get("cache_type") else reader

        compression = options.get("compression")
        if compression and "+" in mode:
            raise io.UnsupportedOperation(f"{path}: a compressed file cannot be opened in a mode with +")
        if not autocommit and (mode[0] not in "wx" or "if_version" in options):
            raise io.UnsupportedOperation(f"{path}: a transaction takes only the modes w and x, without if_version")
        name, how = (path, mode) if autocommit else (temporary_name(path), "x" + mode[1:])
        writer = self.client.open(name, how, parents=True, **known)
        writer._file.publishes_unclosed = False  # until the program has got it
        if compression:
            writer._file.draft = writer._file.run(CompressedDraft, writer._file.draft, compr[compression])
        transaction = None if autocommit else options.get("transaction")
        if not autocommit:
            staged = StagedFile(self.client, writer._file, path, overwrite=mode[0] == "w")
            vars(writer).update(commit=staged.commit, discard=staged.discard)
            if transaction:
                transaction.add(staged)
        writer._file.publishes_unclosed = bool(self._publish_unclosed if autocommit else transaction)
        return writer
