"""Decides which parts of a path are a pattern. fsspec takes every *, ? and [ for one, even in a name that exists."""

import glob
import re
from collections.abc import Callable
from typing import Any

from fsspec import AbstractFileSystem

# Brackets count only around ranges or after !, because `layer[1]` is far more often a name than a pattern.
_EVIDENT_PATTERN = re.compile(r"[*?]|\[(![^]/]+|(\w-\w)+)]")


def is_evident(pattern: str) -> bool:
    return bool(_EVIDENT_PATTERN.search(pattern))


def split_existing(path: str, exists: Callable[[str], bool]) -> tuple[str, str]:
    """The start of the path up to its last existing name with special characters, if there is one, and the rest."""
    end = 0
    for name in re.finditer("[^/]+", path) if glob.has_magic(path) else ():
        if glob.has_magic(name[0]):
            if not exists(path[:name.end()]):
                break
            end = name.end()
    return path[:end], path[end:]


def of_names(pattern: str, directory: str) -> str:
    """What a name in `directory` must match, if it or something below it is to match the glob `pattern`."""
    depth = directory.rstrip("/").count("/") + 1
    parts = pattern.split("/")[:depth + 1]
    return "*" if len(parts) <= depth or any("**" in part for part in parts) else parts[depth]


class _Subtree:
    """As much of a file system as fsspec's glob needs. Older versions cannot escape special characters."""

    def __init__(self, filesystem: Any, top: str) -> None:
        self._filesystem, self._top = filesystem, top

    def _strip_protocol(self, path: str) -> str:
        return path.rstrip("/")

    def exists(self, path: str, **_: Any) -> Any:
        return self._filesystem.exists(self._top + path)

    def info(self, path: str, **_: Any) -> Any:
        return self._filesystem.info(self._top + path)

    def find(self, path: str, **options: Any) -> dict[str, Any]:
        found = self._filesystem.find(self._top + path, **options)
        return {name.removeprefix(self._top): info for name, info in found.items()}


def glob_below(filesystem: Any, top: str, pattern: str, maxdepth: int | None, **options: Any) -> dict[str, Any]:
    """The matches of `top + pattern` with their details, where `top` stands only for itself."""
    if maxdepth is not None:
        options["maxdepth"] = maxdepth
    # fsspec collects all listings before it matches them. It passes the options on to ls, which can filter sooner.
    found = AbstractFileSystem.glob(_Subtree(filesystem, top) if top else filesystem, pattern, detail=True,
                                    _glob=glob.escape(top) + pattern.rstrip("/"), **options)
    return {top + name: info for name, info in found.items()}


def expand(filesystem: Any, paths: list[str], recursive: bool, maxdepth: int | None,
           is_pattern: Callable[[str], bool] = glob.has_magic) -> list[str]:
    """As fsspec's expand_path, but neither an existing name nor a match is taken for a pattern."""
    if maxdepth is not None and maxdepth < 1:
        raise ValueError(f"maxdepth is {maxdepth}; it must be at least 1")
    found: set[str] = set()
    for path in paths:
        top, rest = split_existing(path, filesystem.exists)
        if is_pattern(rest):
            matches = glob_below(filesystem, top, rest, maxdepth if "**" in rest else None)
            depth = maxdepth and maxdepth - 1
            found.update(matches)
            directories = [name for name, info in matches.items() if info.get("type") == "directory"]
        elif recursive and not filesystem.exists(path):
            continue
        else:
            found.add(path)
            directories, depth = [path], maxdepth
        for directory in directories if recursive and depth != 0 else ():
            found.update(filesystem.find(directory, maxdepth=depth, withdirs=True, _complete=True))
    if paths and not found:
        raise FileNotFoundError(paths)
    return sorted(found)
