"""Finds the wrappers of files that are open at exit, such as a GzipFile that has yet to write its trailer."""

import collections
import gc
import sys
import threading
import traceback
import types

_MAX_DISTANCE = 10  # references from a wrapper to its file; an attribute can take two
_MAX_HOLDERS = 1000  # of one file at one distance; more belong to the application, and are no wrappers


def _is_namespace(holder: object) -> bool:
    """Everything can be reached through one of these."""
    kind = type(holder)
    return (issubclass(kind, (type, types.ModuleType, types.FunctionType, types.FrameType))
            or kind is dict and isinstance(holder, dict) and ("__builtins__" in holder or "__spec__" in holder))


def with_finalizers(files: list[object]) -> list[object]:
    """The objects that refer to the files, also indirectly, and have a __del__. Each comes before those it holds."""
    found = {id(file): file for file in files}
    holders: dict[int, set[int]] = {}
    level = files
    for _ in range(_MAX_DISTANCE):
        if not 0 < len(level) <= _MAX_HOLDERS * len(files):
            break
        referrers, level = gc.get_referrers(*level), []
        for holder in referrers:
            if holder is not found and id(holder) not in found and not _is_namespace(holder):
                found[id(holder)] = holder
                level.append(holder)
    for key, holder in found.items():
        for held in found.keys() & map(id, gc.get_referents(holder)):
            holders.setdefault(held, set()).add(key)

    def count_above(start: object) -> int:
        seen = newest = {id(start)}
        while newest := {key for each in newest for key in holders.get(each, ())} - seen:
            seen = seen | newest
        return len(seen)

    # The members of a cycle have the same count, so the one that is nearest to the file stays first.
    return sorted((each for each in found.values() if hasattr(type(each), "__del__")), key=count_above)


def held_natively(files: list[object]) -> set[int]:
    """The id() of each file with more references than Python can account for. Its wrappers cannot be found."""
    if not files:
        return set()
    known: collections.Counter[int] = collections.Counter()
    for thread, frame in sys._current_frames().items():
        for each, _ in traceback.walk_stack(frame) if thread != threading.get_ident() else ():
            known.update(map(id, list(each.f_locals.values())))
    known.update(map(id, gc.get_referents(*gc.get_referrers(*files))))
    # The argument of getrefcount is one more.
    return {id(files[i]) for i in range(len(files)) if sys.getrefcount(files[i]) > known[id(files[i])] + 1}
