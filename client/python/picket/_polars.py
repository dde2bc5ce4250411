"""Makes polars refuse the picket:// URLs that it does not pass to fsspec.

Its engine takes an unknown scheme for a relative path, and has no way to register one. A call that creates directories
would write below a local directory "picket:", and succeed. It also drops the `storage_options` of a write through
pyarrow, and the locks in them. No call is changed otherwise.
"""

import functools
import sys
import threading
from collections.abc import Sequence
from types import ModuleType
from typing import Any

from .errors import make_error

_SCHEMES = ("picket://", "fsspec+picket://")


def _guard(owner: object, name: str, position: int, keyword: str) -> None:
    """Checks one argument of a function, if this version of polars has that function."""
    if owner is None or not hasattr(owner, name):
        return
    function = getattr(owner, name)

    @functools.wraps(function)
    def guarded(*arguments: Any, **options: Any) -> Any:
        url = arguments[position] if position < len(arguments) else options.get(keyword)
        if isinstance(url, str) and url.startswith(_SCHEMES):
            raise make_error("unsupported", "UNSUPPORTED",
                             f"{url}: this call of polars does not use fsspec, and would take the URL for a local "
                             'path; pass it the file of `with fsspec.filesystem("picket").open(url, mode)`, or use '
                             "an s3:// URL with storage_options=client.s3_options()")
        return function(*arguments, **options)

    setattr(owner, name, guarded)


def _guard_locks(frame_class: Any) -> None:
    write = frame_class.write_parquet

    @functools.wraps(write)
    def guarded(frame: object, file: Any, **options: Any) -> Any:
        if options.get("use_pyarrow") and isinstance(file, str) and file.startswith(_SCHEMES):
            filesystem = (options.get("pyarrow_options") or {}).get("filesystem")
            kept = getattr(filesystem, "storage_options", {}).get("sequencers", ())
            if set((options.get("storage_options") or {}).get("sequencers", ())) - set(kept):
                raise make_error("invalid argument", "INVALID_ARGUMENT",
                                 f"{file}: polars would drop the locks in storage_options; pass it the file of "
                                 "held.open(), or an s3:// URL with storage_options=held.s3_options()")
        return write(frame, file, **options)

    frame_class.write_parquet = guarded


def _guard_all(polars: ModuleType) -> None:
    if hasattr(getattr(polars, "DataFrame", None), "write_parquet"):
        _guard_locks(polars.DataFrame)
    for form in ("csv", "ipc", "ndjson", "parquet"):  # their write_ methods call these
        _guard(getattr(polars, "LazyFrame", None), f"sink_{form}", 1, "path")
    for form in ("avro", "ipc_stream", "json"):
        _guard(getattr(polars, "DataFrame", None), f"write_{form}", 1, "file")
    _guard(getattr(polars, "PartitionBy", None), "__init__", 1, "base_path")
    # All scans call this. Replacing the public functions would break the pickling of earlier references to them.
    _guard(sys.modules.get("polars.io.cloud._utils"), "_get_path_scheme", 0, "path")


class _GuardingLoader:
    """Steps aside for the loader that the other finders have chosen, and adds the guards when that has finished."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        if module.__spec__.loader is self:
            module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        _guard_all(module)


class _Finder(threading.local):
    _asking = False  # another hook may in turn ask all finders

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> Any:
        if name != "polars" or self._asking:
            return None
        finders: list[Any] = sys.meta_path
        self._asking = True
        try:
            for finder in finders[finders.index(self) + 1 if self in finders else 0:]:
                if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path, target)):
                    if hasattr(spec.loader, "exec_module"):
                        spec.loader = _GuardingLoader(spec.loader)
                    return spec
        finally:
            self._asking = False
        return None


def install() -> None:
    """Takes effect now, or when the program imports polars."""
    if polars := sys.modules.get("polars"):
        _guard_all(polars)
    else:
        sys.meta_path.insert(0, _Finder())
