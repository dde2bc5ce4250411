"""Makes polars refuse the picket:// URLs that it does not pass to fsspec.

Its engine takes an unknown scheme for a relative path, and has no way to register one. A call that creates directories
would write below a local directory "picket:", and succeed. It also drops the `storage_options` of a write through
pyarrow, and the locks in them.
"""

import functools
import importlib.machinery
import sys
from collections.abc import Sequence
from types import ModuleType
from typing import Any

from .errors import make_error


def _guard(owner: object, name: str, position: int, keyword: str) -> None:
    """Checks one argument of a function, if this version of polars has that function."""
    if owner is None or not hasattr(owner, name):
        return
    function = getattr(owner, name)

    @functools.wraps(function)
    def guarded(*arguments: Any, **options: Any) -> Any:
        url = arguments[position] if position < len(arguments) else options.get(keyword)
        if isinstance(url, str) and url.startswith(("picket://", "fsspec+picket://")):
            raise make_error("unsupported", "UNSUPPORTED",
                             f"{url}: this call of polars does not use fsspec, and would take the URL for a local "
                             'path; pass it the file of `with fsspec.filesystem("picket").open(url, mode)`, or use '
                             "pyarrow for a dataset of several files")
        return function(*arguments, **options)

    setattr(owner, name, guarded)


def _pass_storage_options(frame_class: Any) -> None:
    write = frame_class.write_parquet

    @functools.wraps(write)
    def with_options(frame: object, file: Any, **options: Any) -> Any:
        storage = options.get("storage_options")
        url = file.removeprefix("fsspec+") if isinstance(file, str) else ""
        for_pyarrow = options.get("pyarrow_options") or {}
        if storage and options.get("use_pyarrow") and url.startswith("picket://"):
            from fsspec.core import url_to_fs  # fsspec is optional

            given = for_pyarrow.get("filesystem")
            if given is None:
                filesystem, file = url_to_fs(url, **storage)
                options["pyarrow_options"] = for_pyarrow | {"filesystem": filesystem}
            elif set(storage.get("sequencers", ())) - set(getattr(given, "storage_options", {}).get("sequencers", ())):
                raise make_error("invalid argument", "INVALID_ARGUMENT", f"{url}: polars would drop the locks in "
                                 "storage_options; leave the file system out of pyarrow_options")
        return write(frame, file, **options)

    frame_class.write_parquet = with_options


def _guard_all(polars: ModuleType) -> None:
    if hasattr(getattr(polars, "DataFrame", None), "write_parquet"):
        _pass_storage_options(polars.DataFrame)
    for form in ("csv", "ipc", "ndjson", "parquet"):  # their write_ methods call these
        _guard(getattr(polars, "LazyFrame", None), f"sink_{form}", 1, "path")
    for form in ("avro", "ipc_stream", "json"):
        _guard(getattr(polars, "DataFrame", None), f"write_{form}", 1, "file")
    _guard(getattr(polars, "PartitionBy", None), "__init__", 1, "base_path")
    # All scans call this. Replacing the public functions would break the pickling of earlier references to them.
    _guard(sys.modules.get("polars.io.cloud._utils"), "_get_path_scheme", 0, "path")


class _GuardingLoader(importlib.machinery.SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _guard_all(module)


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None,
                  target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        spec = importlib.machinery.PathFinder.find_spec(name, path, target) if name == "polars" else None
        if spec and isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            spec.loader = _GuardingLoader(name, spec.loader.path)
            return spec
        return None


def install() -> None:
    """Takes effect now, or when the program imports polars."""
    if polars := sys.modules.get("polars"):
        _guard_all(polars)
    else:
        sys.meta_path.insert(0, _Finder())
