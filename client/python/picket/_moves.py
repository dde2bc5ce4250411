"""Turns the arguments of fsspec's mv into renames. Its own version copies and removes, and can remove the copies."""

import posixpath
from pathlib import PurePosixPath


def _ancestors(path: str) -> set[str]:
    return set(map(str, PurePosixPath(path).parents))


def into(directory: str, sources: list[str]) -> list[tuple[str, str]]:
    """Keeps the sources' paths below their common parent. A source inside another one moves with it."""
    all_sources = set(sources)
    tops = [source for source in sources if all_sources.isdisjoint(_ancestors(source))]
    parent = posixpath.commonpath([posixpath.dirname(top) for top in tops] or ["/"])
    return [(top, posixpath.join(directory, posixpath.relpath(top, parent))) for top in tops]


def check(moves: list[tuple[str, str]]) -> None:
    """Raises ValueError if the renames, made in this order, would overwrite one of the moved files."""
    occupied = {source for source, _ in moves}
    for source, target in moves:
        if source == target or source in _ancestors(target):
            raise ValueError(f"{source} cannot be moved onto or into itself, to {target}; nothing was moved")
        if target in occupied:
            raise ValueError(f"moving {source} to {target} would overwrite another of the moved files; "
                             "nothing was moved, so change the order or the targets")
        occupied.discard(source)
        occupied.add(target)
